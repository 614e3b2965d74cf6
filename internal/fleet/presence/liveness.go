package presence

import (
	"context"
	"encoding/json"
	"time"

	"ringmain/internal/pace"
)

// This file keeps a member with `agree` from being given up while it is only slow. Each of its writes says how long the others must wait
// for the next. If its entry is late, as when it keeps losing the race for the register, it writes to a register of its own.

const (
	// The others wait for at least agreedGoneAfter, and at most for maxWait.
	agreedGoneAfter = 5 * time.Second
	maxWait         = 10 * time.Second
	// lateAfter is the age of a member's last write at which it sends a liveness entry.
	lateAfter = beatInterval + readInterval
)

// promise is a part of each entry and liveness entry.
type promise struct {
	// Count grows with each of them.
	Count uint64 `json:"count"`
	// Wait is how long the others must wait for the next, in milliseconds. It is 0 without `agree`.
	Wait int64 `json:"wait,omitempty"`
}

func (p promise) wait() time.Duration {
	return time.Duration(min(max(p.Wait, agreedGoneAfter.Milliseconds()), maxWait.Milliseconds())) * time.Millisecond
}

// livenessEntry is the text of a member's own register.
type livenessEntry struct {
	Incarnation string `json:"incarnation"`
	promise
}

// pledges has what this member has told the others. The times are those of its clock.
type pledges struct {
	count    uint64        // of the latest promise
	asked    time.Duration // the end of the latest promise, which the store may not have
	slowness time.Duration // how long recent writes and stalls have taken

	// made is the time of the latest promise that the store has taken. Nobody gives this member up before deadline.
	made, deadline time.Duration
}

// next returns the promise for a write that begins now. It never ends before an earlier one.
func (p *pledges) next(now time.Duration) promise {
	wait := min(max(agreedGoneAfter+2*p.slowness, p.asked-now), maxWait)
	p.count++
	p.asked = now + wait
	return promise{Count: p.count, Wait: wait.Milliseconds()}
}

// noteTaken is called when the store has taken a promise. A liveness entry that comes after the deadline cannot renew it: only the shared register
// shows whether this member has been given up meanwhile.
func (p *pledges) noteTaken(taken promise, isLivenessEntry bool, made, now time.Duration) {
	p.slowness = max(p.slowness*3/4, now-made)
	p.made = max(p.made, made)
	if !isLivenessEntry || now < p.deadline {
		p.deadline = max(p.deadline, made+taken.wait())
	}
}

// renew lets the member be silent for at least this much longer.
func (m *member) renew(wait, now time.Duration) {
	m.credit = max(m.credit, wait)
	m.counted = now
}

// spend counts the member's silence until a read that was asked for at this time. One read counts for a beat at most, so the
// others wait for longer while they or the store are slow.
func (m *member) spend(asked time.Duration) {
	m.credit -= min(max(asked-m.counted, 0), beatInterval)
	m.counted = max(m.counted, asked)
}

// freeLivenessNumber returns the number of a register for liveness entries that no other member uses, preferably the present one.
func (r *roll) freeLivenessNumber() int {
	used := map[int]bool{0: true}
	for _, m := range r.others {
		used[m.LivenessNumber] = true
	}
	n := r.written.LivenessNumber
	if used[n] {
		for n = 1; used[n]; {
			n++
		}
	}
	return n
}

// isLate reports whether this member should send a liveness entry. One that is away does not, so that it is given up if it cannot say so. mu must
// be locked.
func (w *Watch) isLate(now time.Duration) bool {
	r := w.judge.roll
	return r.written.LivenessNumber > 0 && !w.standing.Away && now-r.pledges.made > lateAfter
}

// ownRegister is what a member knows of its own register. Only one goroutine uses it.
type ownRegister struct {
	number   int // 0 unless the revision is known
	revision uint64
}

// sendLivenessEntries calls sendLivenessEntry on demand, until ctx ends.
func (w *Watch) sendLivenessEntries(ctx context.Context) {
	var own ownRegister
	for w.set.World.Wait(ctx, pace.Never, w.late) {
		next := w.set.World.Clock() + readInterval
		w.sendLivenessEntry(ctx, &own)
		w.set.World.Wait(ctx, next, nil)
	}
}

// sendLivenessEntry writes to this member's own register if its entry is late. It reads the revision beforehand, so that this takes one request.
func (w *Watch) sendLivenessEntry(ctx context.Context, own *ownRegister) {
	r := w.judge.roll
	w.mu.Lock()
	number := r.written.LivenessNumber
	w.mu.Unlock()
	if number == 0 {
		return
	}
	register := w.set.LivenessRegister(number)
	if own.number != number {
		_, revision, err := register.Load(ctx)
		if err != nil {
			return
		}
		*own = ownRegister{number, revision}
	}
	w.mu.Lock()
	made := w.set.World.Clock()
	if !w.isLate(made) {
		w.mu.Unlock()
		return
	}
	p := livenessEntry{w.set.Incarnation, r.pledges.next(made)}
	w.mu.Unlock()
	text, _ := json.Marshal(p) // cannot fail
	revision, swapped, err := register.Swap(ctx, own.revision, string(text))
	if err != nil || !swapped {
		own.number = 0
		return
	}
	own.revision = revision
	w.mu.Lock()
	defer w.mu.Unlock()
	r.pledges.noteTaken(p.promise, true, made, w.set.World.Clock())
}

// readLivenessEntries reads the own register of each member that would be given up.
func (w *Watch) readLivenessEntries(ctx context.Context, silent []*member) error {
	for _, m := range silent {
		if !m.Agree || m.LivenessNumber == 0 {
			continue
		}
		text, _, err := w.set.LivenessRegister(m.LivenessNumber).Load(ctx)
		if err != nil {
			return err
		}
		var p livenessEntry
		if json.Unmarshal([]byte(text), &p) == nil && p.Incarnation == m.id && p.Count > max(m.Count, m.livenessCount) {
			w.mu.Lock()
			m.livenessCount = p.Count
			m.renew(p.wait(), w.set.World.Clock())
			w.mu.Unlock()
		}
	}
	return nil
}
