package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
	"ringmain/internal/pools/traits"
)

// This file takes the replicas of a primary in use through their states.

// watch is what a node remembers about a server from one look to the next.
type watch struct {
	// target is an offset that the primary had at the time since or later, and that the replica has not reached yet. since is zero if
	// there is none.
	target int64
	since  time.Time
	// failing is when the replica began to fail, or zero.
	failing time.Time
	// leaves is the reason for a drop that waits for the permits, or "".
	leaves string
	// retry is the earliest time for the next attempt to attach it.
	retry time.Time
	// review is the time of its next review.
	review time.Time
	// saves is profile.saves of the primary when the replica got its password. needsLogin is set if it must get another one.
	saves      int64
	needsLogin bool
}

const (
	// maxLag is how long replies may wait for a replica, before it is dropped.
	maxLag = 2 * time.Second
	// joinLag is the longest lag with which a replica becomes awaited.
	joinLag = maxLag / 4
	// linkTime is how long a replica may need to connect, including the delay before a full copy.
	linkTime = 20 * time.Second
	// catchUpTime limits the waits during which commands wait, too.
	catchUpTime = 500 * time.Millisecond

	notAttached = "is not attached yet"
)

func (n *node) watchOf(address string) *watch {
	if n.watches[address] == nil {
		n.watches[address] = &watch{}
	}
	return n.watches[address]
}

// tendReplicas looks at the primary and at each replica.
func (n *node) tendReplicas() {
	c := n.c
	s := n.server()
	asked := c.world.Now()
	primary := pollServer(n.at(s.Address), s.Address)
	switch {
	case !primary.answers():
		if n.hasLostItsLink() {
			c.takeOut(n.slot, state.Condition{Code: state.PrimaryLost})
		}
	case primary.runID != s.runID:
		c.takeOut(n.slot, state.Condition{Code: state.Restarted})
	case primary.isReplica:
		c.takeOut(n.slot, state.Condition{Code: state.PrimaryDemoted})
	case n.prepare() == nil:
		n.primaryCounters = primary.counters
		n.reviewPrimary(&primary)
		for _, entry := range n.record.Replicas {
			if s.state == up {
				n.tendReplica(entry, &primary, asked)
			}
		}
		if s.state == up && n.isUnstored {
			_ = n.commit(func(*state.Replication) {}) // after an error, the next look tries again
		}
		if s.state == up {
			n.relieve()
		}
	}
}

// hasLostItsLink reports whether a replica in sync is a second witness of the primary's end. A primary that is merely busy keeps its links.
func (n *node) hasLostItsLink() bool {
	return slices.ContainsFunc(n.record.InSync(), func(entry state.Replica) bool {
		found := pollServer(n.at(entry.Address), entry.Address)
		return found.runID == entry.RunID && found.isReplica && !found.linked && !found.syncing
	})
}

// prepare brings the parts of the record up to date that are about no single replica.
func (n *node) prepare() error {
	c := n.c
	if n.record == nil {
		n.use(n.newRecord(n.server().runID))
	}
	minCopies, readable := c.set.Copies.Policy()
	isUnaudited := func(entry state.Replica) bool { return entry.Audit.RunID == "" }
	readable = readable && !n.record.HasUnconfirmed() && !slices.ContainsFunc(n.record.InSync(), isUnaudited)
	if minCopies != n.record.MinCopies || readable != n.record.Readable {
		err := n.commit(func(r *state.Replication) {
			r.MinCopies = minCopies
			r.Readable = readable
		})
		if err != nil {
			return err
		}
	}
	if n.record.Readable {
		n.mayBeRead = true
	} else if n.mayBeRead {
		effective, _ := n.isEffective(n.server().Address) // after an error, the next look tries again
		n.mayBeRead = !effective
	}
	if n.record.Guarded {
		return nil
	}
	n.publish()
	if err := c.nodes.Guard(n.slot); err != nil {
		return err
	}
	return n.commit(func(r *state.Replication) { r.Guarded = true })
}

// tendReplica takes the next step for a replica. The primary was asked for its standpoint at the time asked.
func (n *node) tendReplica(entry state.Replica, primary *replicationStatus, asked time.Time) {
	w := n.watchOf(entry.Address)
	switch {
	case entry.Unconfirmed:
		n.confirm(entry)
		return
	case entry.State == state.ReplicaOut:
		n.tendOut(entry, primary)
		return
	case w.leaves != "":
		n.drop(entry, w.leaves)
		return
	}
	found := pollServer(n.at(entry.Address), entry.Address)
	entry, stays := n.audit(entry, &found, primary)
	if !stays {
		return
	}
	if w.since.IsZero() {
		w.target = primary.offset
		w.since = asked
	}
	since := w.since
	reached := found.follows(primary) && found.offset >= w.target
	if reached {
		w.since = time.Time{}
	}
	if fault := n.faultOf(entry, &found, primary, reached); fault != "" {
		n.drop(entry, fault)
	} else if reached {
		n.advance(entry, primary, since)
	}
}

