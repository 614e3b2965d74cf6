package topology

import (
	"cmp"
	"slices"
	"time"

	"ringmain/internal/pools/state"
	"ringmain/internal/pools/traits"
)

// This file reviews the configuration of a node's servers, and changes the few settings with which a failover or a restart would
// lose data. The rules are in package traits and in setup.go.

const (
	// reviewInterval is the pause between two reviews of a server.
	reviewInterval = time.Second
	// rewritePause is the pause after a server has refused CONFIG REWRITE.
	rewritePause = 10 * time.Second
)

// profile is what a node remembers about one of its servers, in any role and state.
type profile struct {
	traits traits.Traits
	// saves counts the commands with which the server has saved its accounts.
	saves       int64
	rewriteFrom time.Time
	relapses    relapses
}

func (n *node) profileOf(address string) *profile {
	if n.profiles[address] == nil {
		n.profiles[address] = &profile{}
	}
	return n.profiles[address]
}

// readTraits asks a server for its traits. After an error, it returns those that it has said before, if any.
func (n *node) readTraits(address string) (traits.Traits, error) {
	p := n.profileOf(address)
	found, err := traits.ReadAll(n.at(address), p.traits)
	if err == nil {
		p.traits = found
	}
	return p.traits, err
}

// readProfile updates the profile of a process that has just answered, and its Setup in the record. It also completes found.counters.
func (n *node) readProfile(found *replicationStatus) (traits.Traits, error) {
	own, err := n.readTraits(found.address)
	if err != nil {
		return own, err
	}
	p, err := readPast(n.at(found.address))
	if err != nil || p.runID != found.runID {
		return own, cmp.Or(err, errRestarted)
	}
	n.profileOf(found.address).saves = p.rewrites + p.aclSaves
	found.counters.Reset = p.reset
	before := n.record.Setup(found.address)
	setup := setupAfter(before, p)
	if own.Memory.Policy != traits.NoEviction || own.Memory.Limit != setup.Suspended.Limit {
		setup.Suspended = traits.Memory{}
	}
	if p.file == "" && setup.Role == state.NoSavedRole && !setup.IsSuspended() { // nothing is worth storing
		setup = state.Setup{Address: found.address}
	}
	if setup.Role != before.Role && setup.Role.Danger() != "" && roleAfterRewrite(setup.Role, p.isReplica) == setup.Role {
		n.warnOfRole(setup)
	}
	n.setSetup(setup)
	return own, nil
}

func (n *node) warnOfRole(setup state.Setup, args ...any) {
	n.log().With(args...).Warn("a server has a saved role", "server", setup.Address, "reason", "it "+setup.Role.Danger())
}

// setSetup changes a server's entry in the record, and forgets those of servers that have left.
func (n *node) setSetup(setup state.Setup) {
	if setup == n.record.Setup(setup.Address) {
		return
	}
	n.change(func(r *state.Replication) {
		r.Setups = slices.DeleteFunc(r.Setups, func(s state.Setup) bool { return s.Address == setup.Address || !n.server().Has(s.Address) })
		if setup.RunID != "" {
			r.Setups = append(r.Setups, setup)
		}
	})
	n.isUnstored = true
}

// reviewPrimary reviews the primary in use, if that is due. A server that refuses a question is no reason to stop tending the node.
func (n *node) reviewPrimary(primary *replicationStatus) {
	if !n.watchOf(primary.address).beginsReview(n.c.world.Now()) {
		return
	}
	own, err := n.readProfile(primary)
	if err != nil {
		return
	}
	n.noteMemory(own.Memory)
	n.disarm(primary)
	_, _ = n.changedSettings() // also while all replicas are out
}

// noteMemory records the primary's limit and policy, if they are known. While its eviction is switched off, those of its
// predecessor remain the measure for the next primary.
func (n *node) noteMemory(memory traits.Memory) {
	if memory.Policy != "" && memory != n.record.Memory && !n.record.Setup(n.server().Address).IsSuspended() {
		n.change(func(r *state.Replication) { r.Memory = memory })
		n.isUnstored = true
	}
}

