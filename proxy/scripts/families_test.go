package scripts

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/metric"
)

func TestFamilyIsTheWordsBeforeAnId(t *testing.T) {
	for part, want := range map[string]string{
		"rq:job:8f3a": "rq:job:", "celery": "celery", "celery-task-meta-ab-cd": "celery-task-meta-", "queue:default": "queue:",
		"user17:name": "user1", "c3f2:1": "c3", ":1:key": ":", "8f3a": "8", "": "", strings.Repeat("x", 100): strings.Repeat("x", maxFamilyPrefix),
	} {
		if got := string(familyPrefix([]byte(part))); got != want {
			t.Errorf("%q: got %q, want %q", part, got, want)
		}
	}
}

func TestFamiliesAreBoundedAndCoverAllKeys(t *testing.T) {
	var families Families
	for i := range 10 * maxFamilies {
		families.add("main", fmt.Appendf(nil, "a%c%c:x:", 'a'+i%26, 'a'+i/26%26), true, metric.MixedCommand, []byte("rename"))
	}
	if taken := families.Take(); len(taken) != 2*maxFamilies+1 || taken[Family{"main", "a", true}].Name != "rename" {
		t.Errorf("got %d families", len(taken))
	}
	if got := (Family{Prefix: "cart:ann:"}).Fit(1, 1).Prefix; got != "cart:" {
		t.Errorf("at the limit, the prefix is %q", got)
	}
}
