package state

import "cmp"

// All copies of a node's data in one term are prefixes of one replication stream. An append-only file does not say how long its prefix
// is. So proxies raise a *write counter* in the data behind their writes, before the replicas' echo.

// CounterKey is the key of the write counter, in database 0 of a node with replicas.
const CounterKey = "__ringmain:writes"

// CounterBase is the value with which the controller begins a write counter. A lower one was deleted, and has begun again at 1, so it
// proves nothing.
const CounterBase = 1 << 50

// Counting says how a node uses its write counter.
type Counting string

// A node goes through these in their order.
const (
	NotCounted Counting = ""
	// CountRaised tells proxies to raise the counter. Some may not know that yet.
	CountRaised Counting = "raised"
	// CountOrders is set once no proxy acknowledges a write without raising it.
	CountOrders Counting = "orders"
)

// Counts reports whether proxies must raise the write counter. r may be nil.
func (r *Replication) Counts() bool { return r != nil && r.Counting != NotCounted }

// Progress says how far a copy of a node's data has got. The zero value is for data without a record.
type Progress struct {
	// Term, Primary and Serial are from the record in its marker, and Epoch is the marker's.
	Term    uint64 `json:"term"`
	Primary string `json:"primary"`
	Epoch   uint64 `json:"epoch"`
	Serial  uint64 `json:"serial"`
	// Writes is the write counter, or 0 if that proves nothing.
	Writes int64 `json:"writes,omitempty"`
}

// ProgressOf returns the progress of data with a marker, which may be nil, and a write counter.
func ProgressOf(m *Marker, counter int64) Progress {
	if m == nil || m.Replication == nil {
		return Progress{}
	}
	r := m.Replication
	p := Progress{Term: r.Term, Primary: r.Primary, Epoch: m.Epoch, Serial: r.Serial}
	if r.Counting == CountOrders && counter >= CounterBase {
		p.Writes = counter
	}
	return p
}

// Compare returns a negative number if p is behind other, 0 if both have the same acknowledged writes, and a positive number if it is
// ahead. The term counts first, because a deposed primary also counts writes that nobody has acknowledged. known is false if there is no
// proof of any order.
func (p Progress) Compare(other Progress) (order int, known bool) {
	switch {
	case p.Term == 0 || other.Term == 0:
		return 0, false
	case p.Term != other.Term:
		return cmp.Compare(p.Term, other.Term), true
	case p.Primary != other.Primary: // a restore has made the pool use this term twice
		return 0, false
	}
	if order := cmp.Or(cmp.Compare(p.Epoch, other.Epoch), cmp.Compare(p.Serial, other.Serial)); order != 0 {
		return order, true
	}
	if p.Writes == 0 || other.Writes == 0 {
		return 0, false
	}
	return cmp.Compare(p.Writes, other.Writes), true
}

// IsWithin reports whether data with the progress p is known to have no acknowledged write that data with the other one lacks.
func (p Progress) IsWithin(other Progress) bool {
	order, known := p.Compare(other)
	return known && order <= 0
}
