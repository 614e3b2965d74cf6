package replset

import (
	"testing"

	"ringmain/internal/state"
)

func TestOnlyCommandsOfModulesThatThePrimaryHasRefusedAreExcused(t *testing.T) {
	before := tally{errors: 5, own: Failures{"m.add": 5}, spent: Failures{"m.add": 7}}
	for name, test := range map[string]struct {
		errors       int64
		own, refused Failures
		unnamed      int64
		want         bool
	}{
		"both have refused it":             {6, Failures{"m.add": 6}, Failures{"m.add": 8}, 0, true},
		"only the proxy has seen that":     {6, Failures{"m.add": 6}, Failures{"m.add": 7}, 1, true},
		"the module's own call has failed": {6, Failures{"m.add": 6, "incr": 1}, Failures{"m.add": 8, "incr": 1}, 0, true},
		"a skip hides behind a read":       {6, Failures{"m.add": 5, "m.get": 1, "incr": 1}, Failures{"m.add": 7, "m.get": 1}, 0, false},
		"the primary's refusals are spent": {6, Failures{"m.add": 6}, Failures{"m.add": 7}, 0, false},
		"the replica has refused more":     {7, Failures{"m.add": 7}, Failures{"m.add": 8}, 0, false},
		"the primary has refused another":  {6, Failures{"m.add": 6}, Failures{"m.add": 7, "m.del": 1}, 0, false},
		"it is no command of a module":     {6, Failures{"m.add": 5, "incr": 1}, Failures{"m.add": 7, "incr": 1}, 1, false},
		"the command is unknown there":     {6, Failures{"m.add": 5}, Failures{"m.add": 8}, 1, false},
		"a read has failed on both, too":   {6, Failures{"m.add": 6, "m.get": 1}, Failures{"m.add": 7, "m.get": 1}, 0, false},
	} {
		found := &Status{Counters: state.Counters{Errors: test.errors}, Failures: test.own}
		if got := before.excuses(found, test.refused, test.unnamed); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
