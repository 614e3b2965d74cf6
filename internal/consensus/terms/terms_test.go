package terms

import (
	"reflect"
	"testing"
	"time"
)

var (
	locks    = Pattern{"lock:*", Rule{Kind: Lock, MinTTL: 100 * time.Millisecond, MaxTTL: time.Minute, Drift: 0.01, Pad: true}}
	counters = Pattern{"n:*", Rule{Kind: Counter}}
	rates    = Pattern{"n:rate:\"\xff\n*", Rule{Kind: Elsewhere}}
	example  = Terms{true, []Pattern{locks, rates, counters}}
)

func TestTextKeepsTheFormThatServersHaveHashed(t *testing.T) {
	const want = "settings 1\npersistent true\nlock \"lock:*\" ttl 100000000 60000000000 drift 0.01 pad true\nnot \"n:rate:\\\"\\xff\\n*\"\ncounter \"n:*\"\n"
	if got := example.String(); got != want {
		t.Errorf("got %q", got)
	}
	if got, ok := Parse(want, Hash(want)); !ok || !reflect.DeepEqual(got, example) {
		t.Errorf("got %+v, %v", got, ok)
	}
	if _, ok := Parse(want, Hash("other settings")); ok {
		t.Error("a text is accepted for another hash")
	}
}

func TestOnlyKeysWithAnotherRuleDiffer(t *testing.T) {
	shorter, narrow := locks, locks
	shorter.Keys, shorter.MaxTTL, narrow.Keys = "lock:short:*", time.Second, "lock:same:*"
	differs := Terms{true, []Pattern{locks, counters}}.Differences(
		Terms{true, []Pattern{shorter, narrow, locks, {"n:rate:*", Rule{Kind: Elsewhere}}, counters, {"serial:*", Rule{Kind: Counter}}}})
	for key, want := range map[string]bool{
		"lock:a": false, "lock:same:a": false, "n:a": false, "other": false, "lock:short:a": true, "n:rate:a": true, "serial:a": true,
	} {
		if differs([]byte(key)) != want {
			t.Errorf("%s: want %v", key, want)
		}
	}
}

func TestOnlyALongerMaxTTLOfAPersistentQuorumIsNoDifference(t *testing.T) {
	for name, c := range map[string]struct {
		isPersistent, goesOn bool
		change               func(*Rule)
	}{
		"longer":              {true, true, func(r *Rule) { r.MaxTTL++ }},
		"shorter":             {true, false, func(r *Rule) { r.MaxTTL-- }},
		"without persistence": {false, false, func(r *Rule) { r.MaxTTL++ }},
		"with another min":    {true, false, func(r *Rule) { r.MaxTTL++; r.MinTTL++ }},
		"with another drift":  {true, false, func(r *Rule) { r.MaxTTL++; r.Drift *= 2 }},
		"without a pad":       {true, false, func(r *Rule) { r.MaxTTL++; r.Pad = false }},
	} {
		stored := locks
		c.change(&stored.Rule)
		own, theirs := Terms{c.isPersistent, []Pattern{locks, counters}}, Terms{c.isPersistent, []Pattern{stored, counters}}
		if own.Differences(theirs)([]byte("lock:a")) == c.goesOn || theirs.Lengthens(own) != c.goesOn || theirs.OnlyLengthens(own) != c.goesOn {
			t.Errorf("%s: want %v", name, c.goesOn)
		}
	}
	narrow := locks
	narrow.Keys, narrow.MaxTTL = "lock:long:*", time.Hour
	own, theirs := Terms{true, []Pattern{locks}}, Terms{true, []Pattern{narrow, locks}}
	if own.Differences(theirs)([]byte("lock:long:a")) || !theirs.Lengthens(own) || own.Lengthens(own) || own.OnlyLengthens(own) {
		t.Error("a narrower pattern does not lengthen its keys, or equal terms do")
	}
}

func FuzzParseOnlyAcceptsWhatStringWrites(f *testing.F) {
	f.Add(example.String())
	f.Add("settings 1\npersistent false\n")
	f.Add("settings 1\npersistent true\nlock \"a\" ttl 1 -1 drift NaN pad true\n")
	f.Fuzz(func(t *testing.T, text string) {
		if got, ok := Parse(text, Hash(text)); ok && (got.String() != text || got.Differences(got)([]byte(text))) {
			t.Errorf("%q gives %+v", text, got)
		}
	})
}

func TestOnlyFurtherKeysCountAsAdded(t *testing.T) {
	longer := Pattern{locks.Keys, Rule{Kind: Lock, MaxTTL: time.Hour}}
	for name, c := range map[string]struct {
		before, after []Pattern
		adds          bool
	}{
		"another TTL":                {[]Pattern{locks}, []Pattern{longer}, false},
		"a further pattern":          {[]Pattern{locks}, []Pattern{locks, counters}, true},
		"a pattern less":             {[]Pattern{locks, counters}, []Pattern{locks}, false},
		"a new exception":            {[]Pattern{counters}, []Pattern{rates, counters}, false},
		"an exception that stays":    {[]Pattern{rates, counters, locks}, []Pattern{longer, rates, counters}, false},
		"an exception less":          {[]Pattern{rates, counters}, []Pattern{counters}, true},
		"an exception that is later": {[]Pattern{rates, counters}, []Pattern{counters, rates}, true},
	} {
		if got := (Terms{Patterns: c.after}).MayAddTo(Terms{Patterns: c.before}); got != c.adds {
			t.Errorf("%s: adds keys: %v", name, got)
		}
	}
}
