package topology

import (
	"strings"
	"testing"

	"ringmain/internal/state"
)

func TestGoalWaitsWhileOneOfItsServersWaitsForAdopt(t *testing.T) {
	c := New(Settings{Pool: "main", Servers: listAt("1", "5", "3"), Owner: state.Layout.Owner}, nil)
	c.servers[1].unknownData, c.servers[1].condition = true, state.Condition{Code: state.ForeignData}
	for to, waits := range map[string]bool{"1 5 3": true, "1 5 3 4": true, "1 2 3": false} {
		rest, _ := c.approach(state.Goal{From: c.list(), To: listAt(strings.Fields(to)...)})
		if rest == nil || strings.Contains(rest.Trouble, "ringmain adopt main") != waits {
			t.Errorf("to %s: %+v", to, rest)
		}
	}
}

// listAt returns the servers a, b, c and so on, at these addresses.
func listAt(addresses ...string) (list []state.Listed) {
	for i, address := range addresses {
		list = append(list, state.Listed{Name: string(rune('a' + i)), Address: address, Weight: 1})
	}
	return list
}
