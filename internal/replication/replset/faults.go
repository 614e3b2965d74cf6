package replset

import (
	"slices"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

const (
	// maxLag is how long replies may wait for a replica, before it is dropped.
	maxLag = 2 * time.Second
	// linkTime is how long a replica may need to connect. The wait for its full copy and the copy itself have no limit: the primary
	// closes the link of a replica that falls silent.
	linkTime = 20 * time.Second
	// missTime is how long proxies may report that they miss a replica, while its primary answers.
	missTime = time.Second
	// copiesPerAttempt is how many full copies a replica may begin before it is dropped, and has to pause.
	copiesPerAttempt = 2
	// reconnectTime is how long a replica may fail to answer, because it may only have closed one connection.
	reconnectTime = 50 * time.Millisecond
	// askAgainTime takes its place for a replica that is merely silent, and may only have stalled.
	askAgainTime = 500 * time.Millisecond
)

// dropRules has the reasons for which a replica that is not out is dropped. The first row that applies decides, and one without a code
// keeps the replica. Only a gap (Node.audit) and the end of a membership (Node.leaves) are no rows here.
var dropRules = []struct {
	code    state.Code
	applies func(*evidence) bool
}{
	{"", func(e *evidence) bool { return !e.found.answers() && !e.isLongSilent && e.failingFor < reconnectTime }},
	{"", func(e *evidence) bool { return e.found.IsSilent && !e.isLongSilent && e.failingFor < askAgainTime }},
	{"", func(e *evidence) bool { // the other proxies may need it in place of the primary
		return !e.found.answers() && e.entry.IsAwaited() && e.othersReachIt && e.primary.Followers >= len(e.record.Awaited())
	}},
	{"", func(e *evidence) bool { // deleting its earlier data, or loading a large key, keeps it silent
		return !e.found.answers() && !e.found.trouble().ShowsLife() && !e.entry.IsAwaited() && e.primary.Receivers > 0
	}},
	{state.RefusesCommand, func(e *evidence) bool { return e.found.Refuses || e.found.Life != "" }},
	{state.NoAnswer, func(e *evidence) bool { return !e.found.answers() }},
	{state.Restarted, func(e *evidence) bool { return e.found.RunID != e.entry.RunID }},
	{state.NotAttached, func(e *evidence) bool { return !e.found.IsReplica && e.entry.RunID == e.record.Former }},
	{state.PromotedByOther, func(e *evidence) bool { return !e.found.IsReplica }},
	{state.FollowsFormer, func(e *evidence) bool { return e.found.Upstream != e.primary.Address && e.node.Has(e.found.Upstream) }},
	{state.LinkLost, func(e *evidence) bool { return e.entry.IsAwaited() && !e.found.follows(e.primary) }},
	{state.Lagging, func(e *evidence) bool { return e.entry.IsAwaited() && e.behindFor-e.excused > maxLag }},
	{state.EchoesMissing, func(e *evidence) bool { // with a stalled link, it has nothing to echo, and will be dropped for its lag
		return e.entry.IsAwaited() && e.missedFor >= missTime && e.stalledFor < missTime
	}},
	{state.CopyFails, func(e *evidence) bool {
		return !e.entry.IsAwaited() && !e.found.follows(e.primary) && e.fullCopies > int64(copiesPerAttempt*len(e.record.Replicas))
	}},
	{state.CannotLoadCopy, func(e *evidence) bool {
		return !e.found.canResume(e.primary) && traits.RejectsFullCopy(e.own, e.source)
	}},
	{state.CannotConnect, func(e *evidence) bool { return e.failingFor > linkTime }},
	{state.AboutToStop, func(e *evidence) bool { return e.found.AnnouncesStop }},
}

// backsOff reports whether a replica that is dropped for a reason again and again must pause in between, because each attempt makes
// clients wait, or the primary fork. A gap has this effect, too.
func backsOff(why state.Condition) bool {
	return why.Code == state.EchoesMissing || why.Code == state.CopyFails
}

// evidence is all that dropRules may look at.
type evidence struct {
	node   state.Listed
	record *state.Replication
	entry  state.Replica
	// found is what the replica says, and primary what the primary has said just before. own and source are their traits.
	found, primary *Status
	own, source    traits.Traits
	othersReachIt  bool
	// isLongSilent is set if it is silent, and in View.LongSilent. A new coordinator then need not ask again.
	isLongSilent bool

	// reached is set if the replica has all that the primary had at the time since. Otherwise, it has been behind for at least behindFor,
	// which leaves out the time in which the primary or this process has kept the polls waiting.
	reached   bool
	since     time.Time
	behindFor time.Duration
	// excused is the part of behindFor that does not count as lag, see Node.creditTransfer.
	excused time.Duration
	// failingFor is how long it has neither followed the primary, nor waited for or got the full copy that it needs to join.
	failingFor time.Duration
	// missedFor is how long it has been in View.Missed while the primary has answered. A primary that hangs stops the echoes, too.
	missedFor time.Duration
	// stalledFor is how long its open link has brought none of the bytes that it lacks.
	stalledFor time.Duration
	// fullCopies counts those that the primary has been asked for since the replica was attached, and that may be its own.
	fullCopies int64
}

// gatherEvidence updates the watch of a replica with what it has said at the time polled.
func (n *Node) gatherEvidence(entry state.Replica, found *Status, l look, polled time.Time) *evidence {
	e := &evidence{
		node: n.entry, record: n.record, entry: entry, found: found, primary: l.primary,
		own: n.Traits(entry.Address), source: n.Traits(l.primary.Address), othersReachIt: slices.Contains(n.view.Reached, entry.Address),
	}
	w := n.watchOf(entry.Address)
	e.isLongSilent = found.IsSilent && slices.Contains(n.view.LongSilent, entry.Address)
	if w.since.IsZero() {
		w.target = l.primary.Offset
		w.since = l.asked
		w.known = l.answered
		w.earned = 0
	}
	e.since = w.since
	e.reached = found.follows(l.primary) && found.Offset >= w.target
	if e.reached {
		w.since = time.Time{}
	} else {
		e.behindFor = l.answered.Sub(w.known)
	}
	e.excused = n.creditTransfer(e)
	switch {
	case found.follows(l.primary) || !entry.IsAwaited() && (found.Syncing || found.answers() && l.primary.Receivers > 0):
		w.failing = time.Time{}
	case w.failing.IsZero():
		w.failing = polled
	default:
		e.failingFor = polled.Sub(w.failing)
	}
	switch {
	case !slices.Contains(n.view.Missed, entry.Address), e.excused > joinLag: // the barriers are behind what it receives
		w.missed = time.Time{}
	case w.missed.IsZero() || w.missed.Before(n.answersSince):
		w.missed = polled
	default:
		e.missedFor = l.answered.Sub(w.missed)
	}
	if w.retry.IsZero() && w.fullCopies == 0 { // it was attached in another phase, or by another controller
		w.fullCopies = l.primary.FullCopies
	}
	e.fullCopies = w.countCopies(found, l.primary)
	n.watchLink(e, polled)
	return e
}

// countCopies returns evidence.fullCopies. The primary does not tell who has asked. But a copy that goes on has not begun again, and a
// backup is no replica's.
func (w *watch) countCopies(found, primary *Status) int64 {
	if found.answers() {
		fresh := max(0, primary.FullCopies-max(w.counted, w.fullCopies))
		if found.Syncing && w.copied > 0 && found.Copied >= w.copied {
			w.fullCopies += fresh
		} else {
			w.fullCopies += min(fresh, int64(primary.Tools))
		}
		w.counted, w.copied = primary.FullCopies, found.Copied
	}
	return primary.FullCopies - w.fullCopies
}

// fault returns why the replica must be dropped now, or zero.
func (e *evidence) fault() state.Condition {
	for _, rule := range dropRules {
		if rule.applies(e) {
			return e.condition(rule.code)
		}
	}
	return state.Condition{}
}

// condition adds the fields that a code needs.
func (e *evidence) condition(code state.Code) state.Condition {
	switch code {
	case state.RefusesCommand:
		return e.found.trouble()
	case state.Lagging:
		return state.Condition{Code: code, Detail: maxLag.String()}
	case state.CannotConnect, state.CopyFails:
		return state.Condition{Code: code, Address: e.primary.Address}
	}
	return state.Condition{Code: code}
}
