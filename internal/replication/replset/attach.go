package replset

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file makes a server that is out follow the primary.

// tendOut tries to attach a replica that is out, if that is due.
func (n *Node) tendOut(entry state.Replica, primary *Status) {
	w := n.watchOf(entry.Address)
	if n.now.Before(w.retry) || n.leaves(entry) {
		return
	}
	isRebuild := n.processToRebuild(entry.Address) != ""
	n.attach(entry, primary, func(next state.Replica) {
		*w = watch{retry: n.now.Add(n.view.AttachInterval), fullCopies: primary.FullCopies}
		if isRebuild {
			n.endRebuild(next)
		}
		if next == entry {
			return
		}
		n.commitReplica(next, func() {
			if next.State != state.ReplicaOut {
				n.log(slog.LevelInfo, "replica is attached, and catches up", "replica", entry.Address)
			} else if next.Condition != entry.Condition {
				n.log(slog.LevelWarn, "replica is not attached", "replica", entry.Address, "reason", "it "+next.Reason)
			}
		})
	})
}

// attachment is one attempt to attach a server. Its methods are the steps, in their order.
type attachment struct {
	n              *Node
	entry          state.Replica
	found, primary *Status
	// unread is the error of the server's review.
	unread error
	// rebuilt is the result of Node.processToRebuild at the beginning.
	rebuilt string
	then    func(state.Replica)
}

// attach makes a server that is out follow the primary, and calls then with its next entry.
func (n *Node) attach(entry state.Replica, primary *Status, then func(state.Replica)) {
	a := &attachment{n: n, entry: entry, primary: primary, rebuilt: n.processToRebuild(entry.Address), then: then}
	n.ask(Inspect{Address: entry.Address}, a.inspected)
}

func (a *attachment) inspected(r Result) {
	a.found = &r.Status
	if !a.found.answers() {
		a.staysOut(a.found.trouble())
		return
	}
	a.n.review(a.found, a.reviewed) // a saved role also endangers a server that stays out
}

func (a *attachment) reviewed(err error) {
	n := a.n
	a.unread = err
	why := n.objectionToOverwriting(a.entry, a.found, a.primary)
	if a.isRebuild() && yieldsToRebuild(why) {
		why = state.Condition{}
	}
	if yieldsToRebuild(why) && a.found.proofIn(n.record) == unproven { // the record may lose its history
		a.entry.Diverged = true
		if a.found.progress().IsWithin(a.entry.Fork) {
			a.entry.Fork = state.Progress{}
		}
	}
	switch why = cmp.Or(why, a.objectionToServing()); {
	case !why.IsZero():
		a.staysOut(why)
	case a.mayGetEarlierCopy():
		n.ask(Promote{Address: a.found.Address, RunID: a.found.RunID}, a.inspected)
	default:
		a.vet()
	}
}

func (a *attachment) isRebuild() bool { return a.rebuilt == a.found.RunID }

// objectionToServing returns why the server would soon be dropped again, or zero.
func (a *attachment) objectionToServing() state.Condition {
	n, address, last := a.n, a.found.Address, a.entry.Setbacks.Last
	switch {
	case a.found.AnnouncesStop:
		return state.Condition{Code: state.AboutToStop}
	case a.found.CannotSave: // it would exit at its first write
		return state.Condition{Code: state.CannotSave}
	case n.Traits(address).HasAllClients:
		return state.Condition{Code: state.TooManyClients}
	case slices.Contains(n.view.Missed, address):
		return state.Condition{Code: state.EchoesMissing}
	case backsOff(last) && a.mustPause() && !(last.Code == state.EchoesMissing && n.record.RefusesWrites()):
		return last
	}
	return state.Condition{}
}

// mustPause reports whether the server's next attempt is not due yet.
func (a *attachment) mustPause() bool {
	return !a.isRebuild() && a.n.profileOf(a.found.Address).relapses.delays(a.found.RunID, a.n.now)
}

// mayGetEarlierCopy reports whether an empty replica may still get a full copy from a primary that has been restarted since. That could
// have the only copies of some writes, so the replica must give its link up before its emptiness counts.
func (a *attachment) mayGetEarlierCopy() bool {
	return a.entry.Diverged && a.found.IsReplica && !a.found.follows(a.primary) && !a.isRebuild()
}

