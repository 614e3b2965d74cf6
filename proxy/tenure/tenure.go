// Package tenure says whether a proxy may still execute what the clients of a listener have sent. Sentinel clients leave a proxy that
// is frozen or cut off, so what they have left behind is older than their writes elsewhere. See ../sentinel/DESIGN.md.
//
// Any goroutine may use the types of this package, unless a comment says otherwise.
package tenure

import (
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// Tenure is a time in which the proxy has been neither frozen nor cut off. A client belongs to the one in which it was accepted. Once
// Valid has returned false, it never returns true again.
type Tenure struct {
	office *Office
	until  atomic.Int64 // by the office's clock, or expired or revoked
}

// The values of Tenure.until after the end.
const (
	expired = -1
	revoked = -2
)

// Valid reports whether the tenure lasts. It reads the clock.
func (t *Tenure) Valid() bool {
	for {
		until := t.until.Load()
		switch {
		case until < 0:
			return false
		case int64(t.office.clock()) < until:
			return true
		case t.until.CompareAndSwap(until, expired):
			return false
		}
	}
}

// Extend makes the tenure last until a time of the office's clock. It returns false if the tenure has ended.
func (t *Tenure) Extend(until time.Duration) bool {
	before := t.until.Load()
	return t.Valid() && t.until.CompareAndSwap(before, int64(until))
}

// Perpetuate is Extend for a tenure that nobody will extend again, because its listeners no longer have a name.
func (t *Tenure) Perpetuate() { t.Extend(math.MaxInt64) }

// Revoke ends the tenure because the proxy is cut off.
func (t *Tenure) Revoke() { t.until.Store(revoked) }

// Revoked reports whether Revoke was called.
func (t *Tenure) Revoked() bool { return t.until.Load() == revoked }

// Office returns the Office that has begun the tenure.
func (t *Tenure) Office() *Office { return t.office }

// Covers reports whether the tenure's clients can use a pool.
func (t *Tenure) Covers(pool string) bool {
	pools := t.office.pools.Load()
	return pools != nil && slices.Contains(*pools, pool)
}

// Office has the successive tenures of some listeners.
type Office struct {
	clock  func() time.Duration
	latest atomic.Pointer[Tenure]
	pools  atomic.Pointer[[]string]

	seating atomic.Pointer[Seating]
	former  []*Seating // those that a loop may still hold
}

// NewOffice returns an Office without a tenure. The clock is positive, and should also run while the machine sleeps.
func NewOffice(clock func() time.Duration) *Office {
	o := &Office{clock: clock}
	o.seating.Store(&Seating{office: o})
	return o
}

// SetPools says which pools the clients can use. The Office keeps the slice.
func (o *Office) SetPools(names []string) { o.pools.Store(&names) }

// Begin starts the next tenure, which lasts until a time of the clock.
func (o *Office) Begin(until time.Duration) *Tenure {
	t := o.Lease(until)
	o.latest.Store(t)
	return t
}

// Lease is like Begin, for a tenure that gets no new clients.
func (o *Office) Lease(until time.Duration) *Tenure {
	t := &Tenure{office: o}
	t.until.Store(int64(until))
	return t
}

// Current returns the tenure for a new client, or nil if the proxy takes no clients.
func (o *Office) Current() *Tenure {
	if t := o.latest.Load(); t != nil && t.Valid() {
		return t
	}
	return nil
}
