package findings

import (
	"strings"
	"testing"

	"ringmain/internal/state/advice"
)

func TestAdviceShortensTheNameOfTheCronJobAsTheChartDoes(t *testing.T) {
	for letters, want := range map[int]string{36: "-ringmain-backup NEW_JOB", 37: "-ringmain-b NEW_JOB"} {
		site, err := advice.SiteOf(func(string) string { return strings.Repeat("x", letters) }, "")
		if got := (chartProxies{site}).backup(""); err != nil || !strings.Contains(got, want) {
			t.Errorf("with a release of %d letters: %s (%v)", letters, got, err)
		}
	}
}
