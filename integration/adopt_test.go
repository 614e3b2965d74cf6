package integration

import (
	"fmt"
	"testing"

	"ringmain/internal/state"
)

// The reason for such a server does not mention ringmain adopt, but the command acts on it.
func TestAdoptEmptyCountsTheKeysOfAServerWithAnotherLayout(t *testing.T) {
	list := startRedis(t, 2)
	p := startSole(t, durablePool, []string{nodeAt("a", list[0], 1), nodeAt("b", list[1], 1)})
	storePlain(t, p.Addr())
	onA, onB := len(keysOnServers(t, list[:1], 0)), len(keysOnServers(t, list[1:], 0))

	m, ok := state.ParseMarker(fmt.Sprint(execute(t, list[1], "GET", state.MarkerKey)))
	if !ok {
		t.Fatal("the server has no marker")
	}
	m.Incarnation, m.Placement, m.Epoch = "another", "another", m.Epoch+10
	execute(t, list[1], "SET", state.MarkerKey, m.Encode())
	p.await("b waits for a decision", func() bool {
		why := p.http.poolState(t).Servers[1].Condition
		return why.Code == state.OtherLayout && why.AwaitsAdoption()
	})

	p.prints(fmt.Sprint(onB, " on b"), "adopt", "main", "--empty")
	expectNoKeys(t, list[1])
	if left := len(keysOnServers(t, list[:1], 0)); left != onA {
		t.Errorf("a has %d of its %d keys", left, onA)
	}
}
