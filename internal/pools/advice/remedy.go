package advice

import "ringmain/internal/pools/state"

// Remedy is the kind of advice that a Clause ends with. Callers add their own only if it has none.
type Remedy uint8

// The remedies, from the vaguest to the most definite.
const (
	NoRemedy Remedy = iota
	Hint            // what to look at or to change on the server
	Restart         // what to correct before Ringmain is restarted
	Command         // a command of ringmain
)

// RemedyOf returns the kind of advice in the Clause for a condition.
func RemedyOf(c state.Condition) Remedy {
	if c.Choice != "" {
		return Command
	}
	switch c.Code {
	case state.NodeWaits:
		return RemedyOf(c.Underlying())
	case state.OtherLayout, state.MixedPools, state.StrangeRecord, state.MixedNodes:
		return Restart
	case state.OtherPool, state.ReusedByOtherPool, state.ForeignData, state.ForeignRefuge, state.OtherNodesData, state.PossiblyStale,
		state.Stale, state.UnconfirmedSilent, state.UnconfirmedRestarted, state.HasLaterTerm, state.Diverged, state.DivergedWithGap,
		state.RefusesInspection, state.ForbidsCommand, state.AwaitsFullCopy:
		return Command
	case state.CannotConnect, state.AboutToStop, state.AttachFailed, state.SameAsPrimary, state.OfOtherNode, state.UnrelatedData,
		state.GapAgain, state.IncompatibleCopy, state.OldVersion, state.LacksCommand, state.WatchedBySentinel, state.DeletesBeforeLoad,
		state.HidesStaleData, state.NeedsOwnReplicas, state.HasReplicaofInFile, state.CannotSave, state.EchoesMissing, state.CopyFails,
		state.DropUnstored, state.FirstFileFails:
		return Hint
	}
	if c.SuggestsAdoption() {
		return Command
	}
	return NoRemedy
}
