package advice

import "ringmain/internal/state"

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
	if c.MayReturn && (c.Code == state.UnconfirmedSilent || c.Code == state.UnconfirmedRestarted || c.Code == state.LayoutUndecided) {
		return Hint
	}
	switch c.Code {
	case state.NodeWaits:
		return RemedyOf(c.Underlying())
	case state.OtherLayout, state.MixedPools, state.StrangeRecord, state.MixedNodes:
		return Restart
	case state.OtherPool, state.ReusedByOtherPool, state.ForeignData, state.ForeignRefuge, state.OtherNodesData, state.PossiblyStale,
		state.Stranger, state.Stale, state.UnconfirmedSilent, state.UnconfirmedRestarted, state.HasLaterTerm, state.Diverged, state.DivergedWithGap,
		state.RefusesInspection, state.ForbidsCommand, state.AwaitsFullCopy:
		return Command
	case state.CannotConnect, state.AboutToStop, state.AttachFailed, state.SameAsPrimary, state.OfOtherNode, state.UnrelatedData,
		state.GapAgain, state.IncompatibleCopy, state.OldVersion, state.LacksCommand, state.WatchedBySentinel, state.DeletesBeforeLoad,
		state.HidesStaleData, state.NeedsOwnReplicas, state.HasReplicaofInFile, state.CannotSave, state.EchoesMissing, state.CopyFails,
		state.QuorumServer, state.DropUnstored, state.FirstFileFails, state.NeedsRewrite, state.RewriteFails,
		state.NewWithSavedRole:
		return Hint
	}
	if c.SuggestsAdoption() {
		return Command
	}
	return NoRemedy
}

// Revival returns a sentence on what brings a server into use whose condition shows life, and otherwise "". No such step loses data.
func Revival(about Subject, c state.Condition) string {
	if step := revivalInChart(about, c); step != "" {
		return step
	}
	switch c.Code {
	case state.Loading, state.StillCopying:
		return "Wait, and do not restart it: Ringmain uses it when it has finished."
	case state.KeepsRestarting:
		return "Read its log, and keep its files: one may be damaged, or it is killed, as for lack of memory. " +
			"Once that is mended, Ringmain uses it when it has loaded."
	case state.NeedsPassword, state.WrongPassword:
		return "Correct its account, or the pool's `auth`: Ringmain then uses it again by itself."
	case state.TLSFails:
		return "Correct its certificate, or the pool's `tls`: Ringmain then uses it again by itself."
	case state.BusyWithScript:
		return "Wait for the script, or end it with `SCRIPT KILL` there."
	case state.TooManyClients:
		return "Raise its `maxclients`, or close connections there: Ringmain then uses it again by itself."
	case state.AnswersAgain:
		return "If this lasts, Ringmain's log says why."
	}
	if c.ShowsLife() {
		return "It runs, so correct that error: Ringmain then uses it again by itself."
	}
	return ""
}

// revivalInChart is Revival for the steps that differ in the chart, and otherwise "".
func revivalInChart(about Subject, c state.Condition) string {
	const byItself = ": Ringmain then uses it again by itself."
	switch refusesLogin := c.Code == state.NeedsPassword || c.Code == state.WrongPassword; {
	case !about.Site.InChart():
	case refusesLogin && about.pod() != "":
		return "Its Pod has started with another password than this proxy has. Put that one back as `redis-password` in the Secret" + byItself +
			" To change it, see " + ChartPasswords + "."
	case refusesLogin:
		return "Correct its account, `existingServers.username`, or `redis-password` in the Secret that `existingServers.passwordSecret` names" + byItself
	case c.Code == state.TLSFails:
		return "Correct its certificate, or the Secrets that `existingServers.caSecret` and `existingServers.certificateSecret` name" + byItself
	}
	return ""
}
