package topology

import (
	"testing"

	"ringmain/internal/state"
)

func TestServerIsRemovedOnlyIfEnoughOthersAreInUse(t *testing.T) {
	for _, test := range []struct {
		name    string
		states  []usage // the first server is removed
		allowed bool
	}{
		{"all are in use", []usage{up, up, up}, true},
		{"the others are no majority", []usage{up, unserved, up}, false},
		{"it is out itself", []usage{unserved, unserved, up}, true},
		{"it is not needed for a majority", []usage{up, unserved, up, up, up}, true},
		{"as many are rerouted as are allowed later", []usage{unserved, rerouted, up, up, up, up}, true},
		{"more are rerouted than are allowed later", []usage{unserved, rerouted, rerouted, up, up}, false},
	} {
		set := Settings{MaxOut: func(n int) int { return (n - 1) / 2 }}
		for range test.states {
			set.Servers = append(set.Servers, state.Listed{Name: "x", Address: "x", Weight: 1})
		}
		c := New(set, nil)
		for i, s := range test.states {
			c.servers[i].state = s
		}
		if err := c.mayRemove(0); (err == nil) != test.allowed {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}
