package move

import (
	"maps"
	"testing"
)

func TestOnlyWhatHasFittedMayExceedTheLimit(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		all, missing, room, held int64 // in MiB, under a limit of 100
		evicts, fits             bool
	}{
		"a full node":                 {all: 110, missing: 110, room: 95, held: 100, fits: true},
		"its second attempt":          {all: 110, missing: 20, room: 5, held: 100, fits: true},
		"one that evicts":             {all: 110, missing: 110, room: 95, held: 100, evicts: true},
		"from a larger server":        {all: 110, missing: 110, room: 95, held: 115},
		"beside other keys":           {all: 10, missing: 10, room: 8, held: 12},
		"saved under a lowered limit": {all: 500, missing: 500, room: 95, held: 100},
	} {
		home := StrayHome{Keys: 1, Bytes: c.missing * mib, Room: new(c.room * mib),
			Fit: &Fit{All: c.all * mib, Emptied: 95 * mib, Held: c.held * mib, Limit: 100 * mib, Evicts: c.evicts, Overdraws: !c.evicts}}
		if home.Fits() != c.fits || (home.Overdraft() > 0) != c.fits {
			t.Errorf("%s: Fits is %v, with an overdraft of %d", name, home.Fits(), home.Overdraft())
		}
	}
}

func TestFilesAreMeasuredWithTheLeastCompactEncodingsOfThePool(t *testing.T) {
	got := leastCompact([]Encodings{
		nil, {"hash-max-listpack-entries": 1000, "list-compress-depth": 1}, {"hash-max-listpack-entries": 600, SharedIntegers: 0},
	})
	if want := (Encodings{"hash-max-listpack-entries": 600, SharedIntegers: 0}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
