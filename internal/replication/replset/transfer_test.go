package replset

import (
	"testing"
	"time"

	"ringmain/internal/state"
)

// receivingWorld returns a world in which some replicas execute nothing, because a large value is on its way to them.
func receivingWorld(t *testing.T, minCopies int, replicas ...string) *world {
	w := servingWorld(t)
	w.view.MinCopies = minCopies
	w.run(time.Second)
	for _, address := range replicas {
		s := w.server(address)
		s.lags, s.ReadOffset = true, s.Offset
	}
	w.server("a").Offset += 1 << 30
	return w
}

// receive lets the lagging replicas read rate bytes per second until one is no longer in sync, and returns how long it has run.
func (w *world) receive(d time.Duration, rate int64) (took time.Duration) {
	for began := w.now; took < d && len(w.plan.Record.InSync()) == 2; took = w.now.Sub(began) {
		w.view.Missed = nil
		for _, s := range w.servers {
			if s.lags {
				if s.ReadOffset += rate / 10; took >= 2*time.Second {
					w.view.Missed = append(w.view.Missed, s.Address)
				}
			}
		}
		w.run(time.Second / 10)
	}
	return took
}

func TestReceivingReplicaOnlyStaysIfMinCopiesNeedsIt(t *testing.T) {
	for what, c := range map[string]struct {
		minCopies int
		replicas  []string
		rate      int64
		want      time.Duration
	}{
		"one copy is enough":  {1, []string{"b", "c"}, 1 << 20, maxLag},
		"the other keeps up":  {2, []string{"b"}, 1 << 20, maxLag},
		"it is needed":        {3, []string{"b"}, 1 << 20, maxLag + maxExcuse},
		"both are receiving":  {2, []string{"b", "c"}, 1 << 20, maxLag + maxExcuse},
		"it trickles":         {3, []string{"b"}, minRate / 2, 2 * maxLag},
		"it receives nothing": {3, []string{"b"}, 0, maxLag},
	} {
		w := receivingWorld(t, c.minCopies, c.replicas...)
		if took := w.receive(2*maxExcuse, c.rate); (took - c.want).Abs() > time.Second/2 {
			t.Errorf("%s: the drop comes after %v, want %v", what, took, c.want)
		}
	}
}

func TestNeededReplicaIsDroppedWhenItsTransferStops(t *testing.T) {
	w := receivingWorld(t, 3, "b")
	w.receive(10*time.Second, 1<<20)
	if took := w.receive(time.Minute, 0); (took - maxLag).Abs() > time.Second/2 {
		t.Errorf("the drop comes after %v", took)
	}
}

func TestNeededReplicaStaysInSyncAcrossATransfer(t *testing.T) {
	w := receivingWorld(t, 3, "b")
	w.receive(10*time.Second, 1<<20)
	w.happen("b recovers")
	w.run(missTime / 2) // until the proxies' reports are up to date
	w.view.Missed = nil
	if w.run(time.Second); w.entryOf("b").State != state.ReplicaInSync || w.entryOf("b").Setbacks.Count > 0 {
		t.Errorf("the replica is %+v", w.entryOf("b"))
	}
}
