package presence

import (
	"context"
	"time"

	"ringmain/internal/pace"
)

// This file keeps a member's entry in the store, and reads those of the others.

const (
	// readInterval is how often a member reads the register.
	readInterval = 500 * time.Millisecond
	// evictTimeout limits Pool.Evict, which delays this member's next entry.
	evictTimeout = 500 * time.Millisecond
)

// exchangeEntries calls exchange until ctx ends.
func (w *Watch) exchangeEntries(ctx context.Context) {
	host, isFinal := "", false
	tick := pace.Every(w.set.World, readInterval)
	for ctx.Err() == nil {
		if !isFinal { // at a start, the names of some servers may be unknown
			serves := w.set.Pool.Reach().Serves
			if found := w.set.Pool.Host(ctx); found != "" {
				host, isFinal = found, serves
			}
		}
		if again := w.exchange(ctx, host); !again {
			tick.Wait(ctx, w.wake)
		}
	}
}

// exchange reads the register, and writes it if this member has news. again is true if another member was faster.
func (w *Watch) exchange(ctx context.Context, host string) (again bool) {
	if !w.hasListeners() { // without its names, it would find no rosters, and then name itself
		return false
	}
	w.machine.refresh(w.set.Addresses, w.set.World.Clock())
	r, asked := w.judge.roll, w.set.World.Clock()
	text, revision, err := w.set.Register.Load(ctx)
	if err != nil {
		w.storeFailed()
		return false
	}
	var isGone bool
	var silent []*member
	w.update(func(now time.Duration) {
		isGone = w.observe(text, host, asked, now)
		silent = r.silent()
	})
	if w.readLivenessEntries(ctx, silent) != nil {
		w.storeFailed()
		return false
	}
	if reign := w.set.Reign(); reign != r.reign { // the last leader may have taken a renewal that nobody has read
		r.reign = reign
		w.storeFailed()
	}

	w.mu.Lock()
	made := w.set.World.Clock()
	own := w.nextEntry()
	silent = r.silent()
	isNews := isGone || len(silent) > 0 || r.isNews(own)
	if !isNews && !r.isDue(own, made) {
		w.mu.Unlock()
		return false
	}
	if own.promise = r.pledges.next(made); !own.Agree {
		own.Wait = 0
	}
	text = r.text(own, silent)
	w.mu.Unlock()

	w.evict(ctx, silent)
	register := w.set.Refresh
	if isNews {
		register = w.set.Register
	}
	_, swapped, err := register.Swap(ctx, revision, text)
	if err != nil {
		w.storeFailed()
	}
	if err != nil || !swapped {
		return err == nil
	}
	w.update(func(now time.Duration) { w.noteWritten(own, asked, made, now) })
	return len(silent) > 0
}

// hasListeners reports whether SetListeners has been called, which can be after Run has begun.
func (w *Watch) hasListeners() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.listeners.Masters) > 0
}

// observe takes the text of the register, and reports whether the others have given this member up. mu must be locked.
func (w *Watch) observe(text, host string, asked, now time.Duration) (isGone bool) {
	r := w.judge.roll
	r.self = entry{Listeners: w.listeners.on(host), Host: host, Machine: w.machine.addresses, GroupsLocal: true}
	stored := r.observe(text, asked, now)
	w.judge.unheard, w.blind = 0, false
	w.unsure = w.unsure && asked < w.ended
	switch {
	case r.written.Count == 0:
		w.agreement.stint = r.inheritedStint(stored)
	case stored.Gone || !r.self.isSameProxy(r.written):
		w.agreement.stint = ""
	}
	if stored.Gone && w.tenure != nil && r.hasWrittenSince(w.began) {
		w.revokeTenure("the other members have missed it in the store", now)
	}
	w.away = w.away || stored.Gone && w.tenure == nil
	return stored.Gone
}

// nextEntry returns what this member has to say, without a promise. mu must be locked.
func (w *Watch) nextEntry() entry {
	r := w.judge.roll
	e := r.self
	e.Count, e.Serves, e.Away, e.Leaving = r.pledges.count+1, w.serves, w.standing.Away, w.leaving
	if e.Agree {
		e.LivenessNumber = r.freeLivenessNumber()
	}
	w.sign(&e)
	return e
}

// noteWritten is called with mu locked when the store has taken an entry, which was made after a read that was asked for earlier.
func (w *Watch) noteWritten(own entry, asked, made, now time.Duration) {
	r := w.judge.roll
	if own.LivenessNumber != r.written.LivenessNumber {
		signal(w.late)
	}
	r.written = own
	r.writtenAt = asked
	r.pledges.noteTaken(own.promise, false, made, now)
	if own.Patient && !w.agreement.announced {
		w.set.Log.Info("the members agree, so Sentinel clients stay through a stall", "limit", awayLimit)
	}
	w.agreement.noteSigned(own, now)
	if own.Leaving && !w.hasLeft {
		w.hasLeft = true
		close(w.left)
	}
}

// storeFailed excuses the silence of the other members so far, because their requests may fail, too, or be lost.
func (w *Watch) storeFailed() {
	w.update(func(now time.Duration) {
		w.judge.roll.steady = now
		for _, m := range w.judge.roll.others {
			m.renew(agreedGoneAfter, now)
		}
	})
}

// evict closes the server connections of silent members, unless they have said that they leave. One that was frozen just before a write
// would otherwise complete it.
func (w *Watch) evict(ctx context.Context, silent []*member) {
	if len(silent) == 0 {
		return
	}
	ctx, cancel := w.set.World.WithTimeout(ctx, evictTimeout)
	defer cancel()
	for _, m := range silent {
		if m.Leaving {
			continue
		}
		if err := w.set.Pool.Evict(ctx, m.id); err != nil {
			w.set.Log.Warn("cannot close the connections of a silent member, so it may still complete a write", "incarnation", m.id, "cause", err)
		}
	}
}
