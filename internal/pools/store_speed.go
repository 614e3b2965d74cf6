package pools

import (
	"context"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/metric"
	"ringmain/internal/store"
)

// This file tells operators how fast the store is. One that the proxies run themselves reports its disks. Of any other, Ringmain only
// knows how long its calls take.

// SlowDisks returns the slow disks of the store's members. isMember is false if this proxy uses no store. Call it only when somebody
// asks, because it makes idle members use their disks. Any goroutine may call it.
func (all *Pools) SlowDisks() (list []api.SlowDisk, isMember bool) {
	if disks, ok := all.store.(store.Disks); ok {
		for _, d := range disks.SlowDisks() {
			list = append(list, api.SlowDisk{Member: d.Member, Folder: d.Folder, Sync: d.Sync})
		}
	}
	return list, all.store != nil
}

// UnwritableDisks returns the store's members that cannot write. Like SlowDisks, it makes them use their disks. Any goroutine may call it.
func (all *Pools) UnwritableDisks() (list []api.UnwritableDisk) {
	if disks, ok := all.store.(store.Disks); ok {
		for _, d := range disks.UnwritableDisks() {
			list = append(list, api.UnwritableDisk(d))
		}
	}
	return list
}

// StoreCalls returns the durations of the calls to a store that other programs run, or nil if there is none. Any goroutine may call it.
func (all *Pools) StoreCalls() *metric.Histogram {
	s, ok := all.store.(*timedStore)
	if !ok {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return new(s.calls)
}

// timedStore measures the calls of a store without optional interfaces, including those that fail.
type timedStore struct {
	store.Store
	mu    sync.Mutex
	calls metric.Histogram
}

// timed wraps the results of a function that opens a store.
func timed(s store.Store, err error) (store.Store, error) {
	if err != nil {
		return nil, err
	}
	return &timedStore{Store: s}, nil
}

// Register implements store.Store.
func (s *timedStore) Register(name string) store.Register {
	return timedRegister{s.Store.Register(name), s}
}

func (s *timedStore) count(began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls.Observe(time.Since(began))
}

type timedRegister struct {
	register store.Register
	store    *timedStore
}

// Load implements store.Register.
func (r timedRegister) Load(ctx context.Context) (text string, revision uint64, err error) {
	defer r.store.count(time.Now())
	return r.register.Load(ctx)
}

// Swap implements store.Register.
func (r timedRegister) Swap(ctx context.Context, revision uint64, text string) (next uint64, swapped bool, err error) {
	defer r.store.count(time.Now())
	return r.register.Swap(ctx, revision, text)
}
