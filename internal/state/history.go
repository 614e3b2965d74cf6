package state

import (
	"encoding/json"
	"slices"
)

// A later term need not have later data: its primary may have started empty, or with an older file. So each record says from which
// data its term descends. The record is in the marker, so a file brings its own history along.

// History says which acknowledged writes of earlier terms a node's data has. It must not change once it is in a record.
type History struct {
	// Since is the first term that it tells about. Earlier ones were before 0.6.0, or before the node had replicas. If it is 0, the node
	// has begun without any such data.
	Since uint64 `json:"since,omitempty"`
	// Line names the latest term that has begun without an heir, or is "" if that was before the history. A pool that has lost all
	// records uses the numbers of terms again, but never a line.
	Line string `json:"line,omitempty"`
	// Ends has the terms from which the data descends, with the latest last.
	Ends []TermEnd `json:"ends,omitempty"`
	// Drops has an element for each server that has had all writes, and is not in sync again yet.
	Drops []Drop `json:"drops,omitempty"`
	// GivenUp has the addresses of the servers whose data an operator has given up, until a copy of the primary's is on their disk.
	GivenUp []string `json:"given_up,omitempty"`
	// Forced is the term that has begun with this decision, or 0 if GivenUp is empty. Only data from earlier terms is given up.
	Forced uint64 `json:"forced,omitempty"`
}

// TermEnd says how much of a term the primary of the next one has had.
type TermEnd struct {
	Progress
	// Stream is a replication ID, of which it has had Offset bytes, or "". That orders equal markers without a write counter.
	Stream string `json:"stream,omitempty"`
	Offset int64  `json:"offset,omitempty"`
	// Heir is its run id if it has taken over as a replica in sync, and otherwise "".
	Heir string `json:"heir,omitempty"`
	// From is 0, or an earlier term. All from that one up to this have ended with an heir, and are no longer listed.
	From uint64 `json:"from,omitempty"`
	// Line is History.Line in all these terms.
	Line string `json:"line,omitempty"`
}

// Drop says until when the server at an address has had all acknowledged writes: up to the record with the Serial in the Term, or to the
// end of the Term if Serial is 0.
type Drop struct {
	Address string `json:"address"`
	Term    uint64 `json:"term"`
	Serial  uint64 `json:"serial,omitempty"`
}

// IsAfter reports whether data with a record is from before the drop, and so may lack writes that the server has. r may be nil.
func (d Drop) IsAfter(r *Replication) bool {
	return r == nil || r.Term < d.Term || r.Term == d.Term && (d.Serial == 0 || r.Serial < d.Serial)
}

// MaxTermEnds limits History.Ends, apart from the terms in which absent servers were dropped.
const MaxTermEnds = 12

// Past returns the history of a record. One without any tells nothing about earlier terms.
func (r *Replication) Past() History {
	if r.History == nil {
		return History{Since: r.Term}
	}
	return *r.History
}

// String returns the history as it is stored, so that a printed record shows no address of memory. h may be nil.
func (h *History) String() string {
	text, _ := json.Marshal(h) // cannot fail: it has only strings and numbers
	return string(text)
}

// Drop returns the element of Drops for the server at an address.
func (h History) Drop(address string) (d Drop, found bool) {
	k := slices.IndexFunc(h.Drops, func(d Drop) bool { return d.Address == address })
	if k < 0 {
		return Drop{}, false
	}
	return h.Drops[k], true
}

// GivesUp reports whether an operator has given up the data of a term on the server at an address. A file from just after the decision
// still lists that server, which may have had the only copy of later writes since.
func (h History) GivesUp(address string, term uint64) bool {
	return slices.Contains(h.GivenUp, address) && term < h.Forced
}

// End returns the element of Ends for the term of some data.
func (h History) End(p Progress) (end TermEnd, found bool) {
	k := slices.IndexFunc(h.Ends, func(end TermEnd) bool { return end.Term == p.Term && end.Primary == p.Primary })
	if k < 0 {
		return TermEnd{}, false
	}
	return h.Ends[k], true
}

// HasPassedOn reports whether a term of a line is no longer listed, but is known to have ended with an heir.
func (h History) HasPassedOn(line string, term uint64) bool {
	return slices.ContainsFunc(h.Ends, func(end TermEnd) bool {
		return end.Line == line && end.From != 0 && end.From <= term && term < end.Term
	})
}

// WithEnd returns the history with a further term. To stay within MaxTermEnds, it joins terms that have had an heir, so any number of
// failovers fits. Otherwise, it forgets the oldest term, whose data then has no proof.
func (h History) WithEnd(end TermEnd) History {
	h.Ends = append(slices.Clone(h.Ends), end)
	isSpare := func(end TermEnd) bool {
		return !slices.ContainsFunc(h.Drops, func(d Drop) bool { return d.Term == end.Term })
	}
	for len(h.Ends) > MaxTermEnds {
		earlier := h.Ends[:len(h.Ends)-1]
		k := slices.IndexFunc(earlier, func(end TermEnd) bool { return isSpare(end) && end.Heir != "" })
		if k >= 0 {
			h.Ends[k+1].From = h.Ends[k].firstTerm()
		} else if k = slices.IndexFunc(earlier, isSpare); k < 0 {
			break
		}
		h.Ends = slices.Delete(h.Ends, k, k+1)
	}
	return h
}

// firstTerm returns the earliest term that the element stands for.
func (e TermEnd) firstTerm() uint64 {
	if e.From != 0 {
		return e.From
	}
	return e.Term
}

// isBounded reports whether a history from outside has no more elements than Ringmain writes. h may be nil.
func (h *History) isBounded() bool {
	return h == nil || max(len(h.Drops), len(h.GivenUp)) <= MaxRecordedReplicas && len(h.Ends) <= MaxTermEnds+MaxRecordedReplicas
}
