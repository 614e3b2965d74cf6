package misfit

import (
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/config"
)

var suggestions = []struct {
	keyPrefix, key string
	want           Suggestion
}{
	{"", "mutex:orders:17", Suggestion{Glob: "mutex:*"}},
	{"", "mutex:cache:rebuild", Suggestion{Glob: "mutex:*"}},
	{"", "mutex:1:a", Suggestion{Glob: "mutex:*"}},
	{"", "lock_report", Suggestion{Glob: "lock_*"}},
	{"", ":1:lock:report", Suggestion{Glob: ":1:lock:*"}},
	{"", "shop:1:Lock-report", Suggestion{Glob: "shop:1:Lock-*"}},
	{"", "laravel_database_laravel_cache_lock:report", Suggestion{Glob: "laravel_database_laravel_cache_lock:*"}},
	{"", "order:42:lock", Suggestion{Glob: "order:*:lock"}},
	{"", "job:3f2a-11ee-9b:a:7:lock:x", Suggestion{Glob: "job:*:a:*:lock:*"}},
	{"a:7:", "mutex:x", Suggestion{Glob: "a:7:mutex:*"}},
	{"", "a*[b]?, \"ü\\\xff:lock:x", Suggestion{Glob: "a[*][[]b][?]???ü??:lock:*"}},

	{"", ":1:report", Suggestion{Exact: ":1:report", Shared: ":1:"}},
	{"", "app_cache:1:report", Suggestion{Exact: "app_cache:1:report", Shared: "app_cache:1:"}},
	{"", ":1:block:clock", Suggestion{Exact: ":1:block:clock", Shared: ":1:"}},
	{"", "laravel-database-laravel-cache-report", Suggestion{Exact: "laravel-database-laravel-cache-report", Shared: "laravel-database-laravel-cache-"}},
	{"", "my_lock_database_my_lock_cache:a", Suggestion{Exact: "my_lock_database_my_lock_cache:a", Shared: "my_lock_database_my_lock_cache:"}},
	{"", "order:v2syncLock", Suggestion{Exact: "order:v2syncLock"}},
	{"", "my_lock:1:a", Suggestion{Exact: "my_lock:1:a", Shared: "my_lock:1:"}},
	{"lock:", "a", Suggestion{Exact: "lock:a", Shared: "lock:"}},
	{"", ":1:a b", Suggestion{Shared: ":1:"}},
	{"", strings.Repeat("x", MaxKey-5) + ":lockers", Suggestion{}},
}

func TestSuggestedPatternTakesLocksButNoCachedValues(t *testing.T) {
	for _, c := range suggestions {
		if got := Suggest([]byte(c.keyPrefix+c.key), []byte(c.keyPrefix)); got != c.want {
			t.Errorf("%q gets %+v, want %+v", c.keyPrefix+c.key, got, c.want)
		}
	}
}

func TestPatternForRateLimitsIsNarrowerThanThatOfTheCounters(t *testing.T) {
	for _, c := range [][3]string{
		{"counter:*", "counter:rate:user:42", "counter:rate:*"},
		{"shop:1:counter:*", "shop:1:counter:api:7", "shop:1:counter:api:*"},
		{"counter:*", "counter:rate", ""},
		{"counter:*", "counter:42:rate:x", ""},
		{"counter:*", "counter::x", ""},
		{"*:count", "rate:api:count", ""},
	} {
		if got := RateLimits([]byte(c[1]), command.NewGlob(c[0]).Matches); got != c[2] {
			t.Errorf("%q in %q gets %q, want %q", c[1], c[0], got, c[2])
		}
	}
}

func FuzzSuggestedPatternsMatchTheirKeyAndCanBePasted(f *testing.F) {
	for _, c := range suggestions {
		f.Add(c.keyPrefix, c.key)
	}
	f.Fuzz(func(t *testing.T, keyPrefix, name string) {
		key := []byte(keyPrefix + name)
		s := Suggest(key, []byte(keyPrefix))
		for _, glob := range []string{s.Glob, s.Exact, s.Shared + "*", RateLimits(key, func([]byte) bool { return true })} {
			if glob == "" {
				continue
			}
			if !command.NewGlob(glob).Matches(key) {
				t.Errorf("%q does not match %q", glob, key)
			}
			if typed := config.TypedPatterns("a" + glob); len(typed) != 1 || config.CheckTypedPatterns(typed) != nil || strings.ContainsAny(glob, "`\\") {
				t.Errorf("%q cannot be pasted", glob)
			}
		}
	})
}
