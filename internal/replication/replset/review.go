package replset

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file reviews the configuration of a node's servers, and changes the few settings with which a failover or a restart would
// lose data. The rules are in package traits and in setup.go.

const (
	// reviewInterval is the pause between two reviews of a server.
	reviewInterval = time.Second
	// rewritePause is the pause after a server has refused CONFIG REWRITE.
	rewritePause = 10 * time.Second

	evictionSetting = "maxmemory-policy"
)

// ShieldSetting and ShieldValue make a replica keep its data until it has loaded a full copy.
const ShieldSetting, ShieldValue = "repl-diskless-load", "swapdb"

// ErrRestarted is the error for a server that has become another process between two commands.
var ErrRestarted = errors.New("the server has just been restarted")

// profile is what a node remembers about one of its servers, in any role, state and term.
type profile struct {
	traits traits.Traits
	// saves counts the commands with which the server has saved its accounts.
	saves       int64
	rewriteFrom time.Time
	relapses    relapses
	// replaced says when the server has last lost its role because it could not save.
	replaced replacements
	// keepsNameOf is the run id of the primary for which DropName was tried, until the server follows an IP address.
	keepsNameOf string
	link        linkWatch
	routes      map[string]route // by the address of the primary
	// rewrite is the latest one that noteRewrite has seen, and saveFrom the earliest time for the next SaveCopy.
	rewrite  rewrite
	saveFrom time.Time
	lastPoll pollResult
	// search is how far the keys of the primary with the run id searched have been found to need no module that the server lacks.
	search   KeySearch
	searched string
}

func (n *Node) profileOf(address string) *profile {
	if n.profiles[address] == nil {
		n.profiles[address] = &profile{routes: map[string]route{}}
	}
	return n.profiles[address]
}

// readTraits updates the traits of some servers. Those that do not answer keep their earlier ones.
func (n *Node) readTraits(addresses []string, then func()) {
	forAll(addresses, func(_ int, address string, done func()) {
		n.ask(ReadTraits{Address: address, Known: n.Traits(address)}, func(r Result) {
			n.profileOf(address).traits = r.Traits
			done()
		})
	}, then)
}

// review updates the profile of a process that has just answered, and its Setup in the record. It also completes found.Counters.
func (n *Node) review(found *Status, then func(error)) {
	n.ask(Review{Address: found.Address, Known: n.Traits(found.Address)}, func(r Result) {
		p := n.profileOf(found.Address)
		p.traits = r.Traits
		switch {
		case r.Err != nil:
			then(r.Err)
		case r.Past.RunID != found.RunID:
			then(ErrRestarted)
		default:
			p.saves = r.Past.Rewrites + r.Past.ACLSaves
			found.Counters.Reset = r.Past.Reset
			n.notePast(found.Address, r.Past, r.Traits.Memory)
			then(nil)
		}
	})
}

// notePast updates the Setup of a server that has a past and these settings for its memory.
func (n *Node) notePast(address string, p Past, memory traits.Memory) {
	before := n.record.Setup(address)
	setup := setupAfter(before, p)
	if memory.Policy != traits.NoEviction || memory.Limit != setup.Suspended.Limit {
		setup.Suspended = traits.Memory{}
	}
	if p.File == "" && setup.Role == state.NoSavedRole && !setup.IsSuspended() && setup.Copy == (state.Copy{}) { // nothing is worth storing
		setup = state.Setup{Address: address}
	}
	if setup.Role != before.Role && setup.Role.Danger() != "" && roleAfterRewrite(setup.Role, p.IsReplica) == setup.Role {
		n.warnOfRole(setup)
	}
	n.setSetup(setup)
}

func (n *Node) warnOfRole(setup state.Setup, args ...any) {
	n.log(slog.LevelWarn, "a server has a saved role", append(args, "server", setup.Address, "reason", "it "+setup.Role.Danger())...)
}

// setSetup changes a server's entry in the record, and forgets those of servers that have left.
func (n *Node) setSetup(setup state.Setup) {
	if setup == n.record.Setup(setup.Address) {
		return
	}
	n.note(func(r *state.Replication) {
		r.Setups = slices.DeleteFunc(r.Setups, func(s state.Setup) bool { return s.Address == setup.Address || !n.entry.Has(s.Address) })
		if setup.RunID != "" {
			r.Setups = append(r.Setups, setup)
		}
	})
}

// reviewPrimary reviews the primary in use, if that is due. After an error, the next review tries again.
func (n *Node) reviewPrimary(polled *Status) {
	if !n.watchOf(polled.Address).beginsReview(n.now) {
		return
	}
	primary := *polled
	n.review(&primary, func(err error) {
		if err != nil {
			return
		}
		own := n.Traits(primary.Address)
		n.noteMemory(own.Memory)
		if own.BusyAfter != n.record.BusyAfter {
			n.note(func(r *state.Replication) { r.BusyAfter = own.BusyAfter })
		}
		n.disarm(&primary, func(bool) {
			n.ask(FindSettings{Primary: primary.Address}, n.noteSettings) // also while all replicas are out
		})
		n.heedFullDisk()
	})
}

// noteMemory records the primary's limit and policy, if they are known. While its eviction is switched off, those of its
// predecessor remain the measure for the next primary.
func (n *Node) noteMemory(memory traits.Memory) {
	if memory.Policy != "" && memory != n.record.Memory && !n.record.Setup(n.entry.Address).IsSuspended() {
		n.note(func(r *state.Replication) { r.Memory = memory })
	}
}