func (a *attachment) vet() {
	n, p := a.n, a.n.profileOf(a.found.Address)
	if p.searched != a.primary.RunID {
		p.search, p.searched = KeySearch{}, a.primary.RunID
	}
	n.ask(Vet{
		Replica: *a.found, Own: p.traits, Primary: a.primary.Address, Known: n.Traits(a.primary.Address), Search: p.search,
		NeedsCopy: !a.found.canResume(a.primary) || hasGap(n.record, a.found) || a.isRebuild(),
	}, a.vetted)
}

// vetted brings the server's audit up to date, and decides whether it needs a full copy.
func (a *attachment) vetted(r Result) {
	n, audit := a.n, &a.entry.Audit
	if !r.Unfit.IsZero() {
		a.staysOut(r.Unfit)
		return
	}
	if err := cmp.Or(a.unread, r.Err); err != nil {
		a.fails(err)
		return
	}
	n.profileOf(a.primary.Address).traits = r.Traits
	n.profileOf(a.found.Address).search = r.Search
	own, source := n.Traits(a.found.Address), r.Traits
	searches := state.Condition{Code: state.IncompatibleCopy, Gap: audit.Gap, Detail: traits.AwaitsSearch(own, source)}
	// A long search only goes on at once if the node does not wait for it, and the status shows it.
	if r.Search != (KeySearch{}) && !r.UsesModules && n.phase == Serving && a.entry.Condition == searches.Bounded() {
		a.vet()
		return
	}
	if a.found.IsReplica { // any other server gets a full copy, or has been the source of the stream
		*audit = auditAfterComparing(*audit, a.found, own, source)
	}
	audit.MaySkip = traits.MaySkip(own, source)
	// A replica that writes need keeps a possible gap, rather than stay out for a copy that might not load.
	keepsGap := !dropsForGap(n.record, a.entry) && traits.CannotLoad(own, source, true) != ""
	if a.isRebuild() { // only a gap rules out a partial resync
		audit.Gap, keepsGap = cmp.Or(audit.Gap, state.GapPossible), false
	}
	resumes := a.found.canResume(a.primary) && (audit.Gap == state.NoGap || keepsGap)
	audit.Copying = audit.Gap != state.NoGap && !resumes
	// Only a promotion keeps a replica that misreads, so that an upgrade can go on. Any other may have loaded such values by itself.
	misreading, accept := traits.Misreading(own.Release, source.Release), n.view.Refusals.Misreading
	if misreading != "" && accept != "" && !(resumes && n.phase == Attaching) {
		a.forbidCopy(state.Condition{Code: state.IncompatibleCopy, Detail: misreading + ", or " + accept})
		return
	}
	if resumes {
		a.link()
		return
	}
	switch harm := traits.CannotLoad(own, source, r.UsesModules || audit.Gap == state.GapSkipped); {
	case harm != "":
		a.forbidCopy(state.Condition{Code: state.IncompatibleCopy, Gap: audit.Gap, Detail: harm})
	case r.Search != KeySearch{}:
		a.forbidCopy(searches)
	case audit.Gap != state.NoGap && a.mustPause():
		a.staysOut(state.Condition{Code: state.GapAgain, Gap: audit.Gap})
	default:
		a.link()
	}
}

// forbidCopy keeps a server from fetching a full copy by itself. One with a shield may go on following, because its data is the last
// resort.
func (a *attachment) forbidCopy(why state.Condition) {
	own, source := a.n.Traits(a.found.Address), a.n.Traits(a.primary.Address)
	if isShielded := own.Swaps && !traits.ReadsFullCopy(own, source); isShielded && a.found.follows(a.primary) {
		a.staysOut(why)
		return
	}
	a.n.ask(RevokeLogin{Replica: a.found.Address, Primary: a.primary.Address}, func(r Result) {
		if r.Err != nil {
			a.fails(r.Err)
		} else {
			a.staysOut(why)
		}
	})
}

// link sends the commands that make the server a replica.
func (a *attachment) link() {
	n, own := a.n, a.n.Traits(a.found.Address)
	attach := func(bool) {
		n.ask(Attach{
			Replica: *a.found, Primary: *a.primary, Route: n.routeTo(a.primary, a.found.Address), Shield: n.needsShield(a.found.Address),
			FullCopy: a.entry.Audit.Copying, ViaReplica: !a.found.IsReplica && a.primary.position(a.found.ReplID) >= 0,
			MayEvict: own.Memory.Limit > 0 && !own.LimitsReplica,
		}, a.linked)
	}
	if a.found.IsReplica {
		attach(false)
	} else {
		n.disarm(a.found, attach) // now a rewrite adds no role
	}
}

