package simtest

import (
	"cmp"
	"slices"
	"time"

	"ringmain/internal/pools/state"
)

// knownStall is a situation in which Ringmain fails the check of progress. It is a defect, and no exemption: its scene must fail, so whoever
// mends the defect has to delete the entry.
type knownStall struct {
	name  string
	scene progressScene
	// isCommon is set if random storms must find it, too.
	isCommon bool
	// delay returns by how much the present situation may prolong the victim's pause, which is 0 if the entry is not about it. costsCopy
	// reports whether it keeps a node from getting its copies back, and overwrites whether it lets a full copy delete writes that only
	// this server has. An entry has one of the three.
	delay      func(*progressRun) time.Duration
	costsCopy  func(*progressRun, *replicaGroup) bool
	overwrites func(*progressRun, *groupServer) bool
	// stopsNode is set if a node for which costsCopy holds does not serve either.
	stopsNode bool
}

// harm returns the error of the check that the situation fails.
func (k *knownStall) harm() error {
	switch {
	case k.overwrites != nil:
		return errOverwritten
	case k.costsCopy != nil && !k.stopsNode:
		return errMissingCopy
	}
	return errStalled
}

// delayOfVictim is the field delay for all kinds of entries. A missing copy stops the writes of a node that needs it for min_copies.
func (k *knownStall) delayOfVictim(r *progressRun) time.Duration {
	if k.delay != nil {
		return k.delay(r)
	}
	return untilRepairedIf(k.costsCopy != nil && (k.stopsNode || r.minCopies > 1) && k.costsCopy(r, r.victim))
}

// untilRepaired is the delay of a stall that does not end by itself, or only after many times the failover time.
const untilRepaired = time.Hour

// untilRepairedIf returns untilRepaired or 0.
func untilRepairedIf(holds bool) time.Duration {
	if holds {
		return untilRepaired
	}
	return 0
}

// knownStalls has all situations in which Ringmain is known to fail the check of progress.
var knownStalls = []*knownStall{
	{name: "all copies restart", scene: fullRestartScene, costsCopy: keepsReplicaAfterFullRestart, isCommon: true},
	{name: "the sole proxy restarts with a primary", scene: rebootWithProxyScene, costsCopy: keepsReplicaAfterProxyRestart},
	{name: "a start is interrupted before it promotes a replica", scene: interruptedStartScene, costsCopy: staysReplica, stopsNode: true},
	{name: "a start cannot choose between a restarted primary and its replica", scene: undecidedScene, costsCopy: electsNobody, stopsNode: true},
	{name: "most nodes miss a server without the store", scene: deadMachineScene, delay: delayByLostMajority},
	{name: "a replica is cut off from its primary and the coordinator", scene: cutLinkScene, delay: delayByCutReplica},
	{name: "only the coordinator misses the next primary", scene: hiddenCandidateScene, delay: delayByHiddenCandidate},
	{name: "only the coordinator misses a replica that must join", scene: hiddenJoinerScene, delay: delayByHiddenJoiner},
	{name: "only the coordinator misses the primary of a failed replica", scene: hiddenPrimaryScene, delay: delayByHiddenPrimary},
	{name: "only the coordinator misses the last server in use", scene: hiddenLonePrimaryScene, delay: delayByHiddenLonePrimary},
	{name: "the disk of a primary is full", scene: fullDiskScene, delay: delayByFullDisk},
	{name: "a short script is pending on a silent primary", scene: shortScriptScene, delay: delayByScript},
	{name: "an overdue write behind a script prevents the drop of a replica", scene: overdueWriteScene, delay: delayByOverdueWrite},
	{name: "a dropped replica with later writes misses the restart of its primary", scene: droppedFollowerScene, overwrites: missedElection},
}

// keepsReplicaAfterFullRestart is for a node whose copies have all ended. Their files do not show which is ahead.
func keepsReplicaAfterFullRestart(r *progressRun, g *replicaGroup) bool {
	return g.orphaned && r.lacksOffsets(g) && r.keepsReplica(g)
}

// keepsReplicaAfterProxyRestart is for a replica that has outlived its primary and the sole proxy. It takes over, but the former primary's
// file does not show that it has nothing more.
func keepsReplicaAfterProxyRestart(r *progressRun, g *replicaGroup) bool {
	return !g.orphaned && g.mayWait == primaryLostWithRecord && r.lacksOffsets(g) && r.keepsReplica(g)
}

