package move

import (
	"sync"
	"time"

	"ringmain/internal/state"
)

// Phase is the part of a move that is in progress, or its outcome.
type Phase string

// The phases of a move, in their order, and its outcomes.
const (
	Preparing Phase = "preparing"
	Copying   Phase = "copying"
	Switching Phase = "switching"
	// Securing waits for the replicas and disks of the new servers, and Sweeping deletes the keys on the former ones.
	Securing Phase = "securing"
	Sweeping Phase = "sweeping"

	// Instead of the four phases above, the work on strays has one of these.
	Searching Phase = "searching"
	Rehoming  Phase = "rehoming"
	Restoring Phase = "restoring"

	Done      Phase = "done"
	Cancelled Phase = "cancelled"
	Failed    Phase = "failed"
)

// OnlySweep is the Change of a sweep that follows no copy of this process.
const OnlySweep = "delete leftovers"

// Status is the state of a pool's present or latest move.
type Status struct {
	// Change says what the move is for, such as "add d 10.0.0.4:6379".
	Change string    `json:"change"`
	Since  time.Time `json:"since"`
	Phase  Phase     `json:"phase"`
	// Note says what the move waits for, why it has begun again or failed, or why it has forgotten keys.
	Note string `json:"note,omitempty"`
	// Condition is what Note describes, if that is a wait.
	Condition state.Condition `json:"condition,omitzero"`
	// The phase has Examined keys of an estimated Total.
	Examined int64 `json:"examined"`
	Total    int64 `json:"total"`
	// Keys that clients change during the move count in Copied and Bytes each time.
	Copied    int64 `json:"copied"`
	Bytes     int64 `json:"bytes"`
	Forgotten int64 `json:"forgotten"`
	// Incomplete is set if a key has been copied without a part of it.
	Incomplete bool `json:"incomplete,omitempty"`
	// Rate is the limit in keys per second, or 0 if there is none.
	Rate int `json:"rate"`
	// Shifts is as in Estimate while the move is active. Its elements must not be changed.
	Shifts []Shift `json:"shifts,omitempty"`
}

// Active reports whether a move is in progress. s may be nil.
func (s *Status) Active() bool {
	return s != nil && s.Phase != Done && s.Phase != Cancelled && s.Phase != Failed
}

// Switched reports whether it is too late to cancel the move.
func (s *Status) Switched() bool { return s.Phase == Securing || s.Phase == Sweeping }

// Progress returns how much of the move is done, from 0 to 1.
func (s *Status) Progress() float64 {
	const copying = 0.7 // the share of the time
	part := min(1, float64(s.Examined)/float64(max(1, s.Total)))
	switch s.Phase {
	case Copying:
		return part * copying
	case Switching, Securing:
		return copying
	case Sweeping:
		return copying + part*(1-copying)
	case Searching, Rehoming, Restoring:
		return part
	case Done:
		return 1
	}
	return 0
}

// Order is what an operator wants of the move in progress.
type Order struct {
	Cancel bool `json:"cancel,omitempty"`
	// Rate replaces the configured rate until the move ends, unless it is nil.
	Rate *int `json:"rate,omitempty"`
}

// Board connects the moves of a pool with its operators. Any goroutine may call its methods.
type Board struct {
	// Configured returns the rate in the configuration. It is nil if there is no limit.
	Configured func() int

	mu     sync.Mutex
	status *Status
	order  Order
	// paid is the time until which the work so far has used up the rate.
	paid time.Duration
}

// Begin begins a move.
func (b *Board) Begin(change string, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.status, b.order = &Status{Change: change, Since: now, Phase: Preparing}, Order{}
}

// Update changes the status of the move in progress, if there is one.
func (b *Board) Update(edit func(*Status)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.status.Active() {
		return
	}
	before := *b.status
	edit(b.status)
	if s := b.status; s.Condition == before.Condition && s.Note != before.Note {
		s.Condition = state.Condition{} // it belongs to the former note
	}
	if !b.status.Active() {
		b.order, b.status.Shifts = Order{}, nil
	}
}

// ForgetFailure removes the status of a move that has failed. Call it when nobody wants that change any more.
func (b *Board) ForgetFailure() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.status != nil && b.status.Phase == Failed {
		b.status = nil
	}
}

// Status returns a copy of the status, or nil if there has been no move.
func (b *Board) Status() *Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.status == nil {
		return nil
	}
	s := *b.status
	s.Rate = b.rate()
	return &s
}

// Steer passes an order to the move in progress, if there is one.
func (b *Board) Steer(o Order) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.status.Active() {
		return
	}
	if b.order.Cancel = b.order.Cancel || o.Cancel; o.Rate != nil {
		b.order.Rate, b.paid = o.Rate, 0
	}
}

// Cancelled reports whether an operator has cancelled the move in progress.
func (b *Board) Cancelled() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.order.Cancel
}

// HasRate reports whether the rate is limited.
func (b *Board) HasRate() bool { return b.Rate() > 0 }

// Rate returns the limit in keys per second, or 0 if there is none.
func (b *Board) Rate() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.rate()
}

func (b *Board) rate() int {
	switch {
	case b.order.Rate != nil:
		return *b.order.Rate
	case b.Configured != nil:
		return b.Configured()
	}
	return 0
}

// What other work costs, compared with the copy of a key.
const (
	ExamineCost = 0.1
	DeleteCost  = 0.25
	// bytesPerKey is how much of a large value counts as a key.
	bytesPerKey = 1 << 10
)

// MaxBatch is the most keys that one command should examine or delete.
const MaxBatch = 1000

// fastest is about how many keys a move without a limit handles per second.
const fastest = 150_000

// Batch returns how many keys one step should examine on a near server. Under a low rate, steps are so short that clients hardly wait for them.
func (b *Board) Batch() int {
	const least, perSecond = 10, 100
	if rate := b.Rate(); rate > 0 {
		return min(max(rate/perSecond, least), MaxBatch)
	}
	return MaxBatch
}

// Step is Batch for a step whose round trips take a time, and in which each key is so much work. It has enough keys to keep up with the
// rate even if the servers' work takes as long again. The result can exceed MaxBatch.
func (b *Board) Step(roundTrips time.Duration, cost float64) int {
	perSecond := float64(fastest)
	if rate := b.Rate(); rate > 0 && cost > 0 {
		perSecond = min(perSecond, float64(rate)/cost)
	}
	return max(b.Batch(), int(2*roundTrips.Seconds()*perSecond))
}

// Spend counts work in keys, and returns how long to pause. now is on a monotonic clock. An earlier pause that was too long
// shortens later ones by up to credit.
func (b *Board) Spend(keys float64, now, credit time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	rate := b.rate()
	if rate == 0 {
		return 0
	}
	b.paid = max(b.paid, now-credit) + time.Duration(keys/float64(rate)*float64(time.Second))
	return max(0, b.paid-now)
}
