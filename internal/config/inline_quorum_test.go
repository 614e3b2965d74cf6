package config

import (
	"slices"
	"testing"
)

func FuzzSidecarsSettingsSurviveTheirPrintedFile(f *testing.F) {
	f.Add("lock:*", "counter:*", "2m", "0,1")
	f.Add(`"[ab]*, {x}:*"`, "none", "'90s'", "[0; 3]")
	f.Add("$a\\*#", "\xff*", "100.5ms", "0")
	f.Fuzz(func(t *testing.T, locks, counters, ttl, databases string) {
		in := Inline{Nodes: []string{"a:1"}, Quorum: []string{"b:1"}, Reroute: true, Locks: TypedPatterns(locks), Counters: TypedPatterns(counters)}
		in.MaxTTL, _ = TypedDuration(ttl) // an invalid value leaves the default
		in.Databases, _ = TypedNumbers(databases)
		c, err := in.Load()
		if err != nil {
			return
		}
		printed := mustParse(t, InlineText(c))
		if !slices.Equal(printed.Locks, c.Locks) || !slices.Equal(printed.Counters, c.Counters) {
			t.Errorf("%+v prints\n%s", in, InlineText(c))
		}
	})
}