// staysReplica is for a sole proxy whose start has elected a replica, but has failed to promote it. If no node is in use, each further attempt
// replaces its connection to that server, which fails the attempt. Otherwise, the node waits for an operator, because it has no primary.
func staysReplica(r *progressRun, g *replicaGroup) bool {
	return g.mayWait == primaryLostWithRecord && r.electedIn(g).Primary() != "" && !r.witness.statuses[g.key].InUse
}

// electsNobody is for a replica that has outlived its primary and the sole proxy, but is behind that primary's file or in another stream.
// Although all servers have answered for a while, the node gets no record, and waits for an operator.
func electsNobody(r *progressRun, g *replicaGroup) bool {
	allAnswer := howMany(g.listed, r.works) == len(g.listed) && r.w.Now()-r.lastNote > soleFailoverTime-time.Second
	return g.mayWait == primaryLostWithRecord && !g.orphaned && allAnswer && r.witness.statuses[g.key].Replication == nil
}

// delayByLostMajority is for a fleet that cannot drop failed servers. A node only counts towards the majority if all its servers answer.
func delayByLostMajority(r *progressRun) time.Duration {
	hasStore := func(m *machine) bool { return m.proxy.storeCuts == 0 }
	lacksMajority := r.shared && r.nodes > 2 && 2*howMany(r.listedGroups(), r.missesServer) >= r.nodes
	return untilRepairedIf(lacksMajority && !slices.ContainsFunc(r.memberMachines(), hasStore))
}

// delayByCutReplica is for an awaited replica that has no link to its primary. The coordinator cannot ask it, and does not drop it while the
// other members reach it.
func delayByCutReplica(r *progressRun) time.Duration {
	isCut := func(entry state.Replica) bool {
		m := r.homes[entry.Address]
		return m.state == machineRuns && m.cut[r.machineOf(r.victim.primary())] && m.cut[r.homes[r.decider().host]]
	}
	return untilRepairedIf(r.members > 1 && slices.ContainsFunc(r.victim.records()[0].Awaited(), isCut))
}

// delayByHiddenCandidate is for a failed primary whose successor has no link to the coordinator. That keeps its role, although the other
// members could hold the election.
func delayByHiddenCandidate(r *progressRun) time.Duration {
	g, coordinator := r.victim, r.homes[r.decider().host]
	hasFailed := !r.works(g.primary()) || !g.primary().hasAllWrites()
	isHidden := func(s *groupServer) bool { return coordinator.cut[r.machineOf(s)] }
	return untilRepairedIf(r.members > 1 && hasFailed && slices.ContainsFunc(r.neededServers(g), isHidden))
}

// delayByHiddenJoiner is for a replica that is out and must join for min_copies, but has no link to the coordinator. As in
// delayByHiddenCandidate, the coordinator keeps its role, because it only resigns for a primary that it misses.
func delayByHiddenJoiner(r *progressRun) time.Duration {
	g, coordinator := r.victim, r.homes[r.decider().host]
	lacksCopy := 1+len(g.records()[0].Awaited()) < r.minCopies
	isHidden := func(s *groupServer) bool { return s != g.primary() && coordinator.cut[r.machineOf(s)] }
	return untilRepairedIf(r.members > 1 && lacksCopy && slices.ContainsFunc(r.neededServers(g), isHidden))
}

// delayByHiddenPrimary is for a replica that must be dropped while the coordinator has no link to the primary. The coordinator needs as
// long as for a failover to give up its role, and its successor then begins anew.
func delayByHiddenPrimary(r *progressRun) time.Duration {
	if s := r.victim.primary(); r.members > 1 && r.works(s) && r.isSilentTo(r.decider(), s) && r.missesServer(r.victim) {
		return fleetFailoverTime + takeoverTime
	}
	return 0
}

// delayByHiddenLonePrimary is for a replica that must join for min_copies, while the coordinator has no link to the pool's only server in
// use. The coordinator's coordination.Vigil takes that server for busy, so it keeps its role, although the other members could attach the replica.
func delayByHiddenLonePrimary(r *progressRun) time.Duration {
	s, isAlone := r.victim.primary(), r.nodes == 1 && len(r.victim.records()[0].Awaited()) == 0
	return untilRepairedIf(r.members > 1 && r.minCopies > 1 && isAlone && r.works(s) && r.isSilentTo(r.decider(), s))
}

