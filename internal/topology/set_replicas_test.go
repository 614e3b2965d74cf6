package topology

import (
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
	"ringmain/internal/testkit/pacetest"
)

// copyScene is a change that waits for the only replica of a node. The test plays the node.
type copyScene struct {
	*scene
	c      *Controller
	change *pacetest.Call
}

func newCopyScene(t *testing.T, first state.ReplicaState, why state.Code) copyScene {
	s := copyScene{scene: newScene(t)}
	s.c = New(s.set, s.scene)
	s.c.set.Copies = &Copies{Refusals: func() (none replset.Refusals) { return none }}
	s.c.ctx, s.c.move, s.c.servers[0].state = t.Context(), &plannedMove{c: s.c}, up
	s.replicaIs(first, why)
	s.change = s.pace.Begin(func() error {
		s.c.mon.Lock()
		defer s.c.mon.Unlock()
		s.c.beginTurn()
		defer s.c.endTurn()
		return s.c.awaitCopy(0, func(string) bool { return true })
	})
	return s
}

func (s copyScene) replicaIs(now state.ReplicaState, why state.Code) {
	s.c.mon.Lock()
	defer s.c.mon.Unlock()
	s.c.servers[0].replication = &state.Replication{Replicas: []state.Replica{{Address: "replica:1", State: now, Condition: state.Condition{Code: why}}}}
}

// succeedsAfter lets the replica get in sync after a time, for which the change must wait.
func (s copyScene) succeedsAfter(d time.Duration) {
	s.t.Helper()
	if s.pace.Advance(d); s.change.HasEnded() {
		s.t.Fatalf("the change does not wait for its replica: %v", s.change.Err)
	}
	s.replicaIs(state.ReplicaInSync, "")
	if s.goesOn(); !s.change.HasSucceeded() {
		s.t.Errorf("the change does not go on with its replica in sync: %v", s.change.Err)
	}
}

func TestChangeOutlastsOneFailedAttemptToAttachItsReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newCopyScene(t, state.ReplicaOut, state.AttachFailed).succeedsAfter(setbackTime / 2)
	})
}

func TestChangeIsRefusedIfItsReplicaStaysOut(t *testing.T) {
	for why, limit := range map[state.Code]time.Duration{state.AttachFailed: 2 * setbackTime, state.IncompatibleCopy: 0} {
		synctest.Test(t, func(t *testing.T) {
			s := newCopyScene(t, state.ReplicaOut, why)
			if s.pace.Advance(limit); !s.change.HasEnded() || s.change.Err == nil {
				t.Errorf("%s: the change is not refused after %v", why, limit)
			}
		})
	}
}

func TestChangeWaitsForAFullCopyWithoutALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newCopyScene(t, state.ReplicaJoining, "").succeedsAfter(copyTime + time.Minute)
	})
}
