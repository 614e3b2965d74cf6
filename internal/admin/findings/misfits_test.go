package findings

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/misfit"
)

// refused adds count refusals, the first and the last of them so long ago.
func refused(cause misfit.Cause, example misfit.Example, count uint64, first, last time.Duration) func(*Reading) {
	return func(r *Reading) {
		source := misfit.Refusal{Cause: cause, Pattern: `locks[0] "lock:*"`}
		if cause == misfit.Expiry {
			source.Pattern = `counters[0] "counter:*"`
		}
		if cause.IsInPool() {
			source.Pattern, source.Pool = "", "main"
		}
		r.Misfits.Refusals = append(r.Misfits.Refusals, refusals{Source: source, Example: example, Count: count, First: r.At.Add(-first), Last: r.At.Add(-last)})
	}
}

var (
	longLocks  = refused(misfit.LongTTL, misfit.Example{Command: "set", Database: 1, Error: "ERR a TTL of 2m0s is more than max_ttl"}, 9, time.Hour, time.Second)
	rateLimits = refused(misfit.Expiry, misfit.Example{Command: "expire", Owner: "counter:private:*"}, 1, 0, 0)

	refusedBatches = refused(misfit.Splittable, misfit.Example{Command: "set"}, 9, time.Hour, time.Second)
)

func cachingJobs(r *Reading) {
	r.Misfits.Queues = []misfit.Seen[misfit.CachedQueue, string]{
		{Source: misfit.CachedQueue{Pool: "main", Command: "lpush"}, Example: "private:queue*"},
		{Source: misfit.CachedQueue{Pool: "main", Command: "zadd", IsTags: true}, Example: misfit.LaravelTags},
	}
}

// refusingLocks has gone on for an hour.
func refusingLocks(r *Reading) {
	r.Misfits.Cached = []cachedLocks{
		{Source: misfit.CachedLocks{Pool: "main", Glob: "mutex:*", IsRefused: true}, Count: 9, First: r.At.Add(-time.Hour), Last: r.At},
	}
}

func mistakenPatterns(r *Reading) {
	r.Misfits.Patterns = misfit.Patterns{Locks: []string{`"a:*|b:*" is wrong`}, Counters: []string{`"$APP:*" is wrong`}}
}

func TestRefusedTransactionsStayANoticeWithTheCureForTheirPool(t *testing.T) {
	for setup, want := range map[string]string{api.SetupCache: "leave it on another Redis", api.SetupDurable: "the pool's `spread`"} {
		list := Diagnose(readingAt(0), readingAt(10, refusedBatches, inPool(func(p *api.PoolState) { p.Setup = setup })))
		if f := list[0]; len(list) != 1 || f.Kind != KindTransactionsRefused || f.Level != LevelNotice || !strings.Contains(f.Action, want) {
			t.Errorf("%s: the findings are %+v", setup, list)
		}
	}
}

func cachingLocks(r *Reading) {
	withQuorum("votes")(r)
	r.Misfits.Cached = []cachedLocks{
		{Source: misfit.CachedLocks{Pool: "main", Glob: "private:mutex:*"}},
		{Source: misfit.CachedLocks{Pool: "main", Database: 2, IsUnlisted: true, Shared: "private:1:"}, Example: "private:1:report"},
	}
}

func TestRefusalsAreOnlyAWarningWhileTheyGoOn(t *testing.T) {
	for name, c := range map[string]struct {
		count       uint64
		first, last time.Duration
		want        Level
	}{
		"a typo":        {1, 0, 0, LevelNotice},
		"two typos":     {2, 2 * time.Minute, 0, LevelNotice},
		"a burst":       {1000, 59 * time.Second, 0, LevelNotice},
		"a regular job": {3, 2 * time.Minute, time.Minute, LevelWarning},
		"over":          {1000, time.Hour, 5 * time.Minute, LevelNotice},
	} {
		list := Diagnose(readingAt(0), readingAt(10, refused(misfit.Delete, misfit.Example{Command: "del"}, c.count, c.first, c.last)))
		if len(list) != 1 || list[0].Kind != KindCommandsRefused || list[0].Level != c.want {
			t.Errorf("%s: the findings are %+v", name, list)
		}
	}
}

