package fleet

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/store"
)

// distantRegister counts the calls of a register, each of which takes 4 ms.
type distantRegister struct {
	sharedRegister
	loads, swaps atomic.Int64
}

func (r *distantRegister) Load(ctx context.Context) (string, uint64, error) {
	r.loads.Add(1)
	defer time.Sleep(4 * time.Millisecond)
	return r.sharedRegister.Load(ctx)
}

func (r *distantRegister) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	r.swaps.Add(1)
	time.Sleep(4 * time.Millisecond)
	return r.sharedRegister.Swap(ctx, revision, text)
}

// newStandby returns a proxy that has only a store, in which it finds a thousand standbys.
func newStandby(number int, reports store.Register) *Fleet {
	f := &Fleet{incarnation: fmt.Sprint(number), world: bubbleWorld{}, log: slog.New(slog.DiscardHandler)}
	f.seat.limit = 3
	f.reports, f.plans, f.files.register = reports, &textRegister{}, &textRegister{}
	f.census.register = &textRegister{text: `{"standbys": 1000}`}
	return f
}

func TestThousandStandbysSpareTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reports distantRegister
		var seated atomic.Int64
		var all sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		defer all.Wait()
		defer stop()
		for i := range 1000 {
			all.Go(func() {
				if newStandby(i, &reports).standBy(ctx) {
					seated.Add(1)
				}
			})
		}
		reportFor := func(seconds int) {
			for range seconds {
				time.Sleep(time.Second)
				reports.mu.Lock()
				members := decodeReports(reports.text)
				for name, r := range members {
					members[name] = report{Count: r.Count + 1}
				}
				reports.text = encodeReports(members)
				reports.revision++
				reports.mu.Unlock()
			}
		}
		if reportFor(10); seated.Load() != 3 || reports.swaps.Load() > 50 {
			t.Fatalf("after a common start, %d claims have filled %d seats", reports.swaps.Load(), seated.Load())
		}
		reports.loads.Store(0)
		if reportFor(20); reports.loads.Load() > 20*40 {
			t.Errorf("they poll %d times a second", reports.loads.Load()/20)
		}
		if time.Sleep(40 * time.Second); seated.Load() == 3 {
			t.Error("nobody replaces silent members")
		}
	})
}

// It may not resign, because the silence of most servers counts as excused.
func TestCoordinatorLeavesItsSeatOnlyToABetterMember(t *testing.T) {
	m, s := newMembers("own"), seat{limit: 3}
	m.read(`{"a": {"count": 1}, "b": {"count": 1}, "c": {"count": 1}}`, time.Second)
	s.leads.Store(true)
	for missed, want := range map[int64]bool{0: false, 3: true} {
		if s.missed.Store(missed); s.isSurplus(m, time.Second) != want {
			t.Errorf("a coordinator that misses %d servers leaves: %t", missed, !want)
		}
	}
}
