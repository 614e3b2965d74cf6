package fleet

import (
	"testing"

	"ringmain/internal/state"
)

var rebuildOfB = state.ListChange{Action: state.Rebuild, Name: "b", Address: "b:2"}

func TestRebuildDoesNotWaitForOtherOrders(t *testing.T) {
	playOrders(t, func(s *orderScene) {
		defer s.coordinate("a")()
		s.ask(order{Action: drain, Node: "a"})
		if err := <-s.ask(orderFor(rebuildOfB)); err != nil {
			t.Error(err)
		}
		s.wantExecuted("a", "b")
	})
}

func TestInterruptedRebuildHasAnUnknownOutcome(t *testing.T) {
	playOrders(t, func(s *orderScene) {
		stop := s.coordinate("b")
		answer := s.ask(orderFor(rebuildOfB))
		stop()
		defer s.coordinate()()
		s.wantUnknown(answer)
		s.wantExecuted("b")
	})
}