func TestMisfitsNameKeysOnlyToThoseWhoMaySeeThem(t *testing.T) {
	for _, trouble := range []func(*Reading){rateLimits, cachingLocks, cachingJobs} {
		f := Diagnose(readingAt(0), readingAt(10, trouble))[0]
		if !f.PrefixesHidden || f.Level != LevelNotice || strings.Contains(f.Text+f.Action, "private") {
			t.Errorf("anybody can read %+v", f)
		}
		if f.ShowPrefixes(nil); f.PrefixesHidden || !strings.Contains(f.Action, "private") {
			t.Errorf("an operator reads %+v", f)
		}
	}
}

// variantsOfMisfits has more causes than a finding names, and the advice for a proxy without a file.
func variantsOfMisfits() []scenario {
	var list []func(*Reading)
	for cause := misfit.None + 1; cause < misfit.Causes; cause++ {
		list = append(list, refused(cause, misfit.Example{Command: "get"}, 1, 0, 0))
	}
	fromFlags := all(withQuorum("votes"), func(r *Reading) { r.FromFlags = true })
	return []scenario{
		{"all_refusals", all(list...)},
		{"flags/long_locks", all(fromFlags, longLocks)},
		{"flags/rate_limits", all(fromFlags, rateLimits)},
		{"flags/cached_locks", all(fromFlags, cachingLocks)},
		{"refused_locks", refusingLocks},
		{"flags/refused_batches", all(fromFlags, refusedBatches)},
		{"flags/mistaken_patterns", all(fromFlags, mistakenPatterns)},
		{"undeclared_key", refused(misfit.UndeclaredKey, misfit.Example{Command: "evalsha", Script: "0123abcd"}, 1, 0, 0)},
	}
}

func TestFivePatternsAreNamedAndTheOthersCounted(t *testing.T) {
	for globs, want := range map[string]string{
		"a a":               "a",
		"a b c d e":         "a, b, c, d and e",
		"a b a c d e f g h": "a, b, c, d, e and 3 more",
	} {
		if got := strings.NewReplacer("`", "", `"`, "").Replace(enumerateSome(strings.Fields(globs))); got != want {
			t.Errorf("%s: %q, want %q", globs, got, want)
		}
	}
}

func TestWarningNamesTheRefusalsThatGoOn(t *testing.T) {
	burst := refused(misfit.Delete, misfit.Example{Command: "del"}, 1000, time.Second, 0)
	f := Diagnose(readingAt(0), readingAt(10, burst, burst, burst, longLocks))[0]
	if f.Level != LevelWarning || !strings.Contains(f.Text, "hide. SET on") {
		t.Errorf("the finding is %+v", f)
	}
}

func TestSidecarIsToldTheWholeValueOfItsLocks(t *testing.T) {
	f := Diagnose(readingAt(0), readingAt(10, cachingLocks, func(r *Reading) { r.FromFlags, r.FlagLocks = true, []string{"lock:*", "private:1:lock:*"} }))[0]
	if f.ShowPrefixes(nil); !strings.Contains(f.Action, "`'lock:*,private:1:lock:*,private:mutex:*'`") {
		t.Error(f.Action)
	}
}

func TestSidecarIsNotToldToSetTheLocksThatItHas(t *testing.T) {
	f := Diagnose(readingAt(0), readingAt(10, cachingLocks, func(r *Reading) {
		r.FromFlags, r.FlagLocks, r.Misfits.Cached = true, []string{"private:1:lock:*"}, r.Misfits.Cached[1:]
	}))[0]
	if f.ShowPrefixes(nil); strings.Contains(f.Action, "Set `--locks`") || !strings.Contains(f.Action, "must be renamed") {
		t.Error(f.Action)
	}
}
