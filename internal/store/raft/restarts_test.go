package raftstore

import (
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/store"
)

// increment adds 1 to the number in a register. counted is true if the change was acknowledged. After an error, the change
// may have taken effect or not.
func increment(t *testing.T, r store.Register) (counted bool, err error) {
	text, revision, err := r.Load(t.Context())
	if err != nil {
		return false, nil // nothing has changed
	}
	n, _ := strconv.Atoi(text)
	_, counted, err = r.Swap(t.Context(), revision, strconv.Itoa(n+1))
	return counted, err
}

// Clients count with compare-and-swap while members are restarted, and some of them wiped. Each acknowledged change must
// count once, and each one with an unknown outcome at most once.
func TestChangesCountOnceWhileMembersRestart(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	var acknowledged, unknown, stop atomic.Int64
	var clients sync.WaitGroup
	var using [3]sync.RWMutex // locked while a member is closed and started
	for i := range using {
		clients.Go(func() {
			for stop.Load() == 0 {
				using[i].RLock()
				counted, err := increment(t, c.members[i].Register("n"))
				using[i].RUnlock()
				if err != nil {
					unknown.Add(1)
				} else if counted {
					acknowledged.Add(1)
				}
			}
		})
	}
	for round := range 6 {
		i := round % 3
		if round >= 3 {
			i = c.leader()
		}
		using[i].Lock()
		c.stop(i)
		if round%2 == 0 {
			succeed(t, os.RemoveAll(c.sets[i].Data))
		}
		c.start(i)
		using[i].Unlock()
		c.serve()
		before := acknowledged.Load()
		eventually(t, "clients can count", func() bool { return acknowledged.Load() > before })
	}
	stop.Store(1)
	clients.Wait()
	text, _, err := c.members[0].Register("n").Load(t.Context())
	n, _ := strconv.ParseInt(text, 10, 64)
	if a, u := acknowledged.Load(), unknown.Load(); err != nil || n < a || n > a+u {
		t.Errorf("%d changes count (%v), but %d were acknowledged, and the outcome of %d is unknown", n, err, a, u)
	} else {
		t.Logf("%d changes, %d with an unknown outcome", n, u)
	}
}
