package fleet

import (
	"strings"
	"testing"

	"ringmain/internal/state"
)

var (
	rebuildOfB = state.ListChange{Action: state.Rebuild, Name: "b", Address: "b:2"}
	formatTwo  = state.ListChange{Action: state.SetFormat, Format: state.ReplicasFormat}
)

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

func TestInterruptedRebuildOrFormatHasAnUnknownOutcome(t *testing.T) {
	for _, change := range []state.ListChange{rebuildOfB, formatTwo} {
		playOrders(t, func(s *orderScene) {
			stop := s.coordinate(change.Name)
			answer := s.ask(orderFor(change))
			stop()
			defer s.coordinate()()
			s.wantUnknown(answer)
			s.wantExecuted(change.Name)
		})
	}
}

func TestEarlierCoordinatorRefusesRebuildAndFormat(t *testing.T) {
	for _, change := range []state.ListChange{rebuildOfB, formatTwo} {
		playOrders(t, func(s *orderScene) {
			answer := s.ask(orderFor(change))
			s.edit040(func(o *order040) { o.Started = true })
			s.pass(orderLease)
			s.take040()
			if err := <-answer; err == nil || !strings.Contains(err.Error(), unknownAction040) {
				t.Errorf("%s: %v", change.Action, err)
			}
			s.wantExecuted()
		})
	}
}
