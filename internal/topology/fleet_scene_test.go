package topology

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/testkit/pacetest"
	"ringmain/internal/topology/coordination"
)

// A fleetScene is a coordinator with any number of fakeServers. It implements FleetWorld, and needs a bubble of package synctest.
type fleetScene struct {
	coordination.FleetWorld
	pace       *pacetest.World
	t          *testing.T
	controller *Controller

	mu       sync.Mutex // for the Coordinator's goroutines; the test only runs while they wait
	value    string
	revision uint64
	servers  []*fakeServer
	away     map[int]bool // unreachable
	busy     bool         // the result of FleetSettings.Busy
	// bare is the highest number of servers that lacked a notice at the same time, since it was last reset.
	bare int
	// placings counts the calls of Settings.Owner.
	placings int
}

func newFleetScene(t *testing.T, n int) *fleetScene {
	servers, list := newFakeServers(n)
	s := &fleetScene{pace: pacetest.New(), t: t, servers: servers, away: map[int]bool{}}
	set := coordination.CoordinatorSettings{Pace: s.pace, Last: state.FirstPlan(list), Refuge: testRefuge, Permit: time.Second, Retry: 20 * time.Millisecond}
	coordinator := coordination.TakeRole(t.Context(), set, s, "f")
	ended := s.pace.Go(coordinator.Run)
	t.Cleanup(func() { <-ended })
	s.controller = New(Settings{
		Pool: "main", Servers: list, Refuge: testRefuge, MaxOut: func(n int) int { return (n - 1) / 2 }, Incarnation: peers.ControlName(1),
		Interval: time.Second, Log: slog.New(slog.DiscardHandler), StatusChanged: func(int, state.Status) {},
		Fleet: &FleetSettings{Coordinator: coordinator, Busy: func() bool { return s.busy }},
		Pace:  s.pace,
		Owner: func(state.Layout) (func([]byte) int, error) {
			s.placings++
			return func([]byte) int { return 0 }, nil
		},
	}, coordinator)
	runBeside(t, s.pace, s.controller.Run)
	s.settles()
	return s
}

// settles lets the Controller work for a few intervals.
func (s *fleetScene) settles() { s.pace.Advance(5 * time.Second) }

// report passes on the result of a health check, and lets the Controller begin to react.
func (s *fleetScene) report(server int, down state.Condition) {
	s.controller.HealthChanged(server, down)
	s.pace.Advance(0)
}

func (s *fleetScene) CallAll(ctx context.Context, calls []remote.Call) {
	for i := range calls {
		k := &calls[i]
		k.Reply, k.Err = s.Call(ctx, k.Server, k.Database, k.Args...)
	}
}

func (s *fleetScene) Call(_ context.Context, server, _ int, args ...string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.away[server] {
		return nil, errors.New("is unreachable")
	}
	reply, bare := s.servers[server].execute(args), 0
	for _, m := range s.servers {
		if m.data.notice == "" {
			bare++
		}
	}
	s.bare = max(s.bare, bare)
	return reply, nil
}

// plan returns the plan in the store.
func (s *fleetScene) plan() *state.Plan {
	p, err := state.DecodePlan(s.value)
	if err != nil {
		s.t.Fatal(err)
	}
	return p
}

// reweighs gives the first server another weight, and waits for the sweep.
func (s *fleetScene) reweighs() {
	change := state.ListChange{Action: state.WeighServer, Name: "n0", Weight: 2}
	s.pace.Begin(func() error { return s.controller.ChangeList(s.t.Context(), change) })
	s.settles()
	if list := s.plan().Servers; list[0].Weight != 2 || slices.ContainsFunc(list, func(p state.Planned) bool { return p.Leftovers }) {
		s.t.Fatalf("the change or its sweep has not ended: %+v", list)
	}
}

// failsAndReturns lets a server be out for a while.
func (s *fleetScene) failsAndReturns(server int) {
	s.away[server] = true
	s.report(server, state.Condition{Code: state.RefusesConnections})
	s.settles()
	s.away[server] = false
	s.report(server, state.Condition{})
	s.settles()
}

func TestNumberOfPlansDoesNotGrowWithTheNumberOfServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		epochs := func(servers int) (after [3]uint64) {
			s := newFleetScene(t, servers)
			for i, event := range []func(){
				func() {},
				func() { s.failsAndReturns(1) },
				s.reweighs,
			} {
				event()
				for _, p := range s.plan().Servers {
					if p.Down != "" || p.Dirty || p.Leftovers {
						t.Fatalf("after event %d, the plan has %+v", i, p)
					}
				}
				after[i] = s.plan().Epoch
			}
			return after
		}
		if few, many := epochs(3), epochs(40); few != many {
			t.Errorf("epochs after the start, a return and a new weight: %v with 3 servers, %v with 40", few, many)
		}
	})
}

func TestLayoutIsNotComputedAgainForEachServerOfASweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		placings := func(servers int) int {
			s := newFleetScene(t, servers)
			s.reweighs()
			return s.placings
		}
		if few, many := placings(3), placings(40); few != many {
			t.Errorf("the layout is computed %d times for 3 servers, and %d times for 40", few, many)
		}
	})
}

func TestNoticesStayWhileRefugesAreFlushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFleetScene(t, 5)
		s.bare = 0
		if s.failsAndReturns(1); s.bare != 1 {
			t.Errorf("%d servers lacked a notice at the same time, want only the one that is being flushed", s.bare)
		}
	})
}

func TestPlannedChangesWaitForSlowCommandsButFailoversDoNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFleetScene(t, 7)
		s.busy = true // it only counts if a server does not answer
		s.report(1, state.Condition{Code: state.RefusesConnections})
		s.settles()
		before := s.plan().Epoch
		s.away[3] = true
		s.report(1, state.Condition{})
		s.pace.Begin(func() error { return s.controller.Drain(t.Context(), 2) })
		if s.settles(); s.plan().Epoch != before {
			t.Errorf("while a server is busy, the plan has changed to %+v", s.plan())
		}
		s.report(4, state.Condition{Code: state.RefusesConnections})
		if s.settles(); s.plan().Servers[4].Down == "" {
			t.Error("a failed server stays in use")
		}
		s.away[3] = false
		s.settles()
		if list := s.plan().Servers; list[1].Down != "" || !list[2].Drained {
			t.Errorf("afterwards, the plan has %+v", list)
		}
	})
}

func (s *fleetScene) MayActUntil(time.Duration) {}
func (s *fleetScene) Connect(int, state.Listed) {}

func (s *fleetScene) Load() (string, uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value, s.revision, nil
}

func (s *fleetScene) Swap(_ uint64, value string) (uint64, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.value = value
	s.revision++
	return s.revision, true, nil
}
