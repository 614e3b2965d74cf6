package replset

import (
	"maps"
	"strings"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// Some modules replicate a command before they execute it. If the primary then refuses it, so does the replica, which counts that like a
// skipped write. This file excuses such errors between equal servers, and no others.

// Failures says how often a server has answered each command with an error. It lacks those that never failed.
type Failures map[string]int64

// tally has the state of a replica and its primary up to which all errors are accounted for. It is zero until both have been polled.
type tally struct {
	// errors is Counters.Errors of the replica when it had the failures in own.
	errors int64
	own    Failures
	// spent has the primary's failures that the replica has had the chance to repeat.
	spent Failures
}

// lastLook is the latest poll that the primary in use has answered.
type lastLook struct {
	failures Failures
	// seen is View.ModuleRefusals at that time.
	seen int64
}

// excuses reports whether all new errors of a replica are commands of modules that its primary has refused, too. refused has the
// primary's failures, and unnamed counts further refusals of such commands.
func (t tally) excuses(found *Status, refused Failures, unnamed int64) bool {
	// The unmatched failures are those that refused does not show. Others come from the commands that a module calls itself.
	var ofModules, unmatched, unmatchedOthers int64
	for command, failures := range found.Failures {
		added := failures - t.own[command]
		beyond := max(0, added-max(0, refused[command]-t.spent[command]))
		switch {
		case added < 0: // its statistics were reset
			return false
		case strings.Contains(command, "."):
			ofModules += added
			unmatched += beyond
		default:
			unmatchedOthers += beyond
		}
	}
	// A client's read can fail there, too. So the numbers must be equal.
	isExact := ofModules == found.Counters.Errors-t.errors
	return isExact && unmatched <= unnamed && (unmatchedOthers == 0 || unmatched > 0)
}

// after returns the tally once the new errors of a replica are excused.
func (t tally) after(found *Status) tally {
	spent := maps.Clone(t.spent)
	for command, failures := range found.Failures {
		spent[command] += failures - t.own[command]
	}
	return tally{errors: found.Counters.Errors, own: found.Failures, spent: spent}
}

// hasModules reports whether polls must ask for Status.Failures.
func (n *Node) hasModules() bool { return len(n.Traits(n.entry.Address).Modules) > 0 }

// mayBeExcused reports whether a replica has new errors, and is like its primary.
func (n *Node) mayBeExcused(found *Status) bool {
	audit, t := n.record.Replica(found.Address).Audit, n.watchOf(found.Address).tally
	isTallied := t.own != nil && found.Failures != nil && audit.RunID == found.RunID && audit.Errors == t.errors
	return isTallied && found.Counters.Errors > audit.Errors && traits.ExecutesAlike(n.Traits(found.Address), n.Traits(n.entry.Address))
}

// excuse makes the record account for a replica's new errors, if its tally excuses them. The arguments are those of tally.excuses.
func (n *Node) excuse(found *Status, refused Failures, unnamed int64) {
	w, entry := n.watchOf(found.Address), n.record.Replica(found.Address)
	if n.mayBeExcused(found) && w.tally.excuses(found, refused, unnamed) {
		w.tally = w.tally.after(found)
		entry.Audit.Errors = found.Counters.Errors
		n.note(func(r *state.Replication) { r.Set(entry) })
	}
}

// excuseWithoutPrimary is excuse for a failover. Since the primary's last poll, only this proxy has seen what it has refused.
func (n *Node) excuseWithoutPrimary(found *Status) {
	n.excuse(found, n.lastLook.failures, n.view.ModuleRefusals-n.lastLook.seen)
}

// excuseHeld is excuse for the replica at an address in a switchover. The primary has said its status after its last command.
func (n *Node) excuseHeld(address string, primary *Status, then func()) {
	if primary.Failures == nil {
		then()
		return
	}
	n.poll(address, func(found *Status) {
		n.excuse(found, primary.Failures, 0)
		then()
	})
}

// tallyErrors is called before the audit of a replica that is not out, and calls then with its entry. primary is what the primary has said
// just before. If that no longer answers, tallyErrors leaves the decision to the next poll or to the election.
func (n *Node) tallyErrors(entry state.Replica, found, primary *Status, then func(state.Replica)) {
	w := n.watchOf(entry.Address)
	if n.mayBeExcused(found) { // the primary may have refused the command after its poll
		n.send(pending{op: Poll{Address: primary.Address, WithFailures: true}, about: entry.Address, then: func(r Result) {
			if r.Status.IsPrimaryOf(n.record) == nil {
				n.excuse(found, r.Status.Failures, 0)
				then(n.record.Replica(entry.Address))
			}
		}}, false)
		return
	}
	if found.Failures != nil && primary.Failures != nil && found.Counters.Errors == entry.Audit.Errors {
		if w.tally.own == nil || found.Offset >= primary.Offset {
			w.tally.spent = primary.Failures
		}
		w.tally.errors, w.tally.own = found.Counters.Errors, found.Failures
	}
	then(entry)
}