func (a *attachment) linked(r Result) {
	if r.Shielded {
		a.n.profileOf(a.found.Address).traits.Swaps = true
	}
	if r.Err != nil {
		a.fails(r.Err)
		return
	}
	audit := a.entry.Audit
	audit.RunID = a.found.RunID
	audit.Counters = r.Status.Counters
	audit.Reset = a.found.Counters.Reset
	next := state.Replica{Address: a.entry.Address, State: state.ReplicaJoining, RunID: a.found.RunID, Audit: audit, Setbacks: a.entry.Setbacks}
	if a.entry.Condition.Code == state.CannotConnect { // until it has connected
		next.Unconnected = a.entry.Condition
	}
	a.then(next)
}

func (a *attachment) fails(err error) {
	a.staysOut(state.Condition{Code: state.AttachFailed, Detail: err.Error()})
}

func (a *attachment) staysOut(why state.Condition) {
	a.entry.Audit.Copying = false
	a.then(a.n.because(a.entry, why))
}

// objectionToOverwriting returns why a full copy from the primary must not replace the data of a server, or zero. entry is the
// server's in the record. The copy deletes all keys there, so it needs a reason like any other deletion.
func (n *Node) objectionToOverwriting(entry state.Replica, found, primary *Status) state.Condition {
	ofOtherNode := func() state.Condition {
		return state.Condition{Code: state.OfOtherNode, Name: found.Marker.Node().Name, Detail: fmt.Sprint(found.Marker.Identity()), Keys: found.Keys}
	}
	choice := func(code state.Code) state.Condition {
		if n.hasChangedNodes(found) { // its data is no alternative to the primary's
			return ofOtherNode()
		}
		return state.Condition{Code: code, Address: found.Address, Other: primary.Address, Keys: found.Keys}
	}
	mayHaveOnlyCopy := found.mayHaveOnlyCopy(n.record, entry)
	switch {
	case found.RunID == primary.RunID:
		return state.Condition{Code: state.SameAsPrimary}
	case !entry.Diverged && n.isSpareCopy(found):
		return state.Condition{}
	case found.Marker != nil && !n.owns(found.Marker):
		return ofOtherNode()
	case found.Keys == 0, found.follows(primary):
		return state.Condition{}
	case found.record() != nil && found.record().Term > n.record.Term:
		return choice(state.HasLaterTerm)
	case mayHaveOnlyCopy && entry.Audit.Gap.IsProven():
		return state.Condition{Code: state.DivergedWithGap, Address: found.Address, Keys: found.Keys, Other: primary.Address, Gap: entry.Audit.Gap}
	case mayHaveOnlyCopy, entry.New && found.Marker != nil && !n.record.HasAllWritesOf(found.Marker.RunID):
		return choice(state.Diverged)
	}
	return found.UnrelatedTo(primary)
}

// isSpareCopy reports whether a server still follows the primary of another node of this pool, which has dropped it. That happens if it
// was attached there while DNS had outdated addresses. This primary runs, and has all of its data.
func (n *Node) isSpareCopy(found *Status) bool {
	m, r := found.Marker, found.record()
	if r == nil || m.Pool != n.view.Pool || m.Identity().Differs(n.view.Identity, true, "") || m.Node().Overlaps(n.entry) {
		return false
	}
	counts := func(entry state.Replica) bool { return entry.RunID == found.RunID }
	return found.IsReplica && found.Linked && found.ReplID == r.ReplID && found.RunID != r.Primary && !slices.ContainsFunc(r.Replicas, counts)
}

// hasChangedNodes reports whether a server has the marker of another node of the pool, with which this one shares only that server.
func (n *Node) hasChangedNodes(found *Status) bool {
	if found.Marker == nil || found.Marker.Node().Name == n.view.Name {
		return false
	}
	isShared := func(address string) bool { return address != found.Address && n.entry.Has(address) }
	return !slices.ContainsFunc(found.Marker.Node().Servers(), isShared)
}

// owns reports whether a marker was written to a server of this node.
func (n *Node) owns(m *state.Marker) bool {
	return m.Pool == n.view.Pool && m.Node().Overlaps(n.entry) && !m.Identity().Differs(n.view.Identity, true, "")
}
