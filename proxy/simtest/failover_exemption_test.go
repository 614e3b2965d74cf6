package simtest

import (
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// This file has the exemptions of the failover and job tests, and recognises their events.

// After these events, a node may lack acknowledged writes.
var (
	lossOfAllCopies = exempt("the node's primary and replicas in sync have all crashed, and one had not saved everything",
		"docs/guarantees.md", "If the primary and its replicas in sync all restart, the node has what they have saved.")
	lossOfLonePrimary = exempt("the node's new primary has lost data before its first marker, without a replica in sync",
		"docs/guarantees.md", keepsWhatIsSaved)
	lateStream = exempt("the write has reached a replica that was not in sync, and only after the primary had lost it in a crash",
		"docs/guarantees.md", keepsWhatIsSaved)
	uncountedWrite = exempt("the primary has lost the write in a crash, and the replica has it without the count behind it",
		"docs/guarantees.md", "A write survives if the file of any copy has it, together with the write counter that follows it.")
	unlistedNode = exempt("the node has left the file, all listed nodes have lost data, and a controller has begun without a record",
		"docs/guarantees.md", unlistedServerIsHidden)
	forcedPrimary = exempt("an operator has forced a primary on the node",
		"docs/guarantees.md", forcedFailoverLosesWrites)
	rebuiltReplica = exempt("an operator has rebuilt a replica, and the primary has lost the write in a crash",
		"docs/guarantees.md", "`rebuild` deletes a replica's data, and never changes the primary's.")
	outdatedStore = exempt("the fleet's store has gone back, and the pool has not been whole since",
		"docs/guarantees.md", "**A fleet's store is restored from a backup.**")
	missedVolume = exempt("a server of the node has run without its volume, and has restarted with it",
		"docs/guarantees.md", "Writes in between are then lost, unless you back them up first.")
	savedReplicaLogin = exempt("the node's primary has crashed right after ACL SAVE, and a replica has copied it",
		"docs/guarantees.md", "If a primary restarts right after `CONFIG REWRITE` or `ACL SAVE`, its replicas copy whatever it has loaded.")
)

// After these events, a replica that a record has in sync is no copy.
var (
	skippingReplica = exempt("the replica has skipped a command since its last full copy",
		"docs/guarantees.md", "Even with `min_copies: 2`, a write that a replica skips is acknowledged until Ringmain notices")
	unauditedReplica = exempt("the replica is weaker than the first primary, and has lost its statistics since its last full copy",
		"docs/guarantees.md", "A replica that could skip commands cannot take over once it has lost its statistics")
	unconfirmedReplica = exempt("a start has taken the replica's state from a marker, and has not heard from the replica yet",
		"docs/guarantees.md", "After the start of a sole proxy, or the loss of a store, a replica cannot take over until it has answered.")
	unlistedCopy = exempt("the server has left the file, and a controller has begun without a record",
		"docs/guarantees.md", unlistedServerIsHidden)
)

// After these events, a node may wait for ringmain failover --force or ringmain rebuild.
var (
	noRunningCopy = exempt("the node's primary and replicas in sync have all crashed",
		"docs/guarantees.md", replicaMayHaveMore)
	lonePromotedPrimary = exempt("the node's new primary has crashed before its first marker, without a replica in sync",
		"docs/durable.md", newPrimaryIsAlone)
	loneForcedPrimary = exempt("a primary of the node has crashed after a forced failover, before the node was whole",
		"docs/durable.md", newPrimaryIsAlone)
	loneAfterAnnouncedStop = exempt("the node's only copy has crashed before its first marker, after an announced stop in this node",
		"docs/durable.md", newPrimaryIsAlone)
	primaryLostWithRecord = exempt("the node's primary has crashed, and was not replaced before a controller began without a record",
		"docs/durable.md", "The primary is gone or empty, and so is the proxy or store that knew whether its replica was in sync")
)

const unlistedServerIsHidden = "A server that has left the file is then only found if a listed one still has the record."

const forcedFailoverLosesWrites = "`failover --force` accepts the loss of the writes that the chosen server lacks, and the node's other " +
	"servers get its data in place of theirs."

const replicaMayHaveMore = "A replica stays out if nothing rules out that it has writes which the primary has lost, as can happen " +
	"after all copies have restarted."

const newPrimaryIsAlone = "The primary is gone or empty while it has the only copy."

// These events excuse other things: a node that stays out, a lost edit, a refused write, and a lost job.
var (
	lossAroundMove = exempt("the node has lost all its copies during a move, or one of its servers has loaded data from before the end of that move",
		"docs/guarantees.md", "A server stays out if it has another node's data, or leftovers that clients would see.")
	forgottenEdit = exempt("the fleet has lost its store during an edit",
		"docs/guarantees.md", "If it is lost, and no member stays up, an unfinished edit of `nodes` ends where it is.")
	laterPlan = exempt("the fleet's store has gone back, and a proxy has had no permit for long",
		"docs/guarantees.md", "If it is restored from a backup, a proxy that knows a later plan may serve nothing until it restarts.")
	tooFewCopies = exempt("the node needs two copies, and one of its servers has failed or changed its role",
		"docs/durable.md", "With `min_copies: 2`, it answers writes with `NOREPLICAS` until a replica is in sync.")
	failedPop = exempt("a pop of the queue's worker has failed since its last job",
		"docs/guarantees.md", "A job can be lost if its worker is disconnected during a pop.")
)

// nodeExemptions has the events of one node that exemptions depend on.
type nodeExemptions struct {
	// The first four fields are cleared when the pool has recovered.

	// mayWait is the reason why the node may wait for an operator, or nil.
	mayWait     *exemption
	orphaned    bool // see noRunningCopy
	forced      bool // see forcedPrimary
	lostPrimary bool // its primary has crashed, and no successor has stored a marker

	lostRecord     bool // a controller may have begun without its record, and has not confirmed it yet
	loadsOldCopies bool // after the end of a move, one of its servers has crashed with a file from before
	lostAroundMove bool // see lossAroundMove
	mayLackWrites  bool // forgive has been called
	// held has the keys that the node has got from a move, and the queues that it has had.
	held map[string]bool
}

// allowWait lets a node wait for an operator if the event of an exemption has happened.
func (r *failoverRun) allowWait(g *replicaGroup, e *exemption, happened bool) {
	if happened && g.mayWait == nil {
		r.w.Logf("audit", "node %s may wait for an operator: %v", g.name, e)
		g.mayWait = e
	}
}

// forgive allows the loss of the writes so far that a node has executed, or has got from a move.
func (r *failoverRun) forgive(g *replicaGroup) {
	g.mayLackWrites = true
	for _, w := range slices.Concat(r.writes...) {
		if w.on != nil && (w.on.group == g || g.held[w.name]) {
			w.forgiven = true
			w.givenUp = w.givenUp || forcedPrimary.when(g.forced)
		}
	}
}

// loseAllCopies notes that no server of a node need have all its writes any more.
func (r *failoverRun) loseAllCopies(g *replicaGroup, why *exemption) {
	r.counts["exempt: "+why.event]++
	g.lostAroundMove = lossAroundMove.when(r.moves && (!r.moveEnded || g.loadsOldCopies))
	r.forgive(g)
}

// orphan notes that no running process of a node is known to have all its writes.
func (r *failoverRun) orphan(g *replicaGroup) {
	g.orphaned = true
	r.allowWait(g, noRunningCopy, true)
}

// reviewCopies finds out whether a node has just lost all processes that have all its writes.
func (r *failoverRun) reviewCopies(g *replicaGroup) {
	runs := func(runID string) bool {
		s := g.process(runID)
		return s != nil && !s.down && !unlistedCopy.when(r.forgotten && g.listed != nil && !slices.Contains(g.listed, s))
	}
	for _, record := range g.records() {
		holders := []string{record.Primary}
		for _, entry := range record.InSync() {
			s := r.serverAt(entry.Address)
			if !skippingReplica.when(s.HasSkipped()) && !unauditedReplica.when(s.wasReset && s.Databases < g.servers[0].Databases) {
				holders = append(holders, entry.RunID)
			}
		}
		if slices.ContainsFunc(holders, runs) {
			continue
		}
		r.orphan(g)
		if slices.ContainsFunc(holders, func(runID string) bool { return r.lostData[runID] }) {
			r.loseAllCopies(g, lossOfAllCopies)
		}
	}
	r.allowWait(g, primaryLostWithRecord, g.lostPrimary && g.lostRecord)
	hasRecord := slices.ContainsFunc(r.listedGroups(), func(listed *replicaGroup) bool { return !listed.lostAroundMove })
	for _, other := range r.groups {
		if unlistedNode.when(other.listed == nil && r.forgotten && !hasRecord) {
			r.forgive(other)
		}
	}
}

// reviewCrash is called when a server has crashed. A promotion comes before its record, so the server's own role counts, too.
func (r *failoverRun) reviewCrash(s *groupServer) {
	g := s.group
	leads := s.promoted || slices.ContainsFunc(g.records(), func(record *state.Replication) bool { return record.Primary == s.RunID() })
	g.lostRecord = g.lostRecord && (g.lostPrimary || !r.hasConfirmedRecord(g))
	g.lostPrimary = g.lostPrimary || leads
	r.reviewCopies(g)
	r.reviewStreams(s)
	stops := func(other *groupServer) bool { return other != s && other.Priority() == state.StopValue }
	follows := func(other *groupServer) bool {
		return other.Linked() && other.Primary() == s.Address() && !stops(other)
	}
	isUnmarked := s.promoted && g.marked != nil && g.marked.Primary != s.RunID()
	r.allowWait(g, loneAfterAnnouncedStop, isUnmarked && slices.ContainsFunc(g.listed, stops) && !slices.ContainsFunc(g.listed, follows))
	r.allowWait(g, loneForcedPrimary, leads && g.forced)
}

// hasConfirmedRecord reports whether the sole proxy, or the store of a fleet, has a record of a node that all its replicas have confirmed.
func (r *failoverRun) hasConfirmedRecord(g *replicaGroup) bool {
	isConfirmed := func(record *state.Replication) bool {
		return record != nil && !slices.ContainsFunc(record.Replicas, func(entry state.Replica) bool { return entry.Unconfirmed })
	}
	if r.shared {
		return r.store.texts["plan/main"] != "" && isConfirmed(g.planned)
	}
	p := r.processes[0]
	for _, status := range p.statuses {
		if p.runs && !p.reloading && status.InUse && isConfirmed(status.Replication) && g.process(status.Replication.Primary) != nil {
			return true
		}
	}
	return false
}

// watchMove sets moveEnded once the controller says that the move is done.
func (r *failoverRun) watchMove() {
	if p := r.decider(); p.rerouter == nil || p.rerouter.Move() == nil || p.rerouter.Move().Phase != move.Done || !r.isWhole() {
		r.chaos.After(100*time.Millisecond, r.watchMove)
		return
	}
	r.moveEnded = true
	for _, s := range r.allServers() {
		s.savedInMove = true
	}
}

// reviewStreams notes the writes that a crashed server has lost, but that may still be on their way to a replica that is not in sync.
func (r *failoverRun) reviewStreams(s *groupServer) {
	if !r.lostData[s.RunID()] || s.group.marked == nil {
		return
	}
	for _, other := range s.group.listed {
		if !other.Linked() || other.Primary() != s.Address() || r.stateOf(other) == state.ReplicaInSync {
			continue
		}
		r.eachWrite(s.group, func(w *appended) {
			if w.forgiven && !w.isOn(other) {
				w.lateOn = append(w.lateOn, other)
			}
		})
	}
}

// reviewRestart is called before a server restarts. Only the controller's status shows a term that has no marker.
func (r *failoverRun) reviewRestart(s *groupServer) {
	for _, status := range r.decider().statuses {
		shown := status.Replication
		if shown == nil || !slices.Contains(s.ended, shown.Primary) || shown.Term <= s.group.term() || len(shown.InSync()) > 0 {
			continue
		}
		r.allowWait(s.group, lonePromotedPrimary, true)
		if r.lostData[shown.Primary] {
			r.loseAllCopies(s.group, lossOfLonePrimary)
		}
	}
}

// forget notes that the next controller may begin without a record.
func (r *failoverRun) forget() {
	r.forgotten = true
	for _, g := range r.groups {
		g.lostRecord = true
		r.reviewCopies(g)
	}
}

// trustOutdatedStore notes that the next coordinator may act on an outdated record. That excuses lost writes, but no deleted one.
func (r *failoverRun) trustOutdatedStore() {
	r.hasOutdatedStore = true
	r.forget()
	for _, g := range r.groups {
		r.allowWait(g, outdatedStore, true)
		r.forgive(g)
	}
}

// returnVolume notes that a server is about to get its volume back. A start without a record then prefers its later term to the writes
// that its node has got meanwhile.
func (r *failoverRun) returnVolume(g *replicaGroup) {
	if missedVolume.when(g.orphaned && r.forgotten) {
		r.forgive(g)
	}
}

// endExemptions is called when the pool is whole again. Earlier events then excuse no further wait, and no loss of later writes.
func (r *failoverRun) endExemptions() {
	for _, g := range r.groups {
		if g.forced {
			r.forgive(g)
		}
		g.mayWait = nil
		g.orphaned, g.forced, g.lostPrimary = false, false, false
	}
	r.hasOutdatedStore = false
}

// isWholeButForLosses reports whether a node has lost all its copies around a move, and all other nodes in use are whole. The move need
// not end then. The careless tests have what an operator must do about it.
func (r *failoverRun) isWholeButForLosses() bool {
	if !slices.ContainsFunc(r.groups, func(g *replicaGroup) bool { return g.lostAroundMove }) {
		return false
	}
	for _, p := range r.processes {
		if !p.serves {
			return false
		}
		for slot, node := range p.rerouter.Layout().Servers {
			if node.Weight == 0 || r.serverAt(node.Address).group.lostAroundMove {
				continue
			}
			if status := p.statuses[slot]; !status.InUse || !r.serverAt(node.Address).group.hasAllCopies(node, status.Replication) {
				return false
			}
		}
	}
	return true
}

// mayStayOut reports whether a process has a key on a node that it does not use, and that lossAroundMove excuses.
func (r *failoverRun) mayStayOut(p *process, key string) bool {
	if !r.moves || !p.serves {
		return false
	}
	slot := int(p.pool().Layout().Snapshot().Home(0, []byte(key)).Server)
	nodes := p.rerouter.Layout().Servers
	return slot < len(nodes) && nodes[slot].Name != "" && r.serverAt(nodes[slot].Address).group.lostAroundMove && !p.statuses[slot].InUse
}