// reviewReplica reviews a replica that follows the primary, if that is due, and returns its next audit. After an error, the next review
// tries again.
func (n *node) reviewReplica(audit state.Audit, found, primary *replicationStatus) state.Audit {
	w := n.watchOf(found.address)
	source := n.profileOf(primary.address)
	if !found.follows(primary) || source.traits.RunID != primary.runID || !w.beginsReview(n.c.world.Now()) {
		return auditAfter(audit, found)
	}
	own, err := n.readProfile(found)
	if err != nil {
		return auditAfter(audit, found)
	}
	// If the primary has saved the account, it would let the replica in after a restart with older data.
	w.needsLogin = n.disarm(found) || w.needsLogin || w.saves != source.saves
	if w.needsLogin && n.renewLogin(found, primary) == nil {
		w.needsLogin = false
		w.saves = source.saves
	}
	if n.shield(found.address) == nil {
		_ = n.shareSettings(found.address)
	}
	return auditAfterComparing(audit, found, own, source.traits)
}

// beginsReview reports whether a review is due, and if so, schedules the next one.
func (w *watch) beginsReview(now time.Time) bool {
	if now.Before(w.review) {
		return false
	}
	w.review = now.Add(reviewInterval)
	return true
}

// disarm makes a saved role harmless: it rewrites the server's file with a login that no server accepts, which also defeats an argument.
// On a primary, that removes the role from the file. The result is true if the server may have this login now.
func (n *node) disarm(found *replicationStatus) bool {
	setup, p := n.record.Setup(found.address), n.profileOf(found.address)
	role := roleAfterRewrite(setup.Role, found.isReplica)
	if role == setup.Role || n.c.world.Now().Before(p.rewriteFrom) || n.announcesStop(found.address) { // which must not be saved
		return false
	}
	defer n.pin(found)()
	ask := n.at(found.address)
	err := ask.Do("CONFIG", "SET", "masteruser", userOf(found.address), "masterauth", n.c.set.Copies.Secret())
	if err == nil {
		err = ask.Do("CONFIG", "REWRITE")
	}
	if err != nil {
		if p.rewriteFrom.IsZero() && setup.Role.Danger() != "" {
			n.warnOfRole(setup, "cause", err)
		}
		p.rewriteFrom = n.c.world.Now().Add(rewritePause)
		return true
	}
	p.saves++
	setup.Role = role
	setup.Rewrites++
	n.setSetup(setup)
	n.log().Info("a server's file is rewritten, so that a restart does not make it copy another server", "server", found.address)
	return true
}

// shield makes a replica keep its data if it gets a full copy that it cannot read. It asks for one by itself after a long interruption.
func (n *node) shield(address string) error {
	own := &n.profileOf(address).traits
	if own.Swaps || traits.ReadsFullCopy(*own, n.profileOf(n.server().Address).traits) {
		return nil
	}
	err := n.at(address).Do("CONFIG", "SET", "repl-diskless-load", "swapdb")
	own.Swaps = err == nil
	return err
}

// prepareCandidate takes the last look at a replica before its promotion. Afterwards, its evictions would look like a primary's.
func (n *node) prepareCandidate(address string) error {
	if n.record == nil {
		return nil
	}
	found := pollServer(n.at(address), address)
	if !found.isReplica {
		return found.err
	}
	n.noteGap(&found)
	own, err := n.readProfile(&found)
	if err != nil || !traits.WouldEvict(own, n.record.Memory) {
		return err
	}
	if err := n.at(address).Do("CONFIG", "SET", "maxmemory-policy", traits.NoEviction); err != nil {
		return err
	}
	setup := n.record.Setup(address)
	setup.RunID = found.runID
	setup.Suspended = own.Memory
	n.setSetup(setup)
	n.log().Warn("eviction is switched off on the next primary (maxmemory-policy noeviction), so it refuses writes while it is full",
		"replica", address, "reason", "it "+traits.Evicts.Explain(own))
	return nil
}

// copyTraits returns the traits of the primary and of the replicas that get its writes, for a copier. n may be nil.
func (n *node) copyTraits() (primary traits.Traits, replicas []traits.Server) {
	if n == nil || n.server().state != up {
		return traits.Traits{}, nil
	}
	known := func(address string) traits.Traits {
		if n.profileOf(address).traits.RunID == "" {
			_, _ = n.readTraits(address) // its audit shows if an unknown replica skips a copy
		}
		return n.profileOf(address).traits
	}
	for _, entry := range n.record.ReplicasThat(func(entry state.Replica) bool { return entry.State != state.ReplicaOut }) {
		replicas = append(replicas, traits.Server{Address: entry.Address, Traits: known(entry.Address)})
	}
	return known(n.server().Address), replicas
}
