package simtest

import (
	"context"
	"testing"
	"time"

	"ringmain/internal/fleet"
	"ringmain/internal/state"
)

// failTogether lets the health checks of main find the servers a and b down at the same moment.
func (s *cacheScene) failTogether() {
	s.unreachable[nodeA], s.unreachable[nodeB] = true, true
	s.main.pace.Go(func() {
		for _, slot := range []int{nodeA, nodeB} {
			s.main.rerouter.HealthChanged(context.Background(), slot, state.Condition{Code: state.RefusesConnections})
		}
	})
}

// outlastJointFailure writes the key while a and b are rerouted, and reads it through a proxy before and after each return.
func (s *cacheScene) outlastJointFailure(reader *process) {
	for _, slot := range []int{nodeA, nodeB} {
		s.awaitStatus(slot, "rerouted", func(status state.Status) bool { return status.Rerouted })
	}
	s.run(5 * time.Second) // the probes find them down, too, and so will report their returns
	for _, slot := range []int{nodeB, nodeA} {
		s.write(s.main)
		s.read(reader)
		s.bringBack(slot)
		s.read(reader)
	}
}

func TestServersThatFailTogetherBringNoOldValuesBack(t *testing.T) {
	playCacheScripts(t, []cacheScript{
		{name: "sole", servers: 5, play: func(s *cacheScene) {
			s.failTogether()
			s.outlastJointFailure(s.main)
		}},
		{name: "fleet", fleet: true, near: true, servers: 5, play: func(s *cacheScene) {
			s.read(s.follower)
			s.failTogether()
			s.outlastJointFailure(s.follower)
		}},
		{name: "the coordinator ends after the second announcement", fleet: true, servers: 5, play: func(s *cacheScene) {
			s.failTogether()
			s.until("a is listed as out while b is announced", func() bool {
				p := s.follower.rerouter.(*fleet.Fleet).Plan()
				return p.Change != nil && p.Change.Server == nodeB && p.Servers[nodeA].Down != ""
			})
			s.relaunch(s.main)
			s.outlastJointFailure(s.follower)
		}},
	})
}
