package replset

import (
	"testing"
	"time"
)

// worldWithCopy returns a world in which b is attached, and does not get the stream yet. The primary lists it.
func worldWithCopy(t *testing.T) *world {
	w := servingWorld(t)
	w.happen("b restarts empty; b loses its link")
	w.server("a").Receivers = 1
	w.expect("the attachment", "b: joining")
	w.forget()
	return w
}

func TestNoLimitEndsAFullCopyThatGoesOn(t *testing.T) {
	w := worldWithCopy(t)
	a, b := w.server("a"), w.server("b")
	for range 3 * copiesPerAttempt { // it waits for the primary's fork, beside backups
		a.FullCopies, a.Tools = a.FullCopies+1, 1
		w.run(linkTime / 2)
	}
	a.Tools, b.Syncing, b.Copied = 0, true, 1
	for range 3 * copiesPerAttempt { // others ask for copies
		w.run(time.Second)
		a.FullCopies++
		b.Copied++
	}
	w.run(time.Second)
	w.happen("b hangs")
	w.run(2 * linkTime)
	b.Syncing, a.Receivers = false, 0
	w.happen("b recovers")
	w.expect("the end of the copy", "b was: joining, awaited, in_sync")
}

func TestFullCopyThatBeginsAgainAndAgainIsEnded(t *testing.T) {
	w := worldWithCopy(t)
	a, b := w.server("a"), w.server("b")
	b.Syncing = true
	for range 2*copiesPerAttempt + 1 {
		b.Copied = 100
		w.run(time.Second)
		a.FullCopies, b.Copied = a.FullCopies+1, 0
		w.run(200 * time.Millisecond)
	}
	if last := w.entryOf("b").Setbacks.Last; last.Code != "copy_fails" {
		t.Errorf("the latest drop is for %+v", last)
	}
}
