package topology

import (
	"context"
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
)

func (s *scene) freeze() error {
	return s.ask(func(ctx context.Context, c *Controller) error { return c.Freeze(ctx, nobody) })
}

func nobody(state.Listed) bool    { return false }
func everybody(state.Listed) bool { return true }

// successor returns a scene with the next Controller of the same process.
func (s *scene) successor(previous *Final) *scene {
	next := newScene(s.t)
	next.servers, next.set.Previous = s.servers, previous
	return next
}

// One server is down when a pool begins to reroute. Another one does not confirm its marker, so the first view is not in use yet. When
// the change is undone at that moment, the keys of the server that is down must not be rerouted any more.
func TestPoolIsFrozenBeforeItsFirstView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s = s.successor(WithoutMarkers(nil, s.set.Servers, nil, nobody))
		for _, server := range s.servers {
			server.data.home["key"] = 1
		}
		s.away[0], s.deaf[2] = true, true
		if s.starts() {
			t.Fatal("the first view is in use")
		}
		if err := s.freeze(); err != nil {
			t.Fatal(err)
		}
		s.deaf[2] = false
		s.begin()
		s.goesOn()
		if s.status[0].Rerouted || !s.status[1].InUse || len(s.servers[1].data.home) == 0 {
			t.Errorf("%+v; the data of a server that was in use: %v", s.status, s.servers[1].data.home)
		}
		if err := s.ask(func(ctx context.Context, c *Controller) error { return c.Leave(ctx, everybody) }); err != nil {
			t.Fatal(err)
		}
		s.goesOn()
		for _, server := range s.servers {
			if server.data.marker != "" {
				t.Errorf("server %s still has the marker %s", server.name, server.data.marker)
			}
		}
	})
}

func TestPoolThatHasReroutedIsOnlyFrozenWithAllServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.away[0], s.deaf[2] = true, true
		if s.freeze() == nil {
			t.Error("it is frozen before it is in use")
		}
		s.deaf[2] = false
		s.begin()
		s.goesOn()
		if s.freeze() == nil {
			t.Error("it is frozen while a server is out")
		}
		s.away[0] = false
		s.goesOn()
		if err := s.freeze(); err != nil {
			t.Error(err)
		}
		s.report(1, state.Condition{Code: state.NoAnswer})
		s.goesOn()
		if s.status[1].InUse || s.status[1].Rerouted {
			t.Errorf("after that, a server fails: %+v", s.status[1])
		}
	})
}

// The pool gets another refuge. Meanwhile, a server is restarted. Another one still has old copies of keys.
func TestServersWithPossiblyOldDataAreEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.begin()
		for _, server := range s.servers {
			server.data.home["key"] = 1
		}
		s.servers[1].markLeftovers()
		s = s.restarted("host:0")
		s.refuses = []string{"SCAN"}
		s.begin()
		s.end()
		final := s.controller().Final()
		for _, server := range s.servers[1:] { // only its marker shows that the restarted one is no stranger
			server.data.marker = ""
		}
		s.servers[0].runID = "another"
		next := s.successor(WithoutMarkers(final, s.set.Servers, nil, nobody))
		next.begin()
		for i, kept := range []bool{false, false, true} {
			if found := len(s.servers[i].data.home) > 0; found != kept || !next.status[i].InUse {
				t.Errorf("server %d: %+v, %v", i, next.status[i], s.servers[i].data.home)
			}
		}
	})
}
