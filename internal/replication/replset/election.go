package replset

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file holds the elections of a node that is not in use. ballot.go has their rules.

// holdElection asks all servers, and takes the first step of the outcome.
func (n *Node) holdElection() {
	if !n.view.HasWeight {
		n.awaitElection()
		return
	}
	n.elect(func(found outcome, b *ballot) {
		n.waits = state.Condition{}
		switch {
		case found.winner == nil:
			n.explainWait(found)
			n.awaitElection()
		case found.same:
			n.followPrimary(found.winner.Address)
			n.publish()
			n.comeBack(false)
		case found.winner.IsReplica && !mayBePromoted(n.record, found.winner) && n.forced == "":
			n.detach(found.winner.Address, func(*Status) { n.awaitElection() }) // it can still get writes until then, or a full copy
		case found.lossless || found.winner.IsReplica || n.forced != "":
			n.change(func(r *state.Replication) { r.Candidate = found.winner.Address })
			n.log(slog.LevelWarn, "a replica becomes the primary", "replica", found.winner.Address)
			n.promote()
		default:
			n.beginTerm(found.winner, false, b)
			n.publish()
			n.comeBack(false)
		}
	})
}

// followPrimary is for a primary that has kept its role. If it now answers at a replica's address, their host names were swapped, and
// the entry of that replica gets the other one.
func (n *Node) followPrimary(address string) {
	former := n.entry.Address
	n.entry = n.entry.WithPrimary(address)
	if n.record.Replica(address).State == "" || n.record.Replica(former).State != "" {
		return
	}
	n.change(func(r *state.Replication) {
		moved := r.Replica(address)
		moved.Address = former
		r.Replicas = append(r.Replicas, moved)
		fit(r, n.entry.Replicas)
	})
}

// awaitElection enters the phase Waiting.
func (n *Node) awaitElection() {
	n.enter(Waiting)
	n.releaseCommands()
	n.publish()
	n.at(n.now.Add(n.view.PollInterval), n.holdElection)
	if n.order != nil && n.order.begun {
		n.answer(n.notInUse())
	}
	n.resumeOrder()
}

// elect asks all servers of the node, and decides. If their markers know more than the node's record, it takes the record from there.
func (n *Node) elect(then func(outcome, *ballot)) {
	n.survey(n.ask, func(servers []Status) {
		b := &ballot{servers: servers, record: n.record, proven: true, refusals: n.view.Refusals}
		if mixed := n.disown(servers); mixed.waits != "" {
			then(mixed, b)
			return
		}
		n.noteEpochs(servers)
		n.disownRivals(servers)
		latest := latestRecord(servers)
		if n.isUnpublished(latest, servers) {
			n.use(n.recordIn(latest))
		}
		if n.record == nil || latest != nil && latest.Replication.IsLaterThan(n.record) {
			b.proven = false
			b.record = n.recordIn(latest)
			n.vetNewNode(b, func(refusal outcome) {
				if refusal.waits != "" {
					then(refusal, b)
				} else {
					then(n.decide(b), b)
				}
			})
			return
		}
		for k := range servers {
			n.noteGap(&servers[k])
		}
		b.record = n.record
		n.findPreferred(b, func() { then(n.decide(b), b) })
	})
}

// vetNewNode calls then with the reason to wait if a node that has never served has a server with a saved role, and otherwise with zero.
// A missing primary comes first, because that server may then have the only copy.
func (n *Node) vetNewNode(b *ballot, then func(outcome)) {
	var refusal outcome
	var asked []*Status
	hasServed := n.record != nil || slices.ContainsFunc(b.servers, func(s Status) bool { return s.Marker != nil })
	wouldBegin := !hasServed && b.electFirst().winner != nil
	for k := range b.servers {
		s := &b.servers[k]
		hasReplicated := s.IsReplica || strings.Trim(s.PreviousReplID, "0") != ""
		if hasReplicated && wouldBegin && n.forced == "" && n.view.Refusals.SavedRole != "" {
			asked = append(asked, s)
		}
	}
	forAll(asked, func(_ int, s *Status, done func()) {
		n.ask(Review{Address: s.Address, Known: n.Traits(s.Address)}, func(r Result) {
			if r.Err == nil && r.Past.SavedRole(s).IsCertain() && (refusal.about == nil || s.Address < refusal.about.Address) {
				refusal = outcome{waits: state.NewWithSavedRole, about: s, detail: n.view.Refusals.SavedRole}
			}
			done()
		})
	}, func() { then(refusal) })
}

// disownRivals makes the markers of rivals count as mere data, as long as a server may have the data that the clients have last seen.
// Only a record with which the node has served shows which data that is: one from the store may be outdated.
func (n *Node) disownRivals(servers []Status) {
	if n.servesFrom.IsZero() || n.record == nil || n.forced != "" {
		return
	}
	b := ballot{servers: slices.Clone(servers), record: n.record, proven: true}
	for k := range b.servers {
		if s := &b.servers[k]; s.isRivalOf(n.record) && !b.hasProcess(s.record().Primary) {
			s.dropMarker()
		}
	}
	hasSeenData := func(s *Status) bool { return s.record() != nil && n.record.HasAllWritesOf(s.record().Primary) }
	found := b.elect()
	goesOn := found.winner != nil && (found.lossless || hasSeenData(found.winner))
	waits := found.winner == nil && (found.waits == state.AwaitsServer || b.find(hasSeenData) != nil)
	if goesOn || waits {
		copy(servers, b.servers)
	}
}