// audit stores the next audit of a replica that is not out, and drops it for a gap. stays is false if this look must do no more.
func (n *node) audit(entry state.Replica, found, primary *replicationStatus) (next state.Replica, stays bool) {
	if found.runID != entry.RunID { // faultOf drops it, and attach looks at its next process
		return entry, true
	}
	next = entry.WithAudit(n.reviewReplica(auditAfterCopy(entry.Audit, found, primary), found, primary))
	drops := !next.Audit.Copying && dropsForGap(n.record, next)
	if next != entry && n.commit(func(r *state.Replication) { r.Set(next) }) != nil {
		return entry, false
	}
	if drops {
		n.drop(next, next.Audit.Gap.Clause()+", and needs a full copy")
	}
	return next, !drops
}

// noteGap adds the gap that a server shows to the record, without the primary. The caller must publish the record.
func (n *node) noteGap(found *replicationStatus) {
	entry := n.record.Replica(found.address)
	if audit := auditAfter(entry.Audit, found); entry.IsAwaited() && audit.Gap != entry.Audit.Gap {
		n.change(func(r *state.Replication) { r.Set(entry.WithAudit(audit)) })
		n.isUnstored = true
		n.log().Warn("a replica cannot take over", "replica", entry.Address, "reason", "it "+audit.Gap.Clause())
	}
}

// faultOf returns why a replica must be dropped now, or "". reached is set if it has reached the target of its watch.
func (n *node) faultOf(entry state.Replica, found, primary *replicationStatus, reached bool) string {
	w := n.watchOf(entry.Address)
	now := n.c.world.Now()
	if found.follows(primary) || found.syncing && !entry.IsAwaited() {
		w.failing = time.Time{}
	} else if w.failing.IsZero() {
		w.failing = now
	}
	switch {
	case !found.answers():
		if now.Sub(w.failing) < lookInterval/2 { // it may only have closed one connection
			return ""
		}
		if primary.followers >= len(n.record.Awaited()) && entry.IsAwaited() && !n.c.agreement.findsSilent(entry.Address) {
			return "" // the others may reach it, and need it in place of the primary
		}
		return found.trouble()
	case found.runID != entry.RunID:
		return "has been restarted"
	case !found.isReplica && entry.RunID == n.record.Former:
		return notAttached
	case !found.isReplica:
		return "has been promoted by somebody else"
	case found.upstream != primary.address && n.server().Has(found.upstream):
		return "still follows the former primary"
	case entry.IsAwaited() && !found.follows(primary):
		return "has lost its link to the primary"
	case entry.IsAwaited() && !reached && now.Sub(w.since) > maxLag:
		return fmt.Sprintf("lags more than %v behind", maxLag)
	case !found.canResume(primary) && traits.RejectsFullCopy(n.profileOf(entry.Address).traits, n.profileOf(primary.address).traits):
		return "needs a full copy that it cannot load"
	case !w.failing.IsZero() && now.Sub(w.failing) > linkTime:
		return "cannot connect to the primary at " + primary.address + ": see its log"
	case n.announcesStop(entry.Address):
		return aboutToStop
	}
	return ""
}

// advance gives a replica its next state if that is due. It has all that the primary had at the time since.
func (n *node) advance(entry state.Replica, primary *replicationStatus, since time.Time) {
	switch entry.State {
	case state.ReplicaJoining:
		if n.c.world.Now().Sub(since) > joinLag {
			return
		}
		entry.State = state.ReplicaAwaited
		if n.commit(func(r *state.Replication) { r.Set(entry) }) == nil {
			_, _ = n.isEffective(primary.address) // begins the wait; after an error, the next look tries again
		}
	case state.ReplicaAwaited:
		// From the time effective on, all writes wait for the replica. And it has all earlier ones.
		if effective, _ := n.isEffective(primary.address); !effective || since.Before(n.effective) {
			return
		}
		if n.shareSettings(entry.Address) != nil {
			return
		}
		entry.State = state.ReplicaInSync
		err := n.commit(func(r *state.Replication) {
			r.Set(entry)
			r.ReplID = primary.history
		})
		if err == nil {
			n.log().Info("replica is in sync", "replica", entry.Address)
		}
	}
}

