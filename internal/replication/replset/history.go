package replset

import (
	"slices"

	"ringmain/internal/state"
)

// This file keeps the history in a node's record, and has the one rule that follows from it: a server is only overwritten with proof that
// the primary has its acknowledged writes.

// proof is what a record says about the acknowledged writes on a server.
type proof int

const (
	// untold is for data from before the history, for which only Replica.Diverged and Replica.Fork speak.
	untold proof = iota
	// proven means that the primary of the record has them all.
	proven
	// unproven means that the server may have the only copy of some.
	unproven
)

// mayHaveOnlyCopy reports whether the server may have acknowledged writes that the running primary of a record lacks, and that no operator
// has given up. entry is the server's in that record.
func (s *Status) mayHaveOnlyCopy(r *state.Replication, entry state.Replica) bool {
	if r.Past().GivesUp(s.Address, s.progress().Term) {
		return false
	}
	if found := s.proofIn(r); found != untold {
		return found == unproven
	}
	return entry.Diverged && (entry.New || !s.progress().IsWithin(entry.Fork))
}

// proofIn returns whether the primary of a record has the server's acknowledged writes. If both are in one term, that primary must
// still run.
func (s *Status) proofIn(r *state.Replication) proof {
	own, past := s.progress(), r.Past()
	end, isAncestor := past.End(own)
	switch {
	case s.Marker == nil, own.Term < past.Since && s.mayPrecede(r):
		return untold
	case own.Term == r.Term && own.Primary == r.Primary:
		return proven
	case isAncestor && (s.endsBy(end) || s.hasAwaited(end.Heir)):
		return proven
	case past.HasPassedOn(s.line(), own.Term) && !r.Replica(s.Address).Diverged:
		return proven
	}
	return unproven
}

// line returns History.Line of the server's marker, or "".
func (s *Status) line() string {
	if s.record() == nil {
		return ""
	}
	return s.record().Past().Line
}

// mayPrecede reports whether the server's term, whose number is from before the history of a record, may be from before that time, too.
// One with a line is not, unless the record continues it without its history: a node that loses all replicas drops that.
func (s *Status) mayPrecede(r *state.Replication) bool {
	primary := s.progress().Primary
	return s.line() == "" || r.HasAllWritesOf(primary) || primary == r.Replica(s.Address).Fork.Primary
}

// isRivalOf reports whether the server's marker would pass for a later record than one from which it does not descend. Its data is then
// from before a start that has used the numbers of terms again.
func (s *Status) isRivalOf(r *state.Replication) bool {
	own := s.record()
	if own == nil || own.Term < r.Term || own.HasAllWritesOf(r.Primary) {
		return false
	}
	_, descends := own.Past().End(state.Progress{Term: r.Term, Primary: r.Primary})
	return !descends
}

// endsBy reports whether the server has no more of a term than the next primary has had.
func (s *Status) endsBy(end state.TermEnd) bool {
	own, position := s.progress(), s.position(end.Stream)
	hasSameMarker := own.Epoch == end.Epoch && own.Serial == end.Serial
	return own.IsWithin(end.Progress) || hasSameMarker && position >= 0 && position <= end.Offset
}

// hasAwaited reports whether the server's own marker says that no write is acknowledged without the process with a run id. Whatever the
// server has beyond this heir is then unacknowledged. The record that has led to the promotion proves less: a store can be outdated.
func (s *Status) hasAwaited(heir string) bool {
	return slices.ContainsFunc(s.record().Awaited(), func(entry state.Replica) bool {
		return heir != "" && entry.RunID == heir && entry.Audit.Gap == state.NoGap
	})
}

// historyAfter returns the history for a term that begins with the data of a winner. before is the node's record so far, or nil. former
// is the address of its primary, and others has those of all servers but the winner.
func historyAfter(before *state.Replication, former string, winner *Status, others []string) *state.History {
	var past state.History
	end := termEndOf(winner)
	switch {
	case before != nil && mayBePromoted(before, winner):
		past = before.Past()
		if end.Term != before.Term { // that primary has failed before its first marker has arrived
			end = state.TermEnd{Progress: state.Progress{Term: before.Term, Primary: before.Primary}}
		}
		end.Heir = winner.RunID
	case winner.record() != nil: // it may have loaded any file, so only its own marker tells
		past = winner.record().Past()
		if before != nil && before.Primary == winner.RunID { // its term has ended before it could store a marker
			earlier, _ := before.Past().End(end.Progress)
			end.Heir = earlier.Heir
		}
	case winner.Marker != nil: // it is from the time when the node had no replicas
		past.Since = winner.Marker.Epoch
	}
	end.Line = past.Line
	if end.Heir == "" {
		past.Line = state.ShortHash(winner.RunID)
	}
	past.Drops = dropsAtEndOf(before, former, others)
	if end.Term != 0 {
		past = past.WithEnd(end)
	}
	return &past
}

// givingUp returns the history for the first record of a forced term. The servers at some addresses may be overwritten, whatever they have
// from earlier terms.
func givingUp(r *state.Replication, addresses []string) *state.History {
	past := r.Past()
	past.GivenUp, past.Forced, past.Drops = addresses, r.Term, nil
	return &past
}

// termEndOf returns how far a server has got in the term of its marker.
func termEndOf(s *Status) state.TermEnd {
	end := state.TermEnd{Progress: s.progress()}
	if s.record() == nil {
		return end
	}
	for _, id := range []string{s.record().ReplID, s.PreviousReplID, s.ReplID} {
		if position := s.position(id); position >= 0 {
			end.Stream, end.Offset = id, position
			break
		}
	}
	return end
}

// dropsAtEndOf returns History.Drops for the servers at some addresses, when the term of a record ends. r may be nil.
func dropsAtEndOf(r *state.Replication, primary string, addresses []string) (drops []state.Drop) {
	if r == nil {
		return nil
	}
	for _, address := range addresses {
		if address == primary || r.Replica(address).IsAwaited() {
			drops = append(drops, state.Drop{Address: address, Term: r.Term})
		} else if drop, found := r.Past().Drop(address); found {
			drops = append(drops, drop)
		}
	}
	return drops
}

// updateHistory brings History.Drops and History.GivenUp up to date in a record that follows another one of its term.
func updateHistory(next, before *state.Replication) {
	past := next.Past()
	var drops []state.Drop
	for _, entry := range next.Replicas {
		drop, found := past.Drop(entry.Address)
		switch {
		case before.Replica(entry.Address).IsAwaited() && !entry.IsAwaited():
			drops = append(drops, state.Drop{Address: entry.Address, Term: next.Term, Serial: next.Serial})
		case found && entry.State != state.ReplicaInSync:
			drops = append(drops, drop)
		}
	}
	givenUp := slices.DeleteFunc(slices.Clone(past.GivenUp), func(address string) bool {
		trust := next.Replica(address).State
		return trust == "" || trust == state.ReplicaInSync && !next.IsUnsaved(address)
	})
	if !slices.Equal(drops, past.Drops) || !slices.Equal(givenUp, past.GivenUp) {
		past.Drops, past.GivenUp = drops, givenUp
		if len(givenUp) == 0 {
			past.Forced = 0
		}
		next.History = &past
	}
}
