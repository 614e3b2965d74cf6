package tier

import "testing"

func TestOnlyLongRunsBeginAtANewSeed(t *testing.T) {
	for _, c := range []struct {
		all, torture, seeds, first string
		want                       uint64
	}{
		{want: 1},
		{all: "1", want: 1},
		{torture: "1", want: randomSeed()},
		{seeds: "500", want: randomSeed()},
		{first: "77", want: 77},
		{torture: "1", first: "77", want: 77},
	} {
		t.Setenv("RINGMAIN_ALL", c.all)
		t.Setenv("RINGMAIN_TORTURE", c.torture)
		t.Setenv("RINGMAIN_SEEDS", c.seeds)
		t.Setenv("RINGMAIN_FIRST_SEED", c.first)
		if got := FirstSeed(t); got != c.want {
			t.Errorf("%+v: the first seed is %d", c, got)
		}
	}
}
