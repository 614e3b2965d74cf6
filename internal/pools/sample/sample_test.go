package sample

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

// keysOf returns 100 keys of weight 1 for each form, which gets a number.
func keysOf(forms ...string) (keys []Key) {
	for _, form := range forms {
		for i := range 100 {
			keys = append(keys, Key{Name: fmt.Appendf(nil, form, i), Weight: 1})
		}
	}
	return keys
}

func TestLargestPrefixesTellApplicationsApart(t *testing.T) {
	for want, forms := range map[string][]string{
		"cache: 50, celery- 25, rq: 25":          {"cache:%d", "cache:x%d", "rq:job:%d", "celery-task-meta-%d"},
		"shop:cache: 50, shop:jobs: 50":          {"shop:cache:%d", "shop:jobs:%d"},
		"app:prod:cache: 50, app:prod:queue: 50": {"app:prod:cache:%d", "app:prod:queue:%d"},
		":1: 100":                                {":1:%d"},
		"user: 100":                              {"user:%d:name", "user:%d:mail"},
		"":                                       {"%d", "%d:x"},
		"a: 50":                                  {"a:%d", strings.Repeat("b", 100) + ":%d"},
	} {
		keys := keysOf(forms...)
		if want == "" {
			keys = append(keys, keysOf("x%d")...) // so that no id has a hundredth
		}
		var got []string
		for _, p := range Largest(keys) {
			got = append(got, fmt.Sprintf("%s %.0f", p.Text, 100*p.Share))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%q: got %q, want %q", forms, got, want)
		}
	}
}

func TestRealKeysDecideTheShares(t *testing.T) {
	shareOf := func(each func(int, func([]byte, int64)) int64, prefix string) float64 {
		var sum int64
		total := each(3000, func(key []byte, weight int64) {
			if strings.HasPrefix(string(key), prefix) {
				sum += weight
			}
		})
		return float64(sum) / float64(total)
	}
	s := Sample{Prefixes: []string{"a:", "b:"}}
	if got := shareOf(s.Each, "a:"); got != 1.0/3 {
		t.Errorf("made-up keys give a prefix the share %v", got)
	}
	s.Real = []Key{{[]byte("a:1"), 9}, {[]byte("job"), 1}}
	if a, b := shareOf(s.Each, "a:"), shareOf(s.Each, "b:"); a != 0.9 || b != 0 {
		t.Errorf("real keys give the shares %v and %v", a, b)
	}
	if a, b := shareOf(s.EachPossible, "a:"), shareOf(s.EachPossible, "b:"); math.Abs(a-0.9) > 0.001 || b == 0 {
		t.Errorf("with all possible keys, the shares are %v and %v", a, b)
	}
}
