package coordination

import (
	"slices"
	"testing"
	"testing/synctest"
)

// After the loss of the store, the former coordinator can have had a higher term.
func TestCoordinatorClosesTheConnectionsOfEveryOtherTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abc")
		p.Term = 1
		w.clients[0] = "id=1 name=ringmain-control-1\nid=2 name=ringmain-control-2\nid=3 name=ringmain-control-3-copier\nid=4 name=application\n"
		c := w.coordinate(p)
		if _, err := c.Call(t.Context(), 0, 0, "PING"); err != nil {
			t.Fatal(err)
		}
		w.Advance(0)
		if slices.Sort(w.killed); !slices.Equal(slices.Compact(w.killed), []string{"1", "3"}) {
			t.Errorf("the coordinator of term 2 closes the connections %v", w.killed)
		}
	})
}