// delayByFullDisk is for a primary that refuses all writes, and passes its health checks all the same.
func delayByFullDisk(r *progressRun) time.Duration {
	s := r.electedIn(r.victim)
	return untilRepairedIf(s.DiskFull && !s.down && !r.isSilentTo(r.decider(), s))
}

// delayByScript is for a silent primary that has been sent a script. It counts as busy until timeouts.slow has passed.
func delayByScript(r *progressRun) time.Duration {
	if r.scripts && r.isSilentTo(r.witness, r.victim.primary()) {
		return defaultSlowTimeout
	}
	return 0
}

// delayByOverdueWrite is for a primary that answers again after a write has become overdue, while a replica has failed. A pending script
// keeps the write's connection open, and both wait for the replica's echo. The controller shares the backend.Fence of its proxy, which
// refuses all commands while a write is overdue. So it cannot store the marker that drops the replica.
func delayByOverdueWrite(r *progressRun) time.Duration {
	s := r.victim.primary()
	return untilRepairedIf(r.scripts && s == r.latePrimary && r.works(s) && r.witness == r.decider() && r.missesServer(r.victim))
}

// missedElection is for a replica that was out and did not answer after the end of its primary. The election assumes that such a replica has
// got no write since its drop (see mayBeAhead in package topology), although it may have gone on following.
func missedElection(r *progressRun, s *groupServer) bool { return r.unheard[s] }

// trackUnheard keeps unheard up to date. Call it after each change of a machine or a link, and after the end of a server.
func (r *progressRun) trackUnheard() {
	for _, s := range r.allServers() {
		if len(s.group.records()) == 0 { // its node is joining
			continue
		}
		primary := s.group.records()[0].Primary
		hasEnded := slices.ContainsFunc(s.group.listed, func(other *groupServer) bool { return slices.Contains(other.ended, primary) })
		if hasEnded && r.stateOf(s) == state.ReplicaOut && (s.down || r.isSilentTo(r.decider(), s)) {
			r.unheard[s] = true
		}
	}
}

// trackSilence keeps silentSince and latePrimary up to date. Call it after each change of a machine or a link.
func (r *progressRun) trackSilence() {
	for _, s := range r.victim.listed {
		if r.isSilentTo(r.witness, s) {
			r.silentSince[s] = cmp.Or(r.silentSince[s], r.w.Now())
			continue
		}
		if since, was := r.silentSince[s]; was && r.w.Now()-since >= defaultRequestTimeout && s == r.victim.primary() && s.hasAllWrites() {
			r.latePrimary = s
		}
		delete(r.silentSince, s)
	}
}

// electedIn returns the primary of a node as the controller sees it, which may not have stored a marker yet.
func (r *progressRun) electedIn(g *replicaGroup) *groupServer {
	if record := r.decider().statuses[g.key].Replication; record != nil && g.process(record.Primary) != nil {
		return g.process(record.Primary)
	}
	return g.primary()
}

// isSilentTo reports whether a server neither answers a proxy nor refuses its connections.
func (r *progressRun) isSilentTo(p *process, s *groupServer) bool {
	m := r.machineOf(s)
	return m.state == machineDead || m.state == machineFrozen || m.cut[r.homes[p.host]]
}

// missesServer reports whether a node's primary or one of its awaited replicas has failed, or has lost a link.
func (r *progressRun) missesServer(g *replicaGroup) bool {
	record, primary := g.records()[0], g.primary()
	return primary.RunID() != record.Primary || !r.works(primary) || slices.ContainsFunc(record.Awaited(), func(entry state.Replica) bool {
		s := g.process(entry.RunID)
		return s == nil || !r.works(s) || r.machineOf(s).cut[r.machineOf(primary)]
	})
}

// lacksOffsets reports whether an election may be unable to compare the positions of a node's servers in the replication stream. An
// append-only file has none. Dumps fail if a server has ended after a promotion or a restart, which begin a new stream, or if the primary has
// ended while a replica was away.
func (r *progressRun) lacksOffsets(g *replicaGroup) bool {
	return r.persistence != snapshotsOnly || r.unordered[g]
}

// keepsReplica reports whether a node in use leaves a server out because it may have later writes than the primary.
func (r *progressRun) keepsReplica(g *replicaGroup) bool {
	status := r.witness.statuses[g.key]
	return status.InUse && slices.ContainsFunc(status.Replication.Replicas, func(entry state.Replica) bool { return entry.Diverged })
}
