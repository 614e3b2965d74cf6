package raftstore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
)

const (
	// memoBit is set in the revision of each memo, and in no revision of the machine.
	memoBit = 1 << 63
	// renewalRemark begins what a new leader appends to a lease.
	renewalRemark = " (assumed in term "
)

// errBeingWritten means that a Swap of the same register is on its way to the disks, and must end first.
var errBeingWritten = errors.New("the register is being written")

// memo is a text that is only in memory. It hides the machine's text of the same name, until that changes. It is immutable.
type memo struct {
	Name, Text []byte
	Revision   uint64
	origin
}

// origin says when a memo was made.
type origin struct {
	// Hides is the revision of the machine's text.
	Hides uint64
	// Term is that of the leader, and Serial grows with each of its memos.
	Term, Serial uint64
}

func (o origin) isAfter(other origin) bool {
	return o.Term > other.Term || o.Term == other.Term && o.Serial > other.Serial
}

// memory has the latest memo that this member has seen of each register. On the leader, those of its own term are in force. The others are
// kept for the next leader. Any goroutine may use it.
type memory struct {
	machine *machine

	mu      sync.Mutex
	memos   map[string]memo
	size    int            // of all texts in bytes
	writing map[string]int // the number of Swaps that are on their way to the disks, by name

	// These fields are for the latest term in which this member has led.
	term    uint64
	serial  uint64
	first   uint64          // random, so that no two leaders use the same revisions
	assumed map[string]bool // the leases that count as renewed in this term
}

func newMemory(m *machine) *memory {
	return &memory{machine: m, memos: map[string]memo{}, writing: map[string]int{}}
}

// remember keeps a memo, unless there is a later one or no room.
func (m *memory) remember(seen memo) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if seen.isAfter(m.memos[string(seen.Name)].origin) && m.hasRoom(seen.Name, seen.Text) {
		m.put(seen)
	}
}

// all returns the memos for a new leader.
func (m *memory) all() []memo {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.memos))
}

// begin puts the remembered memos in force for a term in which this member leads. The machine must have all changes of earlier terms.
func (m *memory) begin(term uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if term <= m.term {
		return
	}
	m.term, m.serial, m.first, m.assumed = term, 0, rand.Uint64(), map[string]bool{}
	earlier := m.memos
	m.memos, m.size = map[string]memo{}, 0
	for name, seen := range earlier {
		if _, revision := m.machine.load(name); revision == seen.Hides && revision != 0 {
			m.change(seen, seen.Text)
		}
	}
}

// fits reports whether the Swap q need not go to the disks. These always know whether a text is empty, so that no leader takes a lease for free, or a
// free one for taken.
func (m *memory) fits(q *request) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	stored, _ := m.machine.load(string(q.Name))
	return len(q.Text) > 0 && len(stored) > 0 && m.hasRoom(q.Name, q.Text)
}

// execute executes a Load, or a Swap that fits. A majority must have confirmed that this member leads in the term.
func (m *memory) execute(term uint64, q *request) (*outcome, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if term != m.term {
		return nil, errTryAgain
	}
	now := m.current(q)
	switch {
	case !q.Swap && now.Term == 0:
		return &outcome{Text: now.Text, Revision: now.Revision}, nil
	case !q.Swap:
		return &outcome{Text: now.Text, Revision: now.Revision, Memo: &now.origin}, nil
	case now.Revision != q.Revision:
		return &outcome{}, nil
	case m.writing[string(q.Name)] > 0:
		return nil, errBeingWritten
	}
	next := m.change(now, q.Text)
	return &outcome{Revision: next.Revision, Swapped: true, Memo: &next.origin}, nil
}

// beginWrite returns the revision that the machine must expect for the Swap q. Unless there is an error, the caller must call endWrite when the
// library has answered.
func (m *memory) beginWrite(term uint64, q *request) (revision uint64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if term != m.term {
		return 0, errTryAgain
	}
	m.writing[string(q.Name)]++
	if now := m.current(q); now.Revision == q.Revision {
		return now.Hides, nil
	}
	return memoBit, nil // the Swap fails, but only the log can show that this member still leads
}

func (m *memory) endWrite(q *request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.writing[string(q.Name)]--; m.writing[string(q.Name)] == 0 {
		delete(m.writing, string(q.Name))
	}
}

// current returns the text in force. If it is the machine's, its Term is 0. mu must be locked.
func (m *memory) current(q *request) memo {
	name := string(q.Name)
	text, revision := m.machine.load(name)
	now := m.memos[name]
	if now.Term != m.term || now.Hides != revision {
		now = memo{Name: q.Name, Text: text, Revision: revision, origin: origin{Hides: revision}}
	}
	if q.Lease && revision != 0 && !m.assumed[name] {
		m.assumed[name] = true
		if len(now.Text) > 0 {
			holder, _, _ := bytes.Cut(now.Text, []byte(renewalRemark))
			now = m.change(now, fmt.Appendf(nil, "%s%s%d)", holder, renewalRemark, m.term))
		}
	}
	return now
}

// change replaces a text with a memo of this term. mu must be locked.
func (m *memory) change(old memo, text []byte) memo {
	m.serial++
	next := memo{Name: old.Name, Text: text, Revision: memoBit | (m.first + m.serial), origin: origin{old.Hides, m.term, m.serial}}
	m.put(next)
	return next
}

func (m *memory) put(next memo) {
	m.size += len(next.Text) - len(m.memos[string(next.Name)].Text)
	m.memos[string(next.Name)] = next
}

func (m *memory) hasRoom(name, text []byte) bool {
	return m.size+len(text)-len(m.memos[string(name)].Text) <= maxState
}
