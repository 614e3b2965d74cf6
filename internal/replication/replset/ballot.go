package replset

import (
	"cmp"
	"slices"

	"ringmain/internal/state"
)

// Which server of a node is its primary is a pure function of the record, and of what the servers say.

// ballot has all that an election depends on.
type ballot struct {
	// servers has all servers of the node. The first is the one to prefer.
	servers []Status
	// record is the latest one that is known, or nil. proven is set if there can be no later one.
	record *state.Replication
	proven bool
	// avoid is set if the health checks consider the primary down.
	avoid bool
	// preferred is the result of bestCandidates, or nil.
	preferred []string
	refusals  Refusals
}

// outcome is the result of an election. If winner is nil, the node must wait.
type outcome struct {
	winner *Status
	// same is set if the winner is the primary of the record, and lossless if it has all writes that this one has acknowledged.
	same, lossless bool
	// waits is why the node must wait. choice is the server that an operator would probably choose then, or nil.
	waits  state.Code
	choice *Status
	// about has the servers that the condition names.
	about, other *Status
	// detail is as in state.Condition.
	detail string
}

// elect finds the primary.
func (b *ballot) elect() outcome {
	if b.record == nil {
		return b.electFirst()
	}
	found := b.electByData()
	barred := b.furthest(b.isBarred)
	switch {
	case barred == nil, found.same, found.lossless, found.waits == state.CannotSave:
	case found.winner == nil && !b.proven: // its data may be outdated, too
	case found.winner == nil, b.isBarred(found.winner), !barred.isCoveredBy(found.winner):
		return outcome{waits: state.HeirWithSavedRole, about: barred, choice: barred, detail: b.refusals.SavedRole}
	}
	return found
}

// isBarred reports whether only its saved role keeps a replica from being a candidate.
func (b *ballot) isBarred(s *Status) bool {
	return mayBePromoted(b.record, s) && b.refusals.bars(b.record, s.Address)
}

// electByData is elect for a node with a record. Its winner can be barred, or lack writes that such a replica has.
func (b *ballot) electByData() outcome {
	primary := b.find(func(s *Status) bool { return s.RunID == b.record.Primary && !s.IsReplica })
	candidate := b.candidate()
	mayPromote := candidate != nil && b.proven && !b.record.HasUnconfirmed()
	switch {
	case primary != nil && candidate != nil && b.replacesUnwritable(primary, candidate):
		return outcome{winner: candidate, lossless: true}
	case primary != nil && primary.CannotSave && !(b.avoid && mayPromote):
		return b.electBesideUnwritable(primary)
	case primary != nil && !(b.avoid && mayPromote):
		return outcome{winner: primary, same: true, lossless: true}
	case mayPromote:
		return outcome{winner: candidate, lossless: true}
	case candidate != nil:
		return b.electUnproven(candidate)
	}
	if chosen := b.find(b.awaitsPromotion); chosen != nil {
		return outcome{winner: chosen}
	}
	return b.electRestarted()
}

// awaitsPromotion reports whether a start has elected the server, but has failed to promote it. Its term has no marker then.
func (b *ballot) awaitsPromotion(s *Status) bool {
	return s.RunID == b.record.Primary && s.IsReplica && !s.Syncing && s.record() != nil && s.record().Term < b.record.Term
}

// replacesUnwritable reports whether a candidate takes over because the primary cannot store its marker. A primary that still runs has the
// latest record of its term, and the awaited replicas would tell of a later one.
func (b *ballot) replacesUnwritable(primary, candidate *Status) bool {
	isAwaited := func(s *Status) bool { return b.record.Replica(s.Address).IsAwaited() }
	isCurrent := b.proven && !b.record.HasUnconfirmed() || primary.record() != nil && b.silent(isAwaited) == nil
	return primary.CannotSave && !candidate.CannotSave && isCurrent
}

// electBesideUnwritable is for a primary that cannot store the marker for its return, and has no candidate. If it has never stored one,
// it has served nothing, so its predecessor still has all writes.
func (b *ballot) electBesideUnwritable(primary *Status) outcome {
	hasServedNothing := b.proven && primary.record() != nil && primary.record().Term < b.record.Term
	former := b.find(func(s *Status) bool { return s.RunID == b.record.Former && !s.IsReplica && !s.CannotSave })
	if hasServedNothing && former != nil && primary.isCoveredBy(former) {
		return outcome{winner: former}
	}
	return outcome{waits: state.CannotSave, about: primary}
}