// reviewReplica reviews a replica that follows the primary, if that is due, and calls then with its next audit. After an error, the
// next review tries again.
func (n *Node) reviewReplica(audit state.Audit, found, primary *Status, then func(state.Audit)) {
	if !found.follows(primary) || n.Traits(primary.Address).RunID != primary.RunID || !n.watchOf(found.Address).beginsReview(n.now) {
		then(auditWithoutComparing(audit, found))
		return
	}
	n.review(found, func(err error) {
		if err != nil {
			then(auditWithoutComparing(audit, found))
			return
		}
		audit = auditAfterComparing(audit, found, n.Traits(found.Address), n.Traits(primary.Address))
		n.keepLoginSecret(found, primary, func() {
			n.alignSettings(found.Address, func() { then(audit) })
		})
	})
}

// beginsReview reports whether a review is due, and if so, schedules the next one.
func (w *watch) beginsReview(now time.Time) bool {
	if now.Before(w.review) {
		return false
	}
	w.review = now.Add(reviewInterval)
	return true
}

// keepLoginSecret gives a replica another password if it or the primary has saved the present one. A primary that has would let the
// replica in after a restart with older data.
func (n *Node) keepLoginSecret(found, primary *Status, then func()) {
	w := n.watchOf(found.Address)
	n.disarm(found, func(lostLogin bool) {
		saves := n.profileOf(primary.Address).saves
		if w.needsLogin = lostLogin || w.needsLogin || w.saves != saves; !w.needsLogin {
			then()
			return
		}
		n.ask(RenewLogin{Replica: *found, Primary: *primary}, func(r Result) {
			if r.Err == nil {
				w.needsLogin = false
				w.saves = saves
			}
			then()
		})
	})
}

// disarm makes a saved role harmless: it rewrites the server's file with a login that no server accepts, which also defeats an argument.
// On a primary, that removes the role from the file. then learns whether the server may have this login now.
func (n *Node) disarm(found *Status, then func(lostLogin bool)) {
	setup, p := n.record.Setup(found.Address), n.profileOf(found.Address)
	role := roleAfterRewrite(setup.Role, found.IsReplica)
	if role == setup.Role || n.now.Before(p.rewriteFrom) {
		then(false)
		return
	}
	w := n.watchOf(found.Address)
	neededLogin := w.needsLogin
	w.needsLogin = true // the reply may come in another phase
	n.ask(Disarm{Address: found.Address, RunID: found.RunID}, func(r Result) {
		switch {
		case r.Skipped:
			w.needsLogin = neededLogin
		case r.Err != nil:
			if p.rewriteFrom.IsZero() && setup.Role.Danger() != "" {
				n.warnOfRole(setup, "cause", r.Err)
			}
			p.rewriteFrom = n.now.Add(rewritePause)
		default:
			p.saves++
			setup.Role = role
			setup.Rewrites++
			n.setSetup(setup)
			n.log(slog.LevelInfo, "a server's file is rewritten, so that a restart does not make it copy another server", "server", found.Address)
		}
		then(!r.Skipped)
	})
}

// needsShield reports whether a replica could lose its data to a full copy that it cannot read. It asks for one by itself after a
// long interruption.
func (n *Node) needsShield(address string) bool {
	own := n.Traits(address)
	return !own.Swaps && !traits.ReadsFullCopy(own, n.Traits(n.entry.Address))
}

// alignSettings gives a replica its shield, and then the settings that clients have changed.
func (n *Node) alignSettings(address string, then func()) {
	share := func() { n.shareSettings(address, func(error) { then() }) }
	if !n.needsShield(address) {
		share()
		return
	}
	n.ask(Configure{Address: address, Name: ShieldSetting, Value: ShieldValue}, func(r Result) {
		if r.Err != nil {
			then()
			return
		}
		n.profileOf(address).traits.Swaps = true
		share()
	})
}

// shareSettings gives a replica the values that clients have set on the primary. Proxies only reach the replicas that are awaited then.
func (n *Node) shareSettings(address string, then func(error)) {
	op := ShareSettings{Replica: address, Primary: n.entry.Address, Known: n.record.Settings}
	if n.record.Setup(op.Primary).IsSuspended() {
		op.Except = evictionSetting
	}
	n.ask(op, func(r Result) {
		n.noteSettings(r)
		then(r.Err)
	})
}

// noteSettings adds the settings that clients have changed to the record.
func (n *Node) noteSettings(r Result) {
	for _, name := range r.Settings {
		if !slices.Contains(n.record.Settings, name) {
			n.note(func(r *state.Replication) { r.Settings = append(r.Settings, name) })
		}
	}
}

// noteGap adds the gap that a server shows to the record, without the primary. The caller must publish the record.
func (n *Node) noteGap(found *Status) {
	n.excuseWithoutPrimary(found)
	entry := n.record.Replica(found.Address)
	if audit := auditAfter(entry.Audit, found); entry.IsAwaited() && audit.Gap != entry.Audit.Gap {
		n.note(func(r *state.Replication) { r.Set(entry.WithAudit(audit)) })
		n.log(slog.LevelWarn, "a replica cannot take over", "replica", entry.Address, "reason", "it "+audit.Gap.Clause())
	}
}
