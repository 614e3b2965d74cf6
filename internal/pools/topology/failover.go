package topology

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"ringmain/internal/pools/advice"
	"ringmain/internal/pools/state"
	"ringmain/internal/pools/traits"
)

// This file gives a node another primary: after a failure, at a start, and for an operator.

// replacePrimary holds an election in a node that is not in use, and takes the first step of its outcome.
func (n *node) replacePrimary() {
	c := n.c
	s := n.server()
	before := n.record
	condition := s.condition
	found, b := n.elect()
	switch {
	case found.winner == nil:
		n.wait(found)
	case found.same:
		n.useAddress(found.winner.address)
	case found.lossless || found.winner.isReplica || n.forced != "":
		n.change(func(r *state.Replication) { r.Candidate = found.winner.address })
		n.log().Warn("a replica becomes the primary", "replica", found.winner.address)
	default:
		n.install(found.winner, false, b)
	}
	if n.record != before || s.condition != condition {
		n.publish()
	}
	if n.record != before && found.winner != nil {
		s.retry = c.world.Now()
	}
}

// elect asks all servers of the node, and decides. If their markers know more than the node's record, it takes the record from there.
func (n *node) elect() (outcome, *ballot) {
	c := n.c
	b := &ballot{servers: n.survey(), record: n.record, proven: true, avoid: c.started && !c.latest[n.slot].down.IsZero()}
	if problem := n.disown(b.servers); problem != "" {
		return outcome{waits: problem}, b
	}
	for _, found := range b.servers {
		if found.marker != nil {
			c.epoch = max(c.epoch, found.marker.Epoch)
		}
	}
	latest := latestRecord(b.servers)
	if n.record == nil || latest != nil && latest.Replication.IsLaterThan(n.record) {
		b.record = nil
		b.proven = false
		if latest != nil && n.server().Has(latest.Node().Address) { // otherwise, it is a dump of other servers
			b.record = n.fitted(latest.Replication, latest.Node().Address)
		}
	}
	if b.proven && n.record != nil {
		for k := range b.servers {
			n.noteGap(&b.servers[k])
		}
		b.record = n.record
		b.preferred = n.preferred(b.servers)
	}
	found := b.elect()
	isChosen := func(s *replicationStatus) bool { return s.address == n.forced }
	switch chosen, silent := b.find(isChosen), b.silent(isChosen); {
	case chosen != nil:
		found = outcome{winner: chosen}
	case silent != nil && n.handover == nil: // the operator has had the answer, so another server must not overwrite this one
		found = waitsFor(silent, b.furthest(anyServer))
	case n.forced != "":
		n.answer(fmt.Errorf("the server at %s does not answer", n.forced))
	}
	switch {
	case b.proven:
	case found.same && found.winner.record() == nil: // the primary has lost its marker, and may have dropped any replica
		n.use(markUnconfirmed(b.record, state.ReplicaAwaited))
	case found.winner != nil && b.record != nil:
		n.use(markUnconfirmed(b.record, state.ReplicaInSync))
	case found.winner != nil && (found.winner.isReplica || n.forced != ""):
		n.use(n.newRecord(""))
	default:
		n.use(nil)
	}
	return found, b
}

// preferred returns the value of ballot.preferred. It only asks the servers if there is a choice.
func (n *node) preferred(servers []replicationStatus) []string {
	var candidates []traits.Server
	for k := range servers {
		if mayBePromoted(n.record, &servers[k]) {
			candidates = append(candidates, traits.Server{Address: servers[k].address})
		}
	}
	if len(candidates) < 2 || n.record.HasUnconfirmed() {
		return nil
	}
	for k := range candidates {
		candidates[k].Traits, _ = n.readTraits(candidates[k].Address) // after an error, the earlier ones will do
	}
	return bestCandidates(n.record, candidates, traits.Traits{Memory: n.record.Memory})
}