// find returns the first server that answers and meets a condition, or nil.
func (b *ballot) find(meets func(*Status) bool) *Status {
	for k := range b.servers {
		if s := &b.servers[k]; s.answers() && meets(s) {
			return s
		}
	}
	return nil
}

// silent returns the first server that does not answer and meets a condition, or nil.
func (b *ballot) silent(meets func(*Status) bool) *Status {
	for k := range b.servers {
		if s := &b.servers[k]; !s.answers() && meets(s) {
			return s
		}
	}
	return nil
}

// hasProcess reports whether the process with a run id answers.
func (b *ballot) hasProcess(runID string) bool {
	return b.find(func(s *Status) bool { return s.RunID == runID }) != nil
}

func anyServer(*Status) bool { return true }

// furthest returns the server with the latest data among those that answer and meet a condition, or nil.
func (b *ballot) furthest(meets func(*Status) bool) (best *Status) {
	for k := range b.servers {
		if s := &b.servers[k]; s.answers() && meets(s) && (best == nil || s.isAhead(best)) {
			best = s
		}
	}
	return best
}

// isAhead reports whether a server is known to have later data than another one.
func (s *Status) isAhead(other *Status) bool {
	switch {
	case s.Marker == nil || other.Marker == nil:
		return s.Marker != nil || other.isEmpty() && !s.isEmpty()
	case s.Marker.IsLaterThan(other.Marker):
		return true
	case other.Marker.IsLaterThan(s.Marker), s.record() == nil:
		return false
	}
	if order, _ := s.progress().Compare(other.progress()); order != 0 {
		return order > 0
	}
	theirs := other.position(s.record().ReplID)
	return theirs >= 0 && s.position(s.record().ReplID) > theirs
}

// isCoveredBy reports whether a server is known to have no write that another one lacks. Markers are rare in the stream, so equal ones
// need the write counter, or offsets, which an append-only file lacks.
func (s *Status) isCoveredBy(other *Status) bool {
	switch {
	case s.Keys == 0:
		return true
	case s.Marker == nil || other.Marker == nil, s.Marker.IsLaterThan(other.Marker):
		return false
	case other.progress().Term > s.progress().Term:
		return s.proofIn(other.record()) != unproven
	case s.record() != nil && other.record() != nil && s.record().Primary != other.record().Primary: // a term was used twice
		return false
	case other.Marker.IsLaterThan(s.Marker), s.progress().IsWithin(other.progress()):
		return true
	}
	return slices.ContainsFunc([]string{other.ReplID, other.PreviousReplID}, func(id string) bool {
		return s.position(id) >= 0 && s.position(id) <= other.position(id)
	})
}

// candidate returns the best replica in sync that is still the same process, or nil.
func (b *ballot) candidate() *Status {
	isFit := func(s *Status) bool { return mayBePromoted(b.record, s) && !b.isBarred(s) }
	isPreferred := func(s *Status) bool { return isFit(s) && slices.Contains(b.preferred, s.Address) }
	return cmp.Or(b.furthest(isPreferred), b.furthest(isFit))
}

// mayBePromoted reports whether a server is a replica in sync, and shows no sign of having lost that state.
func mayBePromoted(r *state.Replication, s *Status) bool {
	entry := r.Replica(s.Address)
	isOurs := func(id string) bool { return id == r.ReplID || id != "" && id == r.FormerReplID }
	hasStream := isOurs(s.ReplID) || !s.IsReplica && isOurs(s.PreviousReplID) // a promotion begins a new one
	return entry.State == state.ReplicaInSync && entry.RunID == s.RunID && hasStream && !s.isEmpty() && !hasGap(r, s)
}

// electUnproven is for a replica that was in sync once, but may have been dropped since, with a record that only the primary has got.
func (b *ballot) electUnproven(candidate *Status) outcome {
	if silent := b.silent(anyServer); silent != nil {
		return waitsFor(silent, candidate)
	}
	// If the primary's data is still there, and no newer than the replica's, then nothing better exists.
	primary := b.find(func(s *Status) bool { return b.record.Replica(s.Address).State == "" })
	switch {
	case primary == nil || primary.Marker == nil:
	case !primary.isAhead(candidate):
		return outcome{winner: b.furthestBeyond(candidate)}
	case b.counts() && candidate.isCoveredBy(primary):
		return outcome{winner: b.furthestBeyond(primary)}
	}
	return outcome{waits: state.UnprovenReplica, choice: candidate}
}

