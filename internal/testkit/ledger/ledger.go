package ledger

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Ledger has the possible states of all keys, and counts the results. Its methods may be called concurrently.
type Ledger struct {
	// Reads counts the replies that show the state of a key. Hits counts the replies with a value. Forgotten counts the
	// replies that say that a key is missing, although a value was written. Wrong counts the replies that do not match
	// any possible state of the key.
	Reads, Hits, Forgotten, Wrong atomic.Int64
	// Answered counts the commands that were executed, Uncertain those that were perhaps executed, and Refused those that
	// were not executed. Answered and Uncertain count a command once for each key that it writes.
	Answered, Uncertain, Refused atomic.Int64

	began time.Time
	// unknown counts how often the ledger could not check a key, because the key had too many
	// possible values.
	unknown atomic.Int64

	mu sync.Mutex
	// wrongReplies has descriptions of the first wrong replies, with the events before each of
	// them.
	wrongReplies     []string
	unexpectedErrors []string // the first unexpected errors
}

func newLedger() *Ledger { return &Ledger{began: time.Now()} }

// The ledger records at most maxRecorded wrong replies, and at most maxRecorded unexpected errors.
const maxRecorded = 5

// recordWrong records a reply that does not match any possible state of the key.
func (l *Ledger) recordWrong(text string) {
	l.Wrong.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.wrongReplies) < maxRecorded {
		l.wrongReplies = append(l.wrongReplies, text)
	}
}

// recordUnexpected records an unexpected error.
func (l *Ledger) recordUnexpected(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.unexpectedErrors) < maxRecorded {
		l.unexpectedErrors = append(l.unexpectedErrors, text)
	}
}

// Faults returns descriptions of everything that the proxy did wrong.
func (l *Ledger) Faults() (all []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all = append(append(all, l.wrongReplies...), l.unexpectedErrors...)
	if n := l.Wrong.Load(); n > 0 {
		all = append(all, fmt.Sprintf("%d wrong replies", n))
	}
	if n := l.unknown.Load(); n > 0 {
		all = append(all, fmt.Sprintf("%d times a key had more than %d possible values, and could not be checked", n, maxHeld))
	}
	return all
}

// String returns the totals.
func (l *Ledger) String() string {
	return fmt.Sprintf("%d reads, of which %d found a value and %d missed one that was written; %d commands answered, %d uncertain, %d refused; %d wrong replies",
		l.Reads.Load(), l.Hits.Load(), l.Forgotten.Load(), l.Answered.Load(), l.Uncertain.Load(), l.Refused.Load(), l.Wrong.Load())
}

// read counts a reply that shows the state of a key.
func (l *Ledger) read(effect effect, got any) {
	if !effect.reads {
		return
	}
	l.Reads.Add(1)
	switch got {
	case nil, int64(0), int64(-2):
	default:
		l.Hits.Add(1)
	}
}
