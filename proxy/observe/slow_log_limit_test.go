package observe

import (
	"testing"
	"time"
)

func TestOnlySomeCommandsAreLoggedIfAllAreSlow(t *testing.T) {
	n, admitted := Limit{}, 0
	for i := range 100 * maxSlowNotes {
		if n.Admit(time.Second, time.Second+time.Duration(i)) {
			admitted++
		}
	}
	if admitted != maxSlowNotes {
		t.Errorf("%d commands are logged, want %d", admitted, maxSlowNotes)
	}
	if !n.Admit(time.Second, 2*time.Second) {
		t.Error("a much slower command is not logged")
	}
	if !n.Admit(time.Second+slowPeriod, time.Second) {
		t.Error("no command of the next period is logged")
	}
}
