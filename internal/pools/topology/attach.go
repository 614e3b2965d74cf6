package topology

import (
	"cmp"
	"net"
	"slices"
	"time"

	"ringmain/internal/pools/erase"
	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
	"ringmain/internal/pools/traits"
	"ringmain/internal/serverinfo"
)

// This file makes a server that is out follow the primary.

// tendOut tries to attach a replica that is out.
func (n *node) tendOut(entry state.Replica, primary *replicationStatus) {
	c := n.c
	w := n.watchOf(entry.Address)
	if c.world.Now().Before(w.retry) || n.leaves != nil && n.leaves(entry) {
		return
	}
	next := n.attach(entry, primary)
	*w = watch{retry: c.world.Now().Add(min(c.set.Interval, time.Second))}
	if next == entry || n.commit(func(r *state.Replication) { r.Set(next) }) != nil {
		return
	}
	if next.State != state.ReplicaOut {
		n.log().Info("replica is attached, and catches up", "replica", entry.Address)
	} else if next.Reason != entry.Reason {
		n.log().Warn("replica is not attached", "replica", entry.Address, "reason", "it "+next.Reason)
	}
}

// attach makes a server that is out follow the primary, and returns its next entry.
func (n *node) attach(entry state.Replica, primary *replicationStatus) state.Replica {
	found := examineServer(n.at(entry.Address), entry.Address)
	if !found.answers() {
		entry.Reason = found.trouble()
		entry.Condition = state.Untyped(entry.Reason)
		return entry
	}
	reason, err := n.compare(&entry, &found, primary)
	if reason == "" && err == nil {
		entry.Audit, err = n.link(entry.Audit, &found, primary)
	}
	if reason == "" && err == nil {
		return state.Replica{Address: entry.Address, State: state.ReplicaJoining, RunID: found.runID, Audit: entry.Audit}
	}
	entry.Audit.Copying = false
	entry.Reason = reason
	if err != nil {
		entry.Reason = "cannot be attached: " + err.Error()
	}
	entry.Condition = state.Untyped(entry.Reason)
	return entry
}

// compare brings the audit of a server up to date, and returns why it must not become a replica, or "".
func (n *node) compare(entry *state.Replica, found, primary *replicationStatus) (string, error) {
	own, unread := n.readProfile(found) // a saved role also endangers a server that stays out
	if reason, err := n.objection(*entry, found, primary); reason != "" || err != nil {
		return reason, err
	}
	source, err := n.readTraits(primary.address)
	if err := cmp.Or(unread, err); err != nil {
		return "", err
	}
	if found.isReplica { // any other server gets a full copy, or has been the source of the stream
		entry.Audit = auditAfterComparing(entry.Audit, found, own, source)
	}
	entry.Audit.MaySkip = traits.MaySkip(own, source)
	// A replica that writes need keeps a possible gap, rather than stay out for a copy that might not load.
	keepsGap := !dropsForGap(n.record, *entry) && traits.CannotLoad(own, source, true) != ""
	resumes := found.canResume(primary) && (entry.Audit.Gap == state.NoGap || keepsGap)
	entry.Audit.Copying = entry.Audit.Gap != state.NoGap && !resumes
	if resumes {
		return "", nil
	}
	return n.objectionToCopy(entry.Audit.Gap, found, primary)
}

// objection returns why a server must not become a replica, whether it needs a full copy or not, or "".
func (n *node) objection(entry state.Replica, found, primary *replicationStatus) (string, error) {
	if reason := n.mayOverwrite(found, primary, entry); reason != "" {
		return reason, nil
	}
	if n.announcesStop(found.address) {
		return aboutToStop, nil
	}
	if reason, err := Unfit(n.at(found.address)); reason != "" || err != nil {
		return reason, err
	}
	reason, err := Unfit(n.at(primary.address))
	if reason != "" {
		reason = "cannot be attached, because its primary " + reason
	}
	return reason, err
}

