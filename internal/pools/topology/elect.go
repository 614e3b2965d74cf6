package topology

import (
	"cmp"
	"fmt"
	"slices"

	"ringmain/internal/pools/state"
)

// Which server of a node is its primary is a pure function of the record, and of what the servers say.

// ballot has all that an election depends on.
type ballot struct {
	// servers has all servers of the node. The first is the one to prefer.
	servers []replicationStatus
	// record is the latest one that is known, or nil. proven is set if there can be no later one.
	record *state.Replication
	proven bool
	// avoid is set if the health checks consider the primary down.
	avoid bool
	// preferred is the result of bestCandidates, or nil.
	preferred []string
}

// outcome is the result of an election. If winner is nil, the node must wait.
type outcome struct {
	winner *replicationStatus
	// same is set if the winner is the primary of the record, and lossless if it has all writes that this one has acknowledged.
	same, lossless bool
	// waits is a clause about the node. candidate is the server that an operator would probably choose, or nil.
	waits     string
	candidate *replicationStatus
}

// elect finds the primary.
func (b *ballot) elect() outcome {
	if b.record == nil {
		return b.electFirst()
	}
	primary := b.find(func(s *replicationStatus) bool { return s.runID == b.record.Primary && !s.isReplica })
	heir := b.heir()
	mayPromote := heir != nil && b.proven && !b.record.HasUnconfirmed()
	switch {
	case primary != nil && !(b.avoid && mayPromote):
		return outcome{winner: primary, same: true, lossless: true}
	case mayPromote:
		return outcome{winner: heir, lossless: true}
	case heir != nil:
		return b.electUnproven(heir)
	}
	return b.electRestarted()
}

// find returns the first server that answers and meets a condition, or nil.
func (b *ballot) find(meets func(*replicationStatus) bool) *replicationStatus {
	for k := range b.servers {
		if s := &b.servers[k]; s.answers() && meets(s) {
			return s
		}
	}
	return nil
}

// silent returns the first server that does not answer and meets a condition, or nil.
func (b *ballot) silent(meets func(*replicationStatus) bool) *replicationStatus {
	for k := range b.servers {
		if s := &b.servers[k]; !s.answers() && meets(s) {
			return s
		}
	}
	return nil
}

func anyServer(*replicationStatus) bool { return true }

// furthest returns the server with the latest data among those that answer and meet a condition, or nil.
func (b *ballot) furthest(meets func(*replicationStatus) bool) (best *replicationStatus) {
	for k := range b.servers {
		if s := &b.servers[k]; s.answers() && meets(s) && (best == nil || s.isAhead(best)) {
			best = s
		}
	}
	return best
}

// isAhead reports whether a server is known to have later data than another one.
func (s *replicationStatus) isAhead(other *replicationStatus) bool {
	switch {
	case s.marker == nil || other.marker == nil:
		return s.marker != nil || other.isEmpty() && !s.isEmpty()
	case s.marker.IsLaterThan(other.marker):
		return true
	case other.marker.IsLaterThan(s.marker), s.record() == nil:
		return false
	}
	theirs := other.position(s.record().ReplID)
	return theirs >= 0 && s.position(s.record().ReplID) > theirs
}

// isCoveredBy reports whether a server is known to have no write that another one lacks. Markers are rare in the stream, so equal ones
// prove nothing, and an append-only file has no offset.
func (s *replicationStatus) isCoveredBy(other *replicationStatus) bool {
	switch {
	case s.keys == 0:
		return true
	case s.marker == nil || other.marker == nil, s.marker.IsLaterThan(other.marker):
		return false
	case other.marker.IsLaterThan(s.marker):
		return true
	}
	return slices.ContainsFunc([]string{other.history, other.previous}, func(history string) bool {
		return s.position(history) >= 0 && s.position(history) <= other.position(history)
	})
}

// heir returns the best replica in sync that is still the same process, or nil.
func (b *ballot) heir() *replicationStatus {
	isPreferred := func(s *replicationStatus) bool {
		return mayBePromoted(b.record, s) && slices.Contains(b.preferred, s.address)
	}
	return cmp.Or(b.furthest(isPreferred), b.furthest(func(s *replicationStatus) bool { return mayBePromoted(b.record, s) }))
}

// mayBePromoted reports whether a server is a replica in sync, and shows no sign of having lost that state.
func mayBePromoted(r *state.Replication, s *replicationStatus) bool {
	entry := r.Replica(s.address)
	isOurs := func(history string) bool { return history == r.ReplID || history != "" && history == r.FormerReplID }
	hasStream := isOurs(s.history) || !s.isReplica && isOurs(s.previous) // a promotion begins a new one
	return entry.State == state.ReplicaInSync && entry.RunID == s.runID && hasStream && !s.isEmpty() && !hasGap(r, s)
}