// isUnpublished reports whether a marker has a change that the previous coordinator has committed, but not published. No proxy has acted on
// it, so it is as proven as the plan's record. m may be nil.
func (n *Node) isUnpublished(m *state.Marker, servers []Status) bool {
	r := n.record
	if m == nil || n.isByPredecessor == nil || r != n.inherited || r.HasUnconfirmed() || !m.Replication.IsLaterThan(r) {
		return false
	}
	keepsPrimary := m.Replication.Term == r.Term && m.Replication.Primary == r.Primary && n.entry.Has(m.Node().Address)
	// A replica's marker is not enough: a sole proxy may have served since, and dropped that replica.
	isOnPrimary := slices.ContainsFunc(servers, func(s Status) bool { return s.Marker == m && s.RunID == r.Primary })
	return keepsPrimary && isOnPrimary && n.isByPredecessor(m)
}

// noteEpochs makes the next term later than the markers of some servers, from which disown has removed those of other nodes.
func (n *Node) noteEpochs(servers []Status) {
	for _, found := range servers {
		if found.Marker != nil {
			n.epoch = max(n.epoch, found.Marker.Epoch)
		}
	}
}

// recordIn returns the record in a marker, with entries for the present servers. It returns nil if there is no marker, or if it is
// from a dump of other servers.
func (n *Node) recordIn(m *state.Marker) *state.Replication {
	if m == nil || !n.entry.Has(m.Node().Address) {
		return nil
	}
	r := m.Replication.Clone()
	r.Serial++
	r.Candidate = ""
	r.Held = false
	fit(r, n.entry.WithPrimary(m.Node().Address).Replicas)
	return r
}

// findPreferred sets ballot.preferred. It only asks the servers if there is a choice.
func (n *Node) findPreferred(b *ballot, then func()) {
	var addresses []string
	for k := range b.servers {
		if mayBePromoted(n.record, &b.servers[k]) {
			addresses = append(addresses, b.servers[k].Address)
		}
	}
	if len(addresses) < 2 || n.record.HasUnconfirmed() {
		then()
		return
	}
	n.readTraits(addresses, func() {
		var candidates []traits.Server
		for _, address := range addresses {
			candidates = append(candidates, traits.Server{Address: address, Traits: n.Traits(address)})
		}
		b.preferred = bestCandidates(n.record, candidates, traits.Traits{Memory: n.record.Memory}, n.view.NeedRewrite)
		then()
	})
}

// decide returns the outcome of a complete ballot, in which an operator's choice comes first. If the node's record is not proven, it
// replaces it by what the winner needs.
func (n *Node) decide(b *ballot) outcome {
	b.avoid = n.view.Started && !n.view.Down.IsZero()
	found := b.elect()
	isChosen := func(s *Status) bool { return s.Address == n.forced }
	switch chosen, silent := b.find(isChosen), b.silent(isChosen); {
	case chosen != nil:
		found = outcome{winner: chosen}
	case silent != nil && (n.order == nil || !n.order.begun): // the operator has had the answer, so no other server may overwrite this one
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
	case found.winner != nil && (found.winner.IsReplica || n.forced != ""):
		n.use(n.newRecord(""))
	default:
		n.use(nil)
	}
	n.elected = found.winner
	return found
}

// markUnconfirmed returns a copy of a record from a marker. The replicas in sync get the state inSync. All awaited ones have yet to
// confirm that they were not promoted, see Node.drop.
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

// survey inspects all servers of the node. The present primary comes first, so the others say at least what they had when it answered
// or failed. If their markers name further servers, survey adds these to the node.
func (n *Node) survey(ask asker, then func([]Status)) {
	var servers []Status
	var inspect func(addresses []string)
	inspect = func(addresses []string) {
		found := make([]Status, len(addresses))
		forAll(addresses, func(k int, address string, done func()) {
			ask(Inspect{Address: address}, func(r Result) {
				found[k] = r.Status
				done()
			})
		}, func() {
			servers = append(servers, found...)
			for k := range found {
				n.addNamedServers(&found[k])
			}
			rest := slices.DeleteFunc(n.entry.Servers(), func(address string) bool {
				return slices.ContainsFunc(servers, func(s Status) bool { return s.Address == address })
			})
			if len(rest) > 0 {
				inspect(rest)
			} else {
				then(servers)
			}
		})
	}
	inspect([]string{n.entry.Address})
}

// addNamedServers adds the servers to a node without a record that may be its primary by the marker of one of its own.
func (n *Node) addNamedServers(found *Status) {
	if n.record != nil || found.record() == nil || !found.Marker.Node().Has(found.Address) || !n.mayOwn(found.Marker) {
		return
	}
	named := []string{found.Marker.Node().Address}
	for _, entry := range found.record().Awaited() {
		if !n.view.Started { // it may have been promoted before it could leave
			named = append(named, entry.Address)
		}
	}
	for _, address := range named {
		if replicas := n.entry.Replicas.List(); !n.entry.Has(address) && len(replicas) < state.MaxReplicas {
			n.entry.Replicas = state.NewAddresses(append(replicas, address)...)
		}
	}
}

// mayOwn reports whether a marker can be this node's. Until the pool's id is known, the pool's name decides.
func (n *Node) mayOwn(m *state.Marker) bool {
	if !n.view.HasID {
		return m.Pool == n.view.Pool && m.Layout != nil
	}
	return n.owns(m)
}

// disown makes the markers of other nodes count as mere data. If it cannot tell which these are, the result says why the node waits.
func (n *Node) disown(servers []Status) outcome {
	var first *Status
	for k := range servers {
		found := &servers[k]
		switch {
		case found.Marker == nil:
		case !n.mayOwn(found.Marker):
			found.dropMarker()
		case first == nil:
			first = found
		case n.view.HasID:
		case first.Marker.Identity().Differs(found.Marker.Identity(), true, ""), !first.Marker.Node().Overlaps(found.Marker.Node()):
			return outcome{waits: state.MixedNodes, about: first, other: found}
		}
	}
	return outcome{}
}