// counts reports whether the node's copies can be ordered by their write counters.
func (b *ballot) counts() bool { return b.record.Counting == state.CountOrders }

// furthestBeyond returns the server that has all writes of best and the most beyond these, which may be best. A replica that was not in sync
// can have followed for longer than the primary's file shows. One that could have skipped commands has a counter that proves nothing.
func (b *ballot) furthestBeyond(best *Status) *Status {
	leads := func(s *Status) bool {
		entry := b.record.Replica(s.Address)
		isWhole := entry.State == "" || s.hasWrittenItsData() || entry.Audit.RunID != "" && !entry.Audit.MaySkip && !hasGap(b.record, s)
		order, _ := s.progress().Compare(best.progress())
		hasOurStream := s.progress().Primary == best.progress().Primary || s.progress().Primary == b.record.Primary
		isLatest := hasOurStream && !entry.Diverged
		return order > 0 && (isLatest || s.continues(best)) && isWhole && !entry.New
	}
	return cmp.Or(b.furthest(leads), best)
}

// continues reports whether a server with later progress than another one has all acknowledged writes of that, by its history.
func (s *Status) continues(other *Status) bool {
	return s.record().History != nil && other.proofIn(s.record()) == proven
}

// hasWrittenItsData reports whether the server was the primary when it got its marker, so that it cannot have skipped anything since.
func (s *Status) hasWrittenItsData() bool {
	return s.record() != nil && s.Marker.Node().Address == s.Address
}

// electRestarted is for a node in which no process with all acknowledged writes is known to run.
func (b *ballot) electRestarted() outcome {
	hadAll := func(s *Status) bool {
		trust := b.record.Replica(s.Address).State
		return trust == "" || trust == state.ReplicaInSync && !hasGap(b.record, s)
	}
	// A saved role makes a restarted server a replica. Its data is still its own if it cannot log in.
	standsAlone := func(s *Status) bool {
		isRestarted := s.RunID != b.record.Primary && s.RunID != b.record.Replica(s.Address).RunID
		return !s.IsReplica || isRestarted && s.NeverLinked && !s.Syncing
	}
	hasKeys := func(s *Status) bool { return s.Keys > 0 }
	withKeys := b.furthest(hasKeys)
	best := b.furthest(func(s *Status) bool { return hadAll(s) && standsAlone(s) })
	former := b.find(func(s *Status) bool { return b.record.Replica(s.Address).State == "" && standsAlone(s) })
	if former != nil && !best.isAhead(former) { // it has executed each write first
		best = former
	}
	if silent := b.silent(hadAll); silent != nil {
		return waitsFor(silent, cmp.Or(withKeys, b.furthest(anyServer)))
	}
	// Without a proven record, any server may have become the primary. And any may have more than an empty one.
	silent := b.silent(anyServer)
	if silent != nil && (!b.proven || b.record.HasUnconfirmed() || best == nil || best.isEmpty()) {
		return waitsFor(silent, cmp.Or(withKeys, b.furthest(anyServer)))
	}
	switch {
	case best == nil:
		return outcome{waits: state.NoPrimary, choice: b.furthest(anyServer)}
	case best.isEmpty() && withKeys != nil:
		return outcome{waits: state.PrimaryEmptied, choice: withKeys}
	}
	best = b.furthestBeyond(best)
	if silent := b.silent(func(s *Status) bool { return b.hasOutlivedFile(s.Address, best) }); silent != nil {
		return waitsFor(silent, best)
	}
	// A replica in sync has another stream than the record knows if a failover has left no marker. The primary can be a replica then.
	runsAhead := func(s *Status) bool {
		entry := b.record.Replica(s.Address)
		stillRuns := entry.State == state.ReplicaInSync && entry.RunID == s.RunID || s.RunID == b.record.Primary
		return stillRuns && s.ReplID != best.ReplID && !s.isCoveredBy(best)
	}
	if ahead := b.furthest(runsAhead); ahead != nil {
		return outcome{waits: state.UnprovenReplica, choice: ahead}
	}
	if ahead := b.furthest(func(s *Status) bool { return hasGap(b.record, s) && s.isAhead(best) }); ahead != nil {
		return outcome{waits: state.PrimaryBehind, choice: ahead}
	}
	return outcome{winner: best}
}

