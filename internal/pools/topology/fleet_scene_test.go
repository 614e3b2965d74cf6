package topology

import (
	"errors"
	"log/slog"
	"strconv"
	"testing"
	"time"
)

// A fleetScene is a coordinator with any number of model servers, which respond at once. It implements FleetWorld.
type fleetScene struct {
	fakeWorld
	*Controller
	coordinator *Coordinator
	model       *fleetWalk
	// bare is the highest number of servers that lacked a notice at the same time, since it was last reset.
	bare int
	// placings counts the calls of Settings.Owner.
	placings int
}

func newFleetScene(t *testing.T, servers int) *fleetScene {
	s := &fleetScene{fakeWorld: fakeWorld{now: time.Unix(1, 0)}, model: &fleetWalk{walk: newWalk(0, "")}}
	s.model.servers, s.model.records = nil, &recordWalk{fleetWalk: s.model}
	var list []Listed
	for i := range servers {
		name := "n" + strconv.Itoa(i)
		s.model.servers = append(s.model.servers, &walkServer{name: name, alive: true, runID: "r" + name, data: noData(), dump: noData()})
		list = append(list, Listed{Name: name, Address: name, Weight: 1})
	}
	s.coordinator = TakeRole(CoordinatorSettings{Last: FirstPlan(list), Refuge: walkRefuge, Permit: time.Second, Retry: time.Millisecond}, s, "f")
	s.Controller = New(Settings{
		Pool: "main", Servers: list, Refuge: walkRefuge, MaxOut: func(n int) int { return (n - 1) / 2 }, Incarnation: ControlName(1),
		Interval: time.Second, Log: slog.New(slog.DiscardHandler), Fleet: &FleetSettings{}, StatusChanged: func(int, Status) {},
		Owner: func(Layout) (func([]byte) int, error) {
			s.placings++
			return func([]byte) int { return 0 }, nil
		},
	}, s.coordinator)
	if !s.startup.run() {
		t.Fatal("the pool is not served")
	}
	s.settles()
	return s
}

// settles lets the Controller work for a few intervals.
func (s *fleetScene) settles() {
	for range 3 {
		s.now = s.now.Add(s.set.Interval)
		s.step()
	}
}

func (s *fleetScene) Call(server, _ int, args ...string) ([]byte, error) {
	if !s.model.servers[server].alive {
		return nil, errors.New("is unreachable")
	}
	reply, bare := s.model.execute(s.model.servers[server], nil, args), 0
	for _, m := range s.model.servers {
		if m.data.notice == "" {
			bare++
		}
	}
	s.bare = max(s.bare, bare)
	return []byte(reply), nil
}

// failsAndReturns lets a server be out for a while.
func (s *fleetScene) failsAndReturns(server int) {
	s.model.servers[server].alive = false
	s.HealthChanged(server, "refuses connections")
	s.settles()
	s.model.servers[server].alive = true
	s.HealthChanged(server, "")
	s.settles()
}

func TestNumberOfPlansDoesNotGrowWithTheNumberOfServers(t *testing.T) {
	epochs := func(servers int) (after [3]uint64) {
		s := newFleetScene(t, servers)
		for i, event := range []func(){
			func() {},
			func() { s.failsAndReturns(1) },
			func() {
				if err := s.changeList(ListChange{Action: WeighServer, Name: "n0", Weight: 2}, false); err != nil {
					t.Fatal(err)
				}
				s.settles()
			},
		} {
			event()
			for _, p := range s.coordinator.plan.Servers {
				if p.Down != "" || p.Dirty || p.Leftovers {
					t.Fatalf("after event %d, the plan has %+v", i, p)
				}
			}
			after[i] = s.coordinator.plan.Epoch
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
		if err := s.changeList(ListChange{Action: WeighServer, Name: "n0", Weight: 2}, false); err != nil {
			t.Fatal(err)
		}
		s.settles()
		if s.hasLeftovers() {
			t.Fatal("the sweep has not ended")
		}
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
	s.set.Fleet.Busy = func() bool { return true } // it only counts if a server does not answer
	s.HealthChanged(1, "refuses connections")
	s.settles()
	busy, before := s.model.servers[3], s.coordinator.plan.Epoch
	busy.alive = false
	s.HealthChanged(1, "")
	s.post(func(c *Controller) error { return c.drain(2) })
	if s.settles(); s.coordinator.plan.Epoch != before {
		t.Errorf("while a server is busy, the plan has changed to %+v", s.coordinator.plan)
	}
	s.HealthChanged(4, "refuses connections")
	if s.settles(); s.coordinator.plan.Servers[4].Down == "" {
		t.Error("a failed server stays in use")
	}
	busy.alive = true
	s.settles()
	if list := s.coordinator.plan.Servers; list[1].Down != "" || !list[2].Drained {
		t.Errorf("afterwards, the plan has %+v", list)
	}
}
