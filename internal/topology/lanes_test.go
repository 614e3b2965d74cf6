package topology

import (
	"testing"
	"testing/synctest"

	"ringmain/internal/replication/replset"
)

// If the primary dies during a poll, replies alone lead from there to the election, without a timer.
func TestNodeLearnsOfRefusedCommandsBeforeItsNextReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, refusals := newScene(t), int64(3)
		s.set.ModuleRefusals = func(int) int64 { return refusals }
		c := New(s.set, s)
		c.ctx = t.Context()
		c.set.Copies = &Copies{Policy: func() (int, bool) { return 1, false }, Refusals: func() (none replset.Refusals) { return none }}
		c.mon.Lock()
		defer c.mon.Unlock()
		primary := c.servers[0].Listed
		n := &node{machine: replset.New(primary), lanes: map[string][]*job{primary.Address: {{cancel: func() {}}}}}
		c.tickNode(n)
		refusals++
		if c.finishJob(n, primary.Address, replset.Result{}); n.view.ModuleRefusals != refusals {
			t.Errorf("the node knows of %d refusals, want %d", n.view.ModuleRefusals, refusals)
		}
	})
}
