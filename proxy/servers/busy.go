package servers

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/router"
)

// Busy names the writes that wait ahead of the switch of a move, while all other commands go on. This only shortens the switch, so a
// write that slips through does no harm. Loops share a Busy, and must not modify it.
type Busy struct {
	Keys map[string]struct{}
	// Commands reports whether the command with this name waits whatever its keys.
	Commands func(name string) bool
}

// busyHold is a call of HoldBusy that is in force.
type busyHold struct {
	*Busy
	pool  router.Scope
	timer ioloop.Timer
}

// HoldBusy makes writes to a pool wait until its next call for that pool, but for at most limit. busy is nil for none. Blocking commands
// among them leave their servers, and wait in the proxy.
func (s *Set) HoldBusy(pool router.Scope, busy *Busy, limit time.Duration) {
	if i := slices.IndexFunc(s.busy, func(h busyHold) bool { return h.pool == pool }); i >= 0 {
		s.busy[i].timer.Stop()
		s.busy = slices.Delete(s.busy, i, i+1)
		s.intercepting.Add(-1)
	}
	if busy != nil {
		s.intercepting.Add(1)
		s.busy = append(s.busy, busyHold{busy, pool, s.loop.After(limit, func() { s.HoldBusy(pool, nil, 0) })})
		for _, server := range s.listed(pool) {
			s.servers[server].Interrupt(func(to backend.Receiver) bool {
				b, ok := to.(Blocked)
				return !ok || !b.IsBusy()
			})
		}
	}
	s.wakeBusy()
}

func (s *Set) wakeBusy() {
	waiters := s.busyWaiters
	s.busyWaiters = nil
	for _, w := range waiters {
		w.Writable()
	}
}

// AnyBusy reports whether HoldBusy is in force for any pool.
func (s *Set) AnyBusy() bool { return len(s.busy) > 0 }

// IsBusy reports whether the writing command with this name must wait because of a key, whose place is on a server.
func (s *Set) IsBusy(command string, key []byte, server int32) bool {
	return slices.ContainsFunc(s.busy, func(h busyHold) bool {
		if !s.inPool(h.pool, server) {
			return false
		}
		_, named := h.Keys[string(key)]
		return named || h.Commands(command)
	})
}

// AwaitBusy calls w.Writable once, after the next call of HoldBusy or EndGrace.
func (s *Set) AwaitBusy(w backend.Waiter) { s.busyWaiters = append(s.busyWaiters, w) }