// survey examines all servers of the node, with the present primary first. If their markers name further ones, it adds them to the node.
func (n *node) survey() (servers []replicationStatus) {
	s := n.server()
	addresses := s.Servers()
	for k := 0; k < len(addresses); k++ {
		found := examineServer(n.at(addresses[k]), addresses[k])
		servers = append(servers, found)
		if n.record != nil || found.record() == nil || !found.marker.Node().Has(found.address) || !n.mayOwn(found.marker) {
			continue
		}
		candidates := []string{found.marker.Node().Address}
		for _, entry := range found.record().Awaited() {
			if !n.c.started { // it may have been promoted before it could leave
				candidates = append(candidates, entry.Address)
			}
		}
		for _, address := range candidates {
			if !s.Has(address) && len(addresses) <= state.MaxReplicas {
				addresses = append(addresses, address)
				s.Replicas = state.NewAddresses(addresses[1:]...)
			}
		}
	}
	return servers
}

// mayOwn is owns for a Controller that may not know its pool yet.
func (n *node) mayOwn(m *state.Marker) bool {
	if n.c.id == "" {
		return m.Pool == n.c.set.Pool && m.Layout != nil
	}
	return n.owns(m)
}

// disown makes the markers of other nodes count as mere data, and returns a clause about the node if it cannot tell which these are.
func (n *node) disown(servers []replicationStatus) (problem string) {
	var first *replicationStatus
	for k := range servers {
		found := &servers[k]
		switch {
		case found.marker == nil:
		case !n.mayOwn(found.marker):
			found.marker = nil
			found.keys++
		case first == nil:
			first = found
		case n.c.id != "":
		case first.marker.Identity().Differs(found.marker.Identity(), true, ""), !first.marker.Node().Overlaps(found.marker.Node()):
			return fmt.Sprintf("has servers from different nodes or pools, at %s and %s: correct the addresses, then restart Ringmain",
				first.address, found.address)
		}
	}
	return ""
}

// fitted returns a copy of a record, with entries for the present servers. primary is the address of its primary.
func (n *node) fitted(recorded *state.Replication, primary string) *state.Replication {
	r := recorded.Clone()
	r.Serial++
	r.Candidate = ""
	r.Held = false
	r.Replicas = nil
	for _, address := range n.server().WithPrimary(primary).Replicas.List() {
		r.Replicas = append(r.Replicas, cmp.Or(recorded.Replica(address), newReplica(address)))
	}
	return r
}

// markUnconfirmed returns a copy of a record from a marker. The replicas in sync get the state inSync. All awaited ones have yet to confirm that they
// were not promoted, see node.drop.
func markUnconfirmed(r *state.Replication, inSync state.ReplicaState) *state.Replication {
	next := r.Clone()
	for _, entry := range r.Awaited() {
		if entry.State == state.ReplicaInSync {
			entry.State = inSync
		}
		entry.Unconfirmed = true
		next.Set(entry)
		next.Readable = false // such reads need no echo
	}
	return next
}

// wait tells operators why the node has no primary.
func (n *node) wait(found outcome) {
	s := n.server()
	reason := found.waits
	if entry, found := n.record.OnlyCopyWithGap(); found {
		reason += ". Its replica at " + entry.Address + " " + entry.Audit.Gap.Clause()
	}
	if found.candidate != nil {
		reason += fmt.Sprintf(". To accept lost writes and go on with the %s at %s, stop the other servers and run: %s",
			advice.Counted(found.candidate.keys, "key"), found.candidate.address, n.forceCommand(found.candidate.address))
	}
	if state.Untyped(reason) != s.condition {
		s.condition = state.Untyped(reason)
		n.log().Error("the node is not in use: it " + reason)
	}
}

// useAddress makes the calls for the slot go to one of the node's servers.
func (n *node) useAddress(address string) {
	c := n.c
	s := n.server()
	if s.Address == address {
		return
	}
	known := c.known[c.member(n.slot)]
	delete(c.known, c.member(n.slot))
	s.Listed = s.WithPrimary(address)
	if known {
		c.known[c.member(n.slot)] = true
	}
	s.killed = false
	c.lists.Connect(n.slot, s.Listed)
	c.latest[n.slot] = report{}
	n.healthFrom = c.world.Now().Add(healthDelay)
}

