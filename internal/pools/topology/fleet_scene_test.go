package topology

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"ringmain/internal/pools/coordination"
	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
)

// A fleetScene is a coordinator with any number of fakeServers. It implements FleetWorld.
type fleetScene struct {
	coordination.FleetWorld
	now   time.Time
	value string
	coroutine
	t          *testing.T
	controller *Controller
	servers    []*fakeServer
	away       map[int]bool // unreachable
	busy       bool         // the result of FleetSettings.Busy
	pauseAt    time.Time    // when Wait gives the test its turn
	// bare is the highest number of servers that lacked a notice at the same time, since it was last reset.
	bare int
	// placings counts the calls of Settings.Owner.
	placings int
}

func newFleetScene(t *testing.T, n int) *fleetScene {
	servers, list := newFakeServers(n)
	s := &fleetScene{now: time.Unix(1, 0), t: t, servers: servers, away: map[int]bool{}}
	coordinator := coordination.TakeRole(coordination.CoordinatorSettings{Last: state.FirstPlan(list), Refuge: testRefuge, Permit: time.Second, Retry: time.Millisecond}, s, "f")
	s.controller = New(Settings{
		Pool: "main", Servers: list, Refuge: testRefuge, MaxOut: func(n int) int { return (n - 1) / 2 }, Incarnation: remote.ControlName(1),
		Interval: time.Second, Log: slog.New(slog.DiscardHandler), StatusChanged: func(int, state.Status) {},
		Fleet: &FleetSettings{Busy: func() bool { return s.busy }},
		Await: func(context.Context, <-chan struct{}) bool { return true }, // the tests look at the plan instead
		Owner: func(state.Layout) (func([]byte) int, error) {
			s.placings++
			return func([]byte) int { return 0 }, nil
		},
	}, coordinator)
	s.prepare(t, s.controller)
	s.settles()
	return s
}

// settles lets the Controller work for a few intervals.
func (s *fleetScene) settles() {
	s.pauseAt = s.now.Add(5 * time.Second)
	s.resume()
}

func (s *fleetScene) Wait(until time.Time) bool {
	s.now = until
	return s.yield == nil || s.now.Before(s.pauseAt) || s.yield(struct{}{})
}

func (s *fleetScene) Call(server, _ int, args ...string) ([]byte, error) {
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
	_ = s.controller.ChangeList(s.t.Context(), state.ListChange{Action: state.WeighServer, Name: "n0", Weight: 2}, noWake)
	s.settles()
	if list := s.plan().Servers; list[0].Weight != 2 || slices.ContainsFunc(list, func(p state.Planned) bool { return p.Leftovers }) {
		s.t.Fatalf("the change or its sweep has not ended: %+v", list)
	}
}

// failsAndReturns lets a server be out for a while.
func (s *fleetScene) failsAndReturns(server int) {
	s.away[server] = true
	s.controller.HealthChanged(server, state.Condition{Code: state.RefusesConnections})
	s.settles()
	s.away[server] = false
	s.controller.HealthChanged(server, state.Condition{})
	s.settles()
}

func TestNumberOfPlansDoesNotGrowWithTheNumberOfServers(t *testing.T) {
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
}

func TestLayoutIsNotComputedAgainForEachServerOfASweep(t *testing.T) {
	placings := func(servers int) int {
		s := newFleetScene(t, servers)
		s.reweighs()
		return s.placings
	}
	if few, many := placings(3), placings(40); few != many {
		t.Errorf("the layout is computed %d times for 3 servers, and %d times for 40", few, many)
	}
}

func TestNoticesStayWhileRefugesAreFlushed(t *testing.T) {
	s := newFleetScene(t, 5)
	s.bare = 0
	if s.failsAndReturns(1); s.bare != 1 {
		t.Errorf("%d servers lacked a notice at the same time, want only the one that is being flushed", s.bare)
	}
}

func TestPlannedChangesWaitForSlowCommandsButFailoversDoNot(t *testing.T) {
	s := newFleetScene(t, 7)
	s.busy = true // it only counts if a server does not answer
	s.controller.HealthChanged(1, state.Condition{Code: state.RefusesConnections})
	s.settles()
	before := s.plan().Epoch
	s.away[3] = true
	s.controller.HealthChanged(1, state.Condition{})
	_ = s.controller.Drain(t.Context(), 2, noWake)
	if s.settles(); s.plan().Epoch != before {
		t.Errorf("while a server is busy, the plan has changed to %+v", s.plan())
	}
	s.controller.HealthChanged(4, state.Condition{Code: state.RefusesConnections})
	if s.settles(); s.plan().Servers[4].Down == "" {
		t.Error("a failed server stays in use")
	}
	s.away[3] = false
	s.settles()
	if list := s.plan().Servers; list[1].Down != "" || !list[2].Drained {
		t.Errorf("afterwards, the plan has %+v", list)
	}
}

func (s *fleetScene) Now() time.Time                { return s.now }
func (s *fleetScene) MayActUntil(time.Time)         {}
func (s *fleetScene) Connect(int, state.Listed)     {}
func (s *fleetScene) Load() (string, uint64, error) { return s.value, 0, nil }
func (s *fleetScene) Swap(_ uint64, value string) (uint64, bool, error) {
	s.value = value
	return 0, true, nil
}