// electUnproven is for a replica that was in sync once, but may have been dropped since, with a record that only the primary has got.
func (b *ballot) electUnproven(heir *replicationStatus) outcome {
	if silent := b.silent(anyServer); silent != nil {
		return waitsFor(silent, heir)
	}
	// If the primary's data is still there, and no newer than the replica's, then nothing better exists.
	primary := b.find(func(s *replicationStatus) bool { return b.record.Replica(s.address).State == "" })
	if primary != nil && primary.marker != nil && !primary.isAhead(heir) {
		return outcome{winner: heir}
	}
	return outcome{waits: unprovenReplica, candidate: heir}
}

const unprovenReplica = "has lost its primary, and cannot tell whether its replica had all writes"

// electRestarted is for a node in which no process with all acknowledged writes is known to run.
func (b *ballot) electRestarted() outcome {
	hadAll := func(s *replicationStatus) bool {
		trust := b.record.Replica(s.address).State
		return trust == "" || trust == state.ReplicaInSync && !hasGap(b.record, s)
	}
	// A saved role makes a restarted server a replica. Its data is still its own if it cannot log in.
	standsAlone := func(s *replicationStatus) bool {
		isRestarted := s.runID != b.record.Primary && s.runID != b.record.Replica(s.address).RunID
		return !s.isReplica || isRestarted && s.neverLinked && !s.syncing
	}
	hasKeys := func(s *replicationStatus) bool { return s.keys > 0 }
	withKeys := b.furthest(hasKeys)
	best := b.furthest(func(s *replicationStatus) bool { return hadAll(s) && standsAlone(s) })
	former := b.find(func(s *replicationStatus) bool { return b.record.Replica(s.address).State == "" && standsAlone(s) })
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
		return outcome{waits: "has no server that is a primary", candidate: b.furthest(anyServer)}
	case best.isEmpty() && withKeys != nil:
		return outcome{waits: "has lost the data of its primary, and its replica was not in sync", candidate: withKeys}
	}
	// A replica in sync has another stream than the record knows if a failover has left no marker. The primary can be a replica then.
	runsAhead := func(s *replicationStatus) bool {
		entry := b.record.Replica(s.address)
		stillRuns := entry.State == state.ReplicaInSync && entry.RunID == s.runID || s.runID == b.record.Primary
		return stillRuns && s.history != best.history && !s.isCoveredBy(best)
	}
	if ahead := b.furthest(runsAhead); ahead != nil {
		return outcome{waits: unprovenReplica, candidate: ahead}
	}
	if ahead := b.furthest(func(s *replicationStatus) bool { return hasGap(b.record, s) && s.isAhead(best) }); ahead != nil {
		return outcome{waits: "has got its primary back with older data than a replica that cannot take over", candidate: ahead}
	}
	return outcome{winner: best}
}

// electFirst is for servers that have no record of a node with replicas.
func (b *ballot) electFirst() outcome {
	// Such a marker would have been replaced before any replica was attached.
	alone := b.furthest(func(s *replicationStatus) bool { return s.marker != nil })
	if alone != nil && !alone.isReplica && alone.marker.RunID == alone.runID {
		return outcome{winner: alone}
	}
	if silent := b.silent(anyServer); silent != nil {
		return waitsFor(silent, b.furthest(anyServer))
	}
	first := &b.servers[0]
	if alone != nil {
		first = alone
	}
	if first.isReplica {
		first = b.find(func(s *replicationStatus) bool { return !s.isReplica && s.history == first.history })
	}
	withKeys := b.furthest(func(s *replicationStatus) bool { return s.keys > 0 })
	switch {
	case first == nil:
		return outcome{waits: "has no server that is a primary", candidate: b.furthest(anyServer)}
	case first.isEmpty() && withKeys != nil:
		return outcome{waits: fmt.Sprintf("has no keys at %s, but some at %s", first.address, withKeys.address), candidate: withKeys}
	}
	return outcome{winner: first}
}

func waitsFor(silent, candidate *replicationStatus) outcome {
	waits := fmt.Sprintf("waits for its server at %s, which %s and may have the latest writes", silent.address, silent.trouble())
	return outcome{waits: waits, candidate: candidate}
}

// latestRecord returns the latest marker of the servers, or nil if that has no record. A primary that still runs knows its own best.
func latestRecord(servers []replicationStatus) *state.Marker {
	b := ballot{servers: servers}
	latest := b.furthest(func(s *replicationStatus) bool { return s.marker != nil })
	if latest == nil || latest.record() == nil {
		return nil
	}
	k := slices.IndexFunc(servers, func(s replicationStatus) bool { return s.runID == latest.record().Primary })
	if k >= 0 && servers[k].record() != nil && servers[k].record().Term == latest.record().Term {
		return servers[k].marker
	}
	return latest.marker
}