// subscribeTime is how long the proxies of a fleet get to subscribe on the new primary in a planned failover, before anybody can publish
// there. One that takes longer disconnects its subscribers. After a failure, they subscribe during the wait for the permits.
const subscribeTime = 400 * time.Millisecond

// promote takes the next step that makes the heir the primary. It can repeat each, so a successor continues.
func (n *node) promote() {
	c := n.c
	s := n.server()
	heir := n.record.Candidate
	if s.state == up {
		ready, err := n.quieten()
		if err != nil {
			n.abandonHeir(err)
		}
		if !ready {
			return
		}
	}
	found := n.detach(heir)
	n.noteGap(&found)
	lossless := mayBePromoted(n.record, &found) && !n.record.HasUnconfirmed() && n.forced != heir
	if !found.answers() {
		n.abandonHeir(found.err)
		return
	}
	if !mayBePromoted(n.record, &found) && n.forced != heir { // the next election decides what its data is worth
		gap := n.record.Replica(heir).Audit.Gap
		n.abandonHeir(errors.New("it " + cmp.Or(gap.Clause(), "has been restarted, or has not kept the data of its primary")))
		return
	}
	// The former primary gets no echo any more. But proxies may still read from replicas or their near caches.
	effective, err := n.isEffective(heir)
	if err != nil {
		n.abandonHeir(err)
	}
	if !effective {
		return
	}
	failed := s.Address
	if s.state == up {
		failed = ""
		s.state = unserved
		s.condition = state.Condition{Code: state.SwitchingOver}
		s.since = c.world.Now()
		c.beginRecord(s)
	}
	before := n.record
	former := state.Replica{Address: s.Address, State: state.ReplicaInSync, RunID: before.Primary}
	former.Audit = state.Audit{RunID: before.Primary, Counters: n.primaryCounters}
	n.install(&found, lossless, nil)
	if lossless {
		n.change(func(r *state.Replication) {
			inherit(r, before, &found, former, failed == "")
			for _, entry := range r.InSync() {
				entry.Audit.MaySkip = entry.Audit.MaySkip || traits.MaySkip(n.profileOf(entry.Address).traits, n.profileOf(heir).traits)
				r.Set(entry)
			}
		})
	}
	if failed == "" { // later, this would close the new connections of the held commands
		_ = c.killOthers(n.slot) // bringBack tries again
	}
	c.agreement.commitRequests() // a successor must know the primary before its marker says so
	subscribed := c.world.Now().Add(subscribeTime)
	n.attachAtOnce(failed)
	if failed == "" && c.agreement.terms().notices {
		for c.world.Now().Before(subscribed) && c.world.Wait(subscribed) {
		}
	}
	n.change(func(r *state.Replication) { r.Held = false })
	s.retry = c.world.Now().Add(lookInterval)
	if c.bringBack(n.slot) {
		n.answer(nil)
		return
	}
	n.publish()
	n.answer(fmt.Errorf("the server at %s is the primary, but is not in use yet: %s", heir, cmp.Or(s.trouble, "it "+n.c.clause(n.slot))))
}

// inherit completes the first record of an heir that has all acknowledged writes. The other servers that have them stay in sync, so they
// can take over if the heir fails at once. former is the entry for the primary of the record before, and planned is set if that has not failed.
func inherit(r *state.Replication, before *state.Replication, heir *replicationStatus, former state.Replica, planned bool) {
	r.Former = before.Primary
	r.FormerReplID = heir.previous
	r.ReplID = heir.history
	r.Settings = before.Settings
	for _, entry := range before.InSync() {
		r.Set(entry)
	}
	if planned {
		r.Set(former)
	}
}

