package cli

import (
	"testing"
	"time"

	"ringmain/internal/api"
)

func TestUsualPatienceOfAFailoverBeginsAnewWithEachProgress(t *testing.T) {
	for _, extends := range []bool{true, false} {
		s := &switcher{patience: time.Hour, extends: extends, known: newFakeMachines("main/a m1:1 m2:1").pools}
		replica := &s.known[0].Servers[0].Replication.Replicas[0]
		for _, step := range []struct {
			progress string
			setbacks int
			goesOn   bool
		}{{"", 0, false}, {"1 of 9 keys", 0, true}, {"1 of 9 keys", 0, false}, {"2 of 9 keys", 0, true}, {"3 of 9 keys", 5, false}} {
			s.deadline = time.Time{}
			replica.Condition.Progress, replica.Setbacks = step.progress, &api.Setbacks{Count: step.setbacks}
			if s.noteProgress(); s.isOverdue() == (step.goesOn && extends) {
				t.Errorf("without --wait: %v, %+v: overdue is %v", extends, step, s.isOverdue())
			}
		}
	}
}
