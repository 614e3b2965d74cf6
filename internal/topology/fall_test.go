package topology

import (
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/state"
)

// hang makes the first servers unreachable, and reports those from one slot to before another.
func (s *fleetScene) hang(servers, from, to int) {
	for i := range servers {
		s.away[i] = true
	}
	s.controller.mon.Lock() // so that it finds all reports at once
	for i := from; i < to; i++ {
		s.controller.HealthChanged(i, state.Condition{Code: state.NoAnswer})
	}
	s.controller.mon.Unlock()
	s.pace.Advance(0)
}

func (s *fleetScene) countRerouted() (n int) {
	for _, p := range s.plan().Servers {
		if p.Rerouted {
			n++
		}
	}
	return n
}

func TestServersThatFailTogetherShareOneWaitForThePermits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFleetScene(t, 30)
		s.hang(10, 0, 10)
		if s.pace.Advance(time.Second - time.Millisecond); s.countRerouted() > 0 {
			t.Error("keys are rerouted before the permits have expired")
		}
		if s.pace.Advance(2 * time.Millisecond); s.countRerouted() != 10 {
			t.Errorf("after a permit's time, %d servers are rerouted", s.countRerouted())
		}
	})
}

func TestLastServerToFailIsReroutedWithThoseThatWaitedForItsMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFleetScene(t, 30)
		s.hang(10, 0, 9)
		if s.settles(); s.countRerouted() > 0 {
			t.Error("keys are rerouted although a server in use lacks the marker")
		}
		epoch := s.plan().Epoch
		s.hang(10, 9, 10)
		if s.settles(); s.countRerouted() != 10 || s.plan().Epoch != epoch+2 {
			t.Errorf("%d plans reroute %d servers", s.plan().Epoch-epoch, s.countRerouted())
		}
	})
}

func TestNoneIsReroutedIfTooManyServersFailTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFleetScene(t, 5)
		s.hang(0, 0, 3)
		if s.settles(); s.countRerouted() > 0 {
			t.Error("keys are rerouted with markers on a minority")
		}
	})
}
