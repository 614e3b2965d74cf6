package state

// A replica that cannot execute a command skips it, and still echoes and advances its offset. Only its statistics show that. This file
// has the rules for them, as pure functions.

// Counters has the statistics of a server that an Audit needs. A restart and CONFIG RESETSTAT clear them.
type Counters struct {
	Errors  int64 `json:"errors,omitempty"`  // unexpected_error_replies
	Evicted int64 `json:"evicted,omitempty"` // evicted_keys
	// The other two only serve to notice a reset. Commands is total_commands_processed, which can grow back while nobody looks.
	// Reset names the latest CONFIG RESETSTAT, and can be the same for two resets, or "" if it was not asked.
	Commands int64  `json:"commands,omitempty"`
	Reset    string `json:"reset,omitempty"`
}

// WereResetSince reports whether a process has cleared its statistics since it had earlier ones.
func (c Counters) WereResetSince(earlier Counters) bool {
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

func (g Gap) IsProven() bool { return g != NoGap && g != GapPossible }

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

// WithAudit returns the entry with another audit. A proven gap ends the state in sync, and the node then drops the replica.
func (r Replica) WithAudit(a Audit) Replica {
	r.Audit = a
	if r.State == ReplicaInSync && a.Gap.IsProven() {
		r.State = ReplicaAwaited
	}
	return r
}