// drop takes the next step after which replies no longer wait for a replica. It takes none unless the primary answers, so a
// replica that has lost its link to a dead primary stays in sync.
//
// A replica in sync first becomes merely awaited. The primary may store a marker without confirming it, and the replica is then promoted.
// A start that reaches only this former primary must still wait for the replica.
func (n *node) drop(entry state.Replica, reason string) {
	w := n.watchOf(entry.Address)
	if entry.State == state.ReplicaInSync {
		entry.State = state.ReplicaAwaited
		if n.commit(func(r *state.Replication) { r.Set(entry) }) != nil {
			return
		}
		w.leaves = reason
	}
	if entry.State == state.ReplicaAwaited && n.mayBeRead { // it must not miss a write while a proxy reads there
		if effective, _ := n.isEffective(n.server().Address); !effective {
			return
		}
	}
	out := state.Replica{Address: entry.Address, State: state.ReplicaOut, Reason: reason, Condition: state.Untyped(reason), Audit: entry.Audit}
	out.Audit.Copying = false
	if n.commit(func(r *state.Replication) { r.Set(out) }) != nil {
		return
	}
	*w = watch{}
	if p := n.profileOf(entry.Address); entry.Audit.Gap != state.NoGap {
		p.relapses = p.relapses.after(entry.RunID, n.c.world.Now())
	}
	n.log().Warn("replica is out", "replica", entry.Address, "reason", "it "+reason, "copies", 1+len(n.record.InSync()))
}

// confirm finds out whether a replica has replaced the primary before this Controller began. Until then, it must stay awaited: if it
// has, the former primary gets no echo, and so acknowledges nothing.
func (n *node) confirm(entry state.Replica) {
	silent, successor := n.findSuccessor(entry)
	switch {
	case successor != "":
		n.c.takeOut(n.slot, state.Condition{Code: state.Superseded, Address: successor})
		return
	case silent != "":
		subject := "does not answer, and"
		if silent != entry.Address {
			subject = "has been restarted, and the server at " + silent + " does not answer, which"
		}
		entry.Reason = fmt.Sprintf("%s may have replaced the primary, so commands wait. Bring it back. If it is "+
			"stopped and has not done so, run: %s", subject, n.forceCommand(n.server().Address))
	default:
		entry.Unconfirmed = false
		entry.Reason = ""
	}
	entry.Condition = state.Untyped(entry.Reason)
	if entry != n.record.Replica(entry.Address) && n.commit(func(r *state.Replication) { r.Set(entry) }) == nil && entry.Unconfirmed {
		n.log().Error("the node waits for a replica", "replica", entry.Address, "reason", "it "+entry.Reason)
	}
}

// findSuccessor asks an unconfirmed replica whether there is a later term. A restarted one may have forgotten that, and passed its role
// on, so all other servers are asked then. The results are the address of a server that does not answer, or of one with a later term.
func (n *node) findSuccessor(entry state.Replica) (silent, successor string) {
	addresses := []string{entry.Address}
	for k := 0; k < len(addresses); k++ {
		ask := n.at(addresses[k])
		if n.closeEarlier(ask) != nil {
			return addresses[k], ""
		}
		found := examineServer(ask, addresses[k])
		switch {
		case !found.answers():
			return found.address, ""
		case found.record() != nil && n.owns(found.marker) && found.record().Term > n.record.Term:
			return "", found.address
		case k == 0 && found.runID != entry.RunID:
			others := slices.DeleteFunc(n.server().Replicas.List(), func(other string) bool { return other == entry.Address })
			addresses = append(addresses, others...)
		}
	}
	return "", ""
}

// closeEarlier closes the connections of a sole proxy's predecessors to a server, whose delayed commands could change its role. In a
// fleet, Nodes.CallAt does that.
func (n *node) closeEarlier(ask remote.Asker) error {
	c := n.c
	if c.agreement.terms().notices {
		return nil
	}
	list, err := ask.Text("CLIENT", "LIST")
	for _, conn := range c.foreignIn(list, allDatabases) {
		err = cmp.Or(err, ask.Do("CLIENT", "KILL", "ID", conn.ID))
	}
	return err
}

// awaitReplicas returns nil once each replica in sync has all that the primary has now. That makes the Controller's own writes
// survive a failover. n may be nil.
func (n *node) awaitReplicas() error {
	if n == nil || len(n.record.InSync()) == 0 {
		return nil
	}
	s := n.server()
	primary := pollServer(n.at(s.Address), s.Address)
	if primary.runID != n.record.Primary {
		return cmp.Or(primary.err, errRestarted)
	}
	n.primaryCounters = primary.counters
	until := n.c.world.Now().Add(catchUpTime)
	for _, entry := range n.record.InSync() {
		if !n.catchesUp(entry, &primary, until) {
			return errors.New("its replica at " + entry.Address + " has not caught up, or has skipped a command")
		}
	}
	return nil
}

// catchesUp reports whether a replica gets as far as a standpoint of the primary before the time until, and skips nothing.
func (n *node) catchesUp(entry state.Replica, primary *replicationStatus, until time.Time) bool {
	const eager, pause = 20, 5 * time.Millisecond // a few round trips are usually enough
	world := n.c.world
	for looks := 1; ; looks++ {
		found := pollServer(n.at(entry.Address), entry.Address)
		switch {
		case found.runID != entry.RunID, auditAfter(entry.Audit, &found).Gap.IsProven():
			return false
		case found.follows(primary) && found.offset >= primary.offset:
			return true
		case !world.Now().Before(until), looks > eager && !world.Wait(world.Now().Add(pause)):
			return false
		}
	}
}
