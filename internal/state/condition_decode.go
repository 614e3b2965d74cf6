package state

import (
	"slices"
	"strings"
)

// codes has all that this release knows.
var codes = []Code{
	NoAnswer, RefusesCommand, Restarted, Unclassified,

	RefusesConnections, Unreachable, Loading, BusyWithScript, TooManyClients, NeedsPassword, WrongPassword, AnswersWithError,
	TLSFails, AnswersAgain, KeepsRestarting,
	IsSentinel, IsReplica, OrphanedReplica, RoleUnchecked, RoleUnknown, IsPrimary, StillCopying, LostItsPrimary, NoPermit,
	PlanUnconfirmed, ChangeUnfinished, ListUnfinished, InUse, Back, NotInUseYet, Drained, Undrained, Refilling, TakeoverRefused,
	MarkerUnconfirmed, LoadedOtherData, TakenByOtherPool, OtherLayout, OtherPool, ReusedByOtherPool, ForeignData, ForeignRefuge,
	Stranger, QuorumServer,
	OtherNodesData, PossiblyStale, Stale, MarkerMissing, NeverMarked, Replaced, UnprovenCopy, ReplacesOutServer, MayHaveMissedMove,
	TooFewMarkers, OutAtLastRun, OutAtStart, OutWithoutRecord, OutWithFlush, KeysOfOtherNode, Relisted, UnusedBeforeReload,
	OtherServerAtReload, UnsweptLeftovers, NewInPool, Unsearched, UnsweptAtNewRefuge, FailedAtNewRefuge, ExposesHiddenKeys, LeftWithData,
	MarkerMayBeEvicted,

	PrimaryLost, PrimaryDemoted, Superseded, SwitchingOver, AwaitsServer, UnprovenReplica, NoPrimary, PrimaryEmptied, PrimaryBehind,
	KeysElsewhere, MixedNodes, NotAttached, PromotedByOther, FollowsFormer, LinkLost, Lagging, CannotLoadCopy, CannotConnect,
	AboutToStop, NeedsFullCopy, LeavesNode, UnconfirmedSilent, UnconfirmedRestarted, AttachFailed, SameAsPrimary, OfOtherNode,
	HasLaterTerm, Diverged, DivergedWithGap, UnrelatedData, GapAgain, IncompatibleCopy, OldVersion, RefusesInspection, LacksCommand,
	ForbidsCommand, WatchedBySentinel, DeletesBeforeLoad, HidesStaleData, NeedsOwnReplicas, HasReplicaofInFile, CannotSave,
	EchoesMissing, CopyFails, Rebuilt, DropUnstored, WritesFirstFile, FirstFileFails, NeedsRewrite, RewritesFile, RewriteFails,
	NewWithSavedRole, HeirWithSavedRole,

	MixedPools, StrangeRecord, NodesRetired, LayoutUndecided, NodeWaits, NodeSilent, ServerJustStarted, AwaitsBadge, ProxyDissents,
	PlanLost, KeysUnreadable, KeysMisplaced, RivalRuns, RivalSilent,

	SecuringFails, AwaitsAnswer, AwaitsReturn, AwaitsLoading, AwaitsReplicas, AwaitsLostReplica, AwaitsFullCopy, AwaitsAOF,
	AOFUnwritable, AwaitsSnapshot, AwaitsOwnSnapshot, SnapshotFails, AwaitsSentinels, AwaitsPromotable, AwaitsFailover, AwaitsCluster,
	AwaitsOutsiders, AwaitsClients,
}

// Codes returns the codes that this release knows.
func Codes() []Code { return slices.Clone(codes) }

// Decoded completes a condition from outside with the clause that came with it. Stored data may have only the clause, and a later
// release may send a code for which this one has no words.
func (c Condition) Decoded(clause string) Condition {
	isKnown := slices.Contains(codes, c.Code) && (c.Cause == "" || slices.Contains(codes, c.Cause)) &&
		(c.Trouble == "" || slices.Contains(codes, c.Trouble))
	switch {
	case c.IsZero():
		return translate(clause)
	case !isKnown:
		c.Text = clause
	}
	return c
}

// Bounded returns the condition with its foreign texts cut to a size that plans and markers can take.
func (c Condition) Bounded() Condition {
	c.Detail, c.Text = bounded(c.Detail), bounded(c.Text)
	return c
}

func bounded(text string) string {
	const most = 1000 // bytes
	return strings.ToValidUTF8(text[:min(len(text), most)], "?")
}
