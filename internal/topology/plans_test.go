package topology

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
	"ringmain/internal/testkit/pacetest"
	"ringmain/router"
)

// slowCommits is a World whose Serve waits for the test.
type slowCommits struct {
	World
	begun  chan []state.Use
	commit chan struct{}
}

func (w slowCommits) Serve(_ context.Context, _ router.View, uses []state.Use) {
	w.begun <- uses
	<-w.commit
}

func TestCallersWhoWaitForACommitShareTheNextPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		w := slowCommits{World: s, begun: make(chan []state.Use, sceneServers), commit: make(chan struct{})}
		defer close(w.commit)
		c := New(s.set, w)
		c.ctx = t.Context()
		var calls []*pacetest.Call
		for slot := range sceneServers {
			calls = append(calls, s.pace.Begin(func() error {
				c.mon.Lock()
				defer c.mon.Unlock()
				c.servers[slot].state = up
				c.serve()
				return nil
			}))
		}
		for plan, want := range [][]bool{{true, false, false}, {true, true, true}} {
			if len(w.begun) != 1 {
				t.Fatalf("plan %d: %d commits are in progress", plan, len(w.begun))
			}
			var inUse, returned []bool
			for _, use := range <-w.begun {
				inUse = append(inUse, use.Down == "")
			}
			if slices.ContainsFunc(calls[plan:], (*pacetest.Call).HasEnded) {
				t.Errorf("plan %d: a caller returns before its change is committed", plan)
			}
			w.commit <- struct{}{}
			s.pace.Advance(0)
			for _, call := range calls {
				returned = append(returned, call.HasEnded())
			}
			if !slices.Equal(inUse, want) || !slices.Equal(returned, want) {
				t.Errorf("plan %d has the changes %v and lets %v return, want %v", plan, inUse, returned, want)
			}
		}
		if len(w.begun) > 0 {
			t.Error("there is a third plan")
		}
	})
}
