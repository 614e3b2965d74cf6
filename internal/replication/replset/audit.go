package replset

import (
	"cmp"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// auditAfter returns the audit once the replica has said found.
func auditAfter(a state.Audit, found *Status) state.Audit {
	if !found.answers() {
		return a
	}
	now := found.Counters
	cleared := false
	switch {
	case a.RunID != found.RunID:
		cleared = a.RunID != ""
		a.RunID = found.RunID
		a.Counters = state.Counters{Evicted: now.Evicted, Commands: now.Commands} // it may have evicted as a primary
	case now.WereResetSince(a.Counters):
		cleared = true
		a.Counters = state.Counters{Commands: now.Commands}
	case a.MaySkip && now.Commands > 2*a.Commands: // seldom enough to store, and often enough that a reset falls below it
		a.Commands = now.Commands
	}
	a.Reset = cmp.Or(now.Reset, a.Reset)
	a.Copying = a.Copying && !cleared // or nothing would show a skip since the copy
	switch {
	case now.Errors > a.Errors:
		a.Gap = state.GapSkipped
	case now.Evicted > a.Evicted && found.IsReplica:
		a.Gap = state.GapEvicted
	case cleared && a.MaySkip:
		a.Gap = cmp.Or(a.Gap, state.GapPossible)
	}
	return a
}

// auditAfterCopy closes the gap of a replica whose full copy has arrived. Call auditAfter next, which finds what it has skipped since.
func auditAfterCopy(a state.Audit, found, primary *Status) state.Audit {
	if a.Copying && found.RunID == a.RunID && found.follows(primary) {
		a.Gap = state.NoGap
		a.Copying = false
	}
	return a
}

// auditAfterComparing is auditAfter, with the present traits of the replica and its primary. found must have Counters.Reset.
func auditAfterComparing(a state.Audit, found *Status, replica, primary traits.Traits) state.Audit {
	isFirst := a.RunID == ""
	if isFirst && replica.LimitsReplica { // its evictions so far count, too
		a.RunID = found.RunID
	}
	a = auditAfter(a, found)
	a.MaySkip = traits.MaySkip(replica, primary)
	if isFirst && a.MaySkip && a.Reset != state.ShortHash("") {
		a.Gap = cmp.Or(a.Gap, state.GapPossible)
	}
	return a
}

// auditWithoutComparing is auditAfter, but only begins an audit for a gap. Otherwise, the first comparison would overlook the past.
func auditWithoutComparing(a state.Audit, found *Status) state.Audit {
	next := auditAfter(a, found)
	if a.RunID == "" && next.Gap == a.Gap {
		return a
	}
	return next
}

// hasGap reports whether a server has a gap, by the record or by what it says.
func hasGap(r *state.Replication, s *Status) bool {
	entry := r.Replica(s.Address)
	return entry.State != "" && auditAfter(entry.Audit, s).Gap != state.NoGap
}

// dropsForGap reports whether a replica must leave, to get a full copy. A mere possibility does not make the node refuse writes.
func dropsForGap(r *state.Replication, entry state.Replica) bool {
	others := r.ReplicasThat(func(other state.Replica) bool {
		return other.State == state.ReplicaInSync && other.Address != entry.Address
	})
	isNeeded := 1+len(others) < r.MinCopies
	return entry.Audit.Gap.IsProven() || entry.Audit.Gap == state.GapPossible && !isNeeded
}

// relapses spaces out the full copies for a replica that keeps getting gaps, because each makes the primary fork.
type relapses struct {
	runID string
	last  time.Time
	pause time.Duration
}

const firstRelapsePause, lastRelapsePause = 2 * time.Second, 5 * time.Minute

// after counts a gap of the process with a run id. The first one needs no pause.
func (r relapses) after(runID string, now time.Time) relapses {
	if r.runID != runID || now.Sub(r.last) > 2*lastRelapsePause {
		return relapses{runID: runID, last: now}
	}
	return relapses{runID: runID, last: now, pause: min(max(2*r.pause, firstRelapsePause), lastRelapsePause)}
}

func (r relapses) delays(runID string, now time.Time) bool {
	return r.runID == runID && now.Sub(r.last) < r.pause
}