// hasOutlivedFile reports whether the server at an address has had all writes at some time after the file that a restarted server has
// loaded, as a replica or as the primary. So it may have acknowledged writes that the file lacks.
func (b *ballot) hasOutlivedFile(address string, restarted *Status) bool {
	loaded, entry := restarted.record(), b.record.Replica(address)
	drop, wasDropped := b.record.Past().Drop(address)
	switch {
	case b.counts() && entry.IsAwaited():
		return true
	case wasDropped:
		return drop.IsAfter(loaded)
	case !b.counts() || loaded == nil || entry.State != state.ReplicaOut || entry.Diverged || entry.New:
		return false
	}
	// The record is from 0.5.0, or from a forced failover, so only the file can tell.
	wasPrimary := restarted.Marker.Node().Address == address
	return wasPrimary || loaded.Replica(address).IsAwaited()
}

// electFirst is for servers that have no record of a node with replicas.
func (b *ballot) electFirst() outcome {
	// Such a marker would have been replaced before any replica was attached.
	alone := b.furthest(func(s *Status) bool { return s.Marker != nil })
	if alone != nil && !alone.IsReplica && alone.Marker.RunID == alone.RunID {
		return outcome{winner: alone}
	}
	if silent := b.silent(anyServer); silent != nil {
		return waitsFor(silent, b.furthest(anyServer))
	}
	first := &b.servers[0]
	if alone != nil {
		first = alone
	}
	if first.IsReplica {
		first = b.find(func(s *Status) bool { return !s.IsReplica && s.ReplID == first.ReplID })
	}
	withKeys := b.furthest(func(s *Status) bool { return s.Keys > 0 })
	switch {
	case first == nil:
		return outcome{waits: state.NoPrimary, choice: b.furthest(anyServer)}
	case first.isEmpty() && withKeys != nil:
		return outcome{waits: state.KeysElsewhere, about: first, other: withKeys, choice: withKeys}
	}
	return outcome{winner: first}
}

func waitsFor(silent, choice *Status) outcome {
	return outcome{waits: state.AwaitsServer, about: silent, choice: choice}
}

// mayBeAhead reports whether the server at an address may have acknowledged writes that a restarted winner lacks.
func (b *ballot) mayBeAhead(address string, winner *Status) bool {
	if winner.record() != nil && winner.record().Replica(address).Diverged {
		return true
	}
	if found := b.find(func(s *Status) bool { return s.Address == address }); found != nil {
		awaitsCopy := found.IsReplica && found.Keys == 0 // the former primary may have sent it before its end
		return awaitsCopy || !found.isCoveredBy(winner)
	}
	if b.counts() && !b.record.Replica(address).New { // its fork will tell
		return true
	}
	// The winner has all of a replica that was out when it saved its data, unless that one has been attached since, or has gone on following.
	return winner.record() == nil || b.record.IsLaterThan(winner.record()) || b.record.Replica(address).State != state.ReplicaOut
}

// forkOf returns Replica.Fork for the server at an address, for which mayBeAhead holds.
func (b *ballot) forkOf(address string, winner *Status) state.Progress {
	switch r := winner.record(); {
	case r == nil || !b.counts():
		return state.Progress{}
	case r.Replica(address).Diverged:
		return r.Replica(address).Fork
	}
	return winner.progress()
}

// latestRecord returns the latest marker of the servers, or nil if that has no record. A primary that still runs knows its own best.
func latestRecord(servers []Status) *state.Marker {
	b := ballot{servers: servers}
	latest := b.furthest(func(s *Status) bool { return s.Marker != nil })
	if latest == nil || latest.record() == nil {
		return nil
	}
	k := slices.IndexFunc(servers, func(s Status) bool { return s.RunID == latest.record().Primary })
	if k >= 0 && servers[k].record() != nil && servers[k].record().Term == latest.record().Term {
		return servers[k].Marker
	}
	return latest.Marker
}