// quieten reports whether a primary in use has no pending commands any more, and its replicas have all.
func (n *node) quieten() (ready bool, err error) {
	ready, err = n.isEffective(n.server().Address)
	if !ready {
		return false, err
	}
	n.c.agreement.finishCommands(n.slot)
	if n.forced == "" {
		err = n.awaitReplicas()
	}
	return err == nil, err
}

// detach makes a server a primary, and returns what it says afterwards. What it has said before proves nothing.
func (n *node) detach(address string) replicationStatus {
	ask := n.at(address)
	err := n.closeEarlier(ask)
	if err == nil {
		err = n.prepareCandidate(address)
	}
	if err == nil {
		err = ask.Do("REPLICAOF", "NO", "ONE")
	}
	if err != nil {
		return replicationStatus{address: address, err: err}
	}
	return examineServer(ask, address)
}

// abandonHeir ends a failover. The heir has served nothing, and no write was acknowledged without it.
func (n *node) abandonHeir(cause error) {
	heir := n.record.Candidate
	n.change(func(r *state.Replication) {
		r.Candidate = ""
		r.Held = false
	})
	n.publish()
	n.log().Warn("a replica could not become the primary", "replica", heir, "cause", cause)
	n.answer(fmt.Errorf("the server at %s could not become the primary: %w", heir, cause))
}

// answer ends the operator's request, if there is one. n may be nil.
func (n *node) answer(err error) {
	if n == nil {
		return
	}
	n.forced = ""
	if n.handover != nil {
		n.handover.finish(err)
		n.handover = nil
	}
}

// install begins the term of a new primary. b is the ballot that has elected a server which has not been a replica, or nil.
func (n *node) install(winner *replicationStatus, lossless bool, b *ballot) {
	before := n.record
	forced := n.forced == winner.address
	n.useAddress(winner.address)
	r := n.newRecord(winner.runID)
	r.Guarded = before == nil && winner.marker == nil // no proxy has used it yet
	if before != nil {
		r.Guarded = before.Guarded
		r.Held = before.Held
		r.Memory = before.Memory
		r.Setups = before.Setups
	}
	for k := range r.Replicas {
		entry := &r.Replicas[k]
		entry.Diverged = before != nil && !forced && (before.Replica(entry.Address).Diverged || b != nil && b.mayBeAhead(entry.Address, winner))
		entry.New = !forced && (before == nil || before.Replica(entry.Address).New)
		if before != nil {
			entry.Audit = before.Replica(entry.Address).Audit
		}
		if before != nil && hasGap(before, winner) { // a partial resync would keep what the winner lacks
			entry.Audit.Gap = cmp.Or(entry.Audit.Gap, state.GapPossible)
		}
	}
	n.use(r)
	if before != nil {
		n.log().Warn("the node has a new primary", "lossless", lossless, "term", r.Term)
	}
}

// mayBeAhead reports whether the server at an address may have acknowledged writes that a restarted winner lacks.
func (b *ballot) mayBeAhead(address string, winner *replicationStatus) bool {
	if winner.record() != nil && winner.record().Replica(address).Diverged {
		return true
	}
	if found := b.find(func(s *replicationStatus) bool { return s.address == address }); found != nil {
		awaitsCopy := found.isReplica && found.keys == 0 // the former primary may have sent it before its end
		return awaitsCopy || !found.isCoveredBy(winner)
	}
	// The winner has all of a replica that was out when it saved its data, unless that one has been attached since.
	return winner.record() == nil || b.record.IsLaterThan(winner.record()) || b.record.Replica(address).State != state.ReplicaOut
}

