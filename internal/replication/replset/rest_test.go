package replset

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/state"
)

// countSent returns how many of the ops within some time meet a condition.
func (w *world) countSent(within time.Duration, counts func(Op) bool) (n int) {
	before := len(w.sent)
	w.run(within)
	for _, r := range w.sent[before:] {
		if counts(r.Op) {
			n++
		}
	}
	return n
}

func pollOf(address string) func(Op) bool {
	return func(op Op) bool { return nameOf(op) == "Poll "+address }
}

func idleWorld(t *testing.T) *world {
	w := servingWorld(t)
	w.isIdle = true
	w.run(time.Second)
	return w
}

func TestOnlyReplicasOfAnIdleNodeArePolledSeldom(t *testing.T) {
	w := idleWorld(t)
	if polls := w.countSent(10*time.Second, pollOf("b")); polls < 15 || polls > 30 {
		t.Errorf("the replica is polled %d times in 10 s", polls)
	}
	if polls := w.countSent(10*time.Second, pollOf("a")); polls < 90 {
		t.Errorf("the primary is polled %d times in 10 s", polls)
	}
}

func TestReplicaIsPolledAsOftenAsItsPrimaryWhileItMatters(t *testing.T) {
	for name, change := range map[string]func(*world){
		"clients write":       func(w *world) { w.isIdle = false },
		"clients may read it": func(w *world) { w.view.Readable = true },
		"a proxy misses it":   func(w *world) { w.view.Missed = []string{"b"} },
	} {
		w := idleWorld(t)
		change(w)
		if polls := w.countSent(800*time.Millisecond, pollOf("b")); polls < 6 {
			t.Errorf("%s: %d polls", name, polls)
		}
	}
}

func TestIdleNodeDropsAReplicaThatHangs(t *testing.T) {
	w := idleWorld(t)
	w.server("b").hung = true
	if !w.runUntil(restTime+4*timeout, func() bool { return w.plan.Record.Replica("b").State == state.ReplicaOut }) {
		w.fatalf("the replica stays")
	}
}

func TestRightsForTheCounterAreCheckedAgainAfterAnErrorOrAPause(t *testing.T) {
	now := time.Unix(0, 0)
	checked := rights{"run", 7, now.Add(rightsTime)}
	got := []bool{
		checked.holdFor(&Status{RunID: "run", ErrorReplies: 7}, now),
		checked.holdFor(&Status{RunID: "run", ErrorReplies: 8}, now),
		checked.holdFor(&Status{RunID: "other", ErrorReplies: 7}, now),
		checked.holdFor(&Status{RunID: "run", ErrorReplies: 7}, now.Add(rightsTime)),
		rights{"run", -1, checked.until}.holdFor(&Status{RunID: "run", ErrorReplies: -1}, now),
	}
	if !slices.Equal(got, []bool{true, false, false, false, false}) {
		t.Errorf("the rights hold: %v", got)
	}
}