// objectionToCopy returns why a server must not get a full copy now, or "". The profiles of both servers must be current.
func (n *node) objectionToCopy(gap state.Gap, found, primary *replicationStatus) (string, error) {
	own, source := n.profileOf(found.address), n.profileOf(primary.address)
	usesModules := gap == state.GapSkipped
	if len(own.traits.MissingModules(source.traits)) > 0 && !usesModules {
		text, err := n.at(primary.address).Text("INFO", "commandstats", "persistence")
		if err != nil {
			return "", err
		}
		info := serverinfo.Info(text)
		isUsed := func(command string) bool { return info.Calls(command) > 0 }
		hasUncountedKeys := info.Number("rdb_last_load_keys_loaded") > 0 || info.Calls("restore")+info.Calls("config|resetstat") > 0
		usesModules = hasUncountedKeys && found.keys > 0 || slices.ContainsFunc(own.traits.MissingCommands(source.traits), isUsed)
	}
	reason := traits.CannotLoad(own.traits, source.traits, usesModules)
	switch {
	case reason == "" && gap != state.NoGap && own.relapses.delays(found.runID, n.c.world.Now()):
		return gap.Clause() + " again, so its next full copy waits: see its log, and set it up like the primary", nil
	case reason == "":
		return "", nil
	case gap != state.NoGap:
		reason = gap.Clause() + ", and " + reason
	}
	// It must not fetch that copy by itself. One with a shield may go on following, because its data is the last resort.
	if isShielded := own.traits.Swaps && !traits.ReadsFullCopy(own.traits, source.traits); isShielded && found.follows(primary) {
		return reason, nil
	}
	return reason, n.at(primary.address).Do("ACL", "DELUSER", userOf(found.address))
}

// link sends the commands that make a server a replica, and returns its next audit. After an error, that is the same as before.
func (n *node) link(audit state.Audit, found, primary *replicationStatus) (state.Audit, error) {
	host, port, err := net.SplitHostPort(primary.address)
	if err != nil {
		return audit, err
	}
	if !found.isReplica { // now a rewrite adds no role
		n.disarm(found)
	}
	if err := n.renewLogin(found, primary); err != nil {
		return audit, err
	}
	defer n.pin(found)()
	ask := n.at(found.address)
	eraser := erase.Server{Durable: true, Send: ask.Do}
	follow := func() error { return eraser.Replicate(erase.Replicated, host, port) }
	if err := n.shield(found.address); err != nil {
		return audit, err
	}
	before := *found
	if audit.Copying {
		if before = forgetStream(ask, found, primary, follow); !before.answers() {
			return audit, before.err
		}
	}
	if err := follow(); err != nil {
		return audit, err
	}
	// A delayed write from its time as the primary must not be executed when it is the primary again.
	if err := ask.Do("CLIENT", "KILL", "TYPE", "normal"); err != nil {
		return audit, err
	}
	if own := n.profileOf(found.address).traits; !before.isReplica && own.Memory.Limit > 0 && !own.LimitsReplica {
		after := pollServer(ask, found.address) // it could evict until it became a replica
		if !after.answers() {
			return audit, after.err
		}
		before.counters.Evicted = after.counters.Evicted
	}
	audit.RunID = found.runID
	audit.Counters = before.counters
	audit.Reset = found.counters.Reset
	return audit, nil
}

// forgetStream gives a server a replication id that no other one knows, so that it needs a full copy. It returns what the server says
// afterwards. Only the promotion of a replica does that, so follow must make it one.
func forgetStream(ask remote.Asker, found, primary *replicationStatus, follow func() error) replicationStatus {
	var err error
	if !found.isReplica && primary.position(found.history) >= 0 {
		err = follow()
	}
	if err == nil {
		err = ask.Do("REPLICAOF", "NO", "ONE")
	}
	if err != nil {
		return replicationStatus{address: found.address, err: err}
	}
	return pollServer(ask, found.address)
}

// renewLogin gives a server a password that only this process of the primary accepts. An open link stays.
func (n *node) renewLogin(found, primary *replicationStatus) error {
	user := userOf(found.address)
	password := n.c.set.Copies.Secret()
	onPrimary := n.at(primary.address)
	// Valkey sends SYNC if it gets its copy on a second connection.
	if err := onPrimary.Do("ACL", "SETUSER", user, "reset", "on", ">"+password, "+psync", "+sync", "+replconf", "+ping"); err != nil {
		return err
	}
	if again := pollServer(onPrimary, primary.address); again.runID != primary.runID {
		return cmp.Or(again.err, errRestarted)
	}
	defer n.pin(found)()
	ask := n.at(found.address)
	if err := n.closeEarlier(ask); err != nil {
		return err
	}
	return ask.Do("CONFIG", "SET", "masteruser", user, "masterauth", password)
}

// pin makes the calls to a server fail if it has restarted. A new process has other data, and would log in as the default user, which
// any primary accepts.
func (n *node) pin(found *replicationStatus) (unpin func()) {
	n.c.set.PinAt(found.address, found.runID)
	return func() { n.c.set.PinAt(found.address, "") }
}

// userOf returns the name of the account for the replica at an address.
func userOf(address string) string { return replicaUser + state.ShortHash(address) }