// attachAtOnce attaches the other servers. Those that catch up within a moment are in sync, and no command waits for the rest. No proxy
// uses the new primary yet, so this needs no wait for permits. failed is the address of a server to leave out, or "".
func (n *node) attachAtOnce(failed string) {
	address := n.server().Address
	var entries []state.Replica
	for _, entry := range n.record.Replicas {
		if entry.Address == failed { // it could delay the node by a timeout
			continue
		}
		primary := pollServer(n.at(address), address)
		if primary.runID != n.record.Primary {
			return
		}
		out := state.Replica{Address: entry.Address, State: state.ReplicaOut, Diverged: entry.Diverged, New: entry.New, Audit: entry.Audit}
		entries = append(entries, n.attach(out, &primary))
	}
	primary := pollServer(n.at(address), address)
	until := n.c.world.Now().Add(catchUpTime / 2)
	for k, entry := range entries {
		resumes := entry.State == state.ReplicaJoining && entry.Audit.Gap == state.NoGap
		if resumes && primary.runID == n.record.Primary && n.record.Guarded && n.catchesUp(entry, &primary, until) {
			entries[k].State = state.ReplicaInSync
		}
	}
	if again := pollServer(n.at(address), address); again.runID != n.record.Primary { // those in sync must take over
		return
	}
	n.change(func(r *state.Replication) {
		r.ReplID = primary.history
		for _, entry := range entries {
			r.Set(entry)
		}
	})
}

// locate is replacePrimary for a start. It changes nothing on the servers, which may be another pool's. If the node must wait, it has
// no record.
func (n *node) locate() {
	n.use(nil)
	found, b := n.elect()
	if found.winner == nil {
		n.wait(found)
		return
	}
	n.mustDetach = found.winner.isReplica
	if found.same {
		n.useAddress(found.winner.address)
	} else {
		n.install(found.winner, false, b)
	}
	if n.mustDetach { // the health checks take a replica for down, and calls would fail until it is detached
		n.c.lists.Connect(n.slot, n.server().Listed)
	}
	n.healthFrom = n.c.world.Now().Add(healthDelay)
}

// establish completes locate for a server of this pool. n may be nil.
func (n *node) establish() error {
	if n == nil || !n.mustDetach {
		return nil
	}
	found := n.detach(n.server().Address)
	return cmp.Or(found.err, n.checkPrimary(found.runID))
}

// locateAll calls locate for all nodes with replicas.
func (u *startup) locateAll() {
	for i := range u.c.servers {
		if n := u.c.nodeIn(i); n != nil {
			n.locate()
		}
	}
}

// locateNew finds the primary of a node that is about to join in an empty slot, which stays empty. It returns the node's entry with this
// primary, and nil for a node without replicas.
func (c *Controller) locateNew(slot int, new state.Listed) (state.Listed, *node, error) {
	c.servers[slot] = server{Listed: new, state: unserved}
	defer func() { c.servers[slot] = server{state: unserved} }()
	n := c.nodeIn(slot)
	if n == nil {
		return new, nil, nil
	}
	found, b := n.elect()
	if copies := b.latestCopies(found); copies != nil && n.server().SameServers(new) {
		detached := n.detach(copies.address)
		if !detached.answers() {
			return new, nil, fmt.Errorf("the server at %s %s", copies.address, detached.trouble())
		}
		found.winner = &detached
	}
	if found.winner == nil || found.winner.isReplica || !n.server().SameServers(new) {
		problem := cmp.Or(found.waits, "has servers that belong to another node")
		return new, nil, state.Refused(fmt.Sprintf("the new node %q %s. Check its servers with ringmain check --servers", new.Name, problem))
	}
	n.use(nil)
	n.install(found.winner, false, b)
	for k := range n.record.Replicas {
		n.record.Replicas[k].New = false // they may have copies from an earlier attempt
	}
	return n.server().Listed, n, nil
}

// latestCopies returns the server to promote in a joining node whose primary has failed in an earlier attempt, or nil. No client's write
// was acknowledged there, so it needs no proof that it has all. What becomes of its keys is decided when it joins.
func (b *ballot) latestCopies(found outcome) *replicationStatus {
	if found.winner != nil && !found.winner.isReplica || b.silent(anyServer) != nil {
		return nil
	}
	best := b.furthest(anyServer)
	if best.marker == nil || !best.marker.HasOnlyCopies() && best.marker.Phase != state.Switching {
		return nil
	}
	return best
}
