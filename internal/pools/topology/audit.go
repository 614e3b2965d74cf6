package topology

import (
	"cmp"
	"time"

	"ringmain/internal/pools/traits"
	"ringmain/internal/serverinfo"
)

// A replica that cannot execute a command skips it, and still echoes and advances its offset. Only its statistics show that. This file
// has the rules for them, as pure functions.

// Counters has the statistics of a server that an Audit needs. A restart and CONFIG RESETSTAT clear them.
type Counters struct {
	Errors  int64 `json:"errors,omitempty"`  // unexpected_error_replies
	Evicted int64 `json:"evicted,omitempty"` // evicted_keys
	// The other two only serve to notice a reset. Commands is total_commands_processed, which can grow back while nobody looks.
	// Reset is a result of resetIn, which can be the same for two resets, or "" if it was not asked.
	Commands int64  `json:"commands,omitempty"`
	Reset    string `json:"reset,omitempty"`
}

// resetIn returns a name for the latest CONFIG RESETSTAT, by its duration in the section commandstats.
func resetIn(info serverinfo.Info) string { return shortHash(info.Text("cmdstat_config|resetstat")) }

// wereResetSince reports whether a process has cleared its statistics since it had earlier ones.
func (c Counters) wereResetSince(earlier Counters) bool {
	hasOtherReset := c.Reset != "" && earlier.Reset != "" && c.Reset != earlier.Reset
	return hasOtherReset || c.Commands < earlier.Commands || c.Errors < earlier.Errors || c.Evicted < earlier.Evicted
}

// Audit says whether a replica has executed its whole stream. It stays with the address through all states and terms. The zero value is
// for a server that has not been looked at, as in a record of 0.4.0.
type Audit struct {
	// RunID is the process that had the Counters while its data was complete.
	RunID string `json:"run_id,omitempty"`
	Counters
	// MaySkip is the latest result of traits.MaySkip. Such a replica answers no reads.
	MaySkip bool `json:"may_skip,omitempty"`
	Gap     Gap  `json:"gap,omitempty"`
	// Copying is set while a joining replica with a gap can only follow its primary after a full copy.
	Copying bool `json:"copying,omitempty"`
}

// Gap says why a replica may lack writes before its offset. Such a replica is not promoted. Only a full copy closes a gap.
type Gap string

// The kinds of gaps.
const (
	NoGap      Gap = ""
	GapSkipped Gap = "skipped"
	GapEvicted Gap = "evicted"
	// GapPossible is for a replica that may skip commands, and has lost the statistics that would show it.
	GapPossible Gap = "possible"
)

func (g Gap) isProven() bool { return g != NoGap && g != GapPossible }

// Clause describes a replica with this gap.
func (g Gap) Clause() string {
	switch g {
	case NoGap:
		return ""
	case GapEvicted:
		return "has evicted keys by itself"
	case GapPossible:
		return "cannot prove that it has skipped no command"
	}
	return "has skipped a command"
}

// after returns the audit once the replica has said found.
func (a Audit) after(found *standpoint) Audit {
	if !found.answers() {
		return a
	}
	now := found.counters
	cleared := false
	switch {
	case a.RunID != found.runID:
		cleared = a.RunID != ""
		a.RunID = found.runID
		a.Counters = Counters{Evicted: now.Evicted, Commands: now.Commands} // it may have evicted as a primary
	case now.wereResetSince(a.Counters):
		cleared = true
		a.Counters = Counters{Commands: now.Commands}
	case a.MaySkip && now.Commands > 2*a.Commands: // seldom enough to store, and often enough that a reset falls below it
		a.Commands = now.Commands
	}
	a.Reset = cmp.Or(now.Reset, a.Reset)
	a.Copying = a.Copying && !cleared // or nothing would show a skip since the copy
	switch {
	case now.Errors > a.Errors:
		a.Gap = GapSkipped
	case now.Evicted > a.Evicted && found.isReplica:
		a.Gap = GapEvicted
	case cleared && a.MaySkip:
		a.Gap = cmp.Or(a.Gap, GapPossible)
	}
	return a
}

// afterCopy closes the gap of a replica whose full copy has arrived. Call after next, which finds what it has skipped since.
func (a Audit) afterCopy(found, primary *standpoint) Audit {
	if a.Copying && found.runID == a.RunID && found.follows(primary) {
		a.Gap = NoGap
		a.Copying = false
	}
	return a
}

// afterComparing is after, with the present traits of the replica and its primary. found must have Counters.Reset.
func (a Audit) afterComparing(found *standpoint, replica, primary traits.Traits) Audit {
	isFirst := a.RunID == ""
	if isFirst && replica.LimitsReplica { // its evictions so far count, too
		a.RunID = found.runID
	}
	a = a.after(found)
	a.MaySkip = traits.MaySkip(replica, primary)
	if isFirst && a.MaySkip && a.Reset != resetIn("") {
		a.Gap = cmp.Or(a.Gap, GapPossible)
	}
	return a
}

// withAudit returns the entry with another audit. A proven gap ends the state in sync, and node.drop does the rest.
func (r Replica) withAudit(a Audit) Replica {
	r.Audit = a
	if r.State == ReplicaInSync && a.Gap.isProven() {
		r.State = ReplicaAwaited
	}
	return r
}

// hasGap reports whether a server has a gap, by the record or by what it says.
func (r *Replication) hasGap(s *standpoint) bool {
	entry := r.replica(s.address)
	return entry.State != "" && entry.Audit.after(s).Gap != NoGap
}

// dropsForGap reports whether a replica must leave, to get a full copy. A mere possibility does not make the node refuse writes.
func (r *Replication) dropsForGap(entry Replica) bool {
	others := r.replicasThat(func(other Replica) bool { return other.State == ReplicaInSync && other.Address != entry.Address })
	isNeeded := 1+len(others) < r.MinCopies
	return entry.Audit.Gap.isProven() || entry.Audit.Gap == GapPossible && !isNeeded
}

// AnswersReads reports whether proxies may read from the replica, if the node is Readable.
func (r Replica) AnswersReads() bool {
	return r.State == ReplicaInSync && !r.Audit.MaySkip && r.Audit.Gap == NoGap
}

// onlyCopyWithGap returns a replica with a gap if no other one is in sync. r may be nil.
func (r *Replication) onlyCopyWithGap() (entry Replica, found bool) {
	whole := r.replicasThat(func(entry Replica) bool { return entry.State == ReplicaInSync && entry.Audit.Gap == NoGap })
	marked := r.replicasThat(func(entry Replica) bool { return entry.Audit.Gap != NoGap })
	if len(whole) > 0 || len(marked) == 0 {
		return Replica{}, false
	}
	return marked[0], true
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
