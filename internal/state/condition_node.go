package state

// Why the primary of a node with replicas goes out.
const (
	PrimaryLost    Code = "primary_lost"    // it is silent, and a replica has lost its link
	PrimaryDemoted Code = "primary_demoted" // somebody has made it a replica
	Superseded     Code = "superseded"      // the server at Address has a later term
	SwitchingOver  Code = "switching_over"
	// CannotSave is for a server that answers writes with MISCONF. It also keeps a replica out.
	CannotSave Code = "cannot_save"
)

// Why a node has no primary. Each can also have a Choice with its Keys, and a replica at GapAt with its Gap.
const (
	// AwaitsServer is for the server at Address, which may have the latest writes. Unless it is silent, it has a Trouble, and
	// Detail is its error.
	AwaitsServer    Code = "awaits_server"
	UnprovenReplica Code = "unproven_replica" // it may have been dropped before the primary failed
	NoPrimary       Code = "no_primary"       // all servers are replicas
	PrimaryEmptied  Code = "primary_emptied"  // and no replica was in sync
	PrimaryBehind   Code = "primary_behind"   // a replica with a gap has later data
	KeysElsewhere   Code = "keys_elsewhere"   // the first server, at Address, is empty, unlike the one at Other
	MixedNodes      Code = "mixed_nodes"      // the servers at Address and Other are from different nodes
	// In these two, the server at Address certainly has a saved role. Detail says how to accept that.
	NewWithSavedRole  Code = "new_with_saved_role"
	HeirWithSavedRole Code = "heir_with_saved_role"
)

// Why a replica is dropped. It can also be NoAnswer, RefusesCommand or Restarted.
const (
	NotAttached     Code = "not_attached"
	PromotedByOther Code = "promoted_by_other"
	FollowsFormer   Code = "follows_former"
	LinkLost        Code = "link_lost"
	Lagging         Code = "lagging" // Detail is the limit
	CannotLoadCopy  Code = "cannot_load_copy"
	AboutToStop     Code = "about_to_stop"
	NeedsFullCopy   Code = "needs_full_copy" // because of its Gap
	LeavesNode      Code = "leaves_node"
	EchoesMissing   Code = "echoes_missing" // most proxies do not get them
	CopyFails       Code = "copy_fails"     // its full copy from the primary at Address begins again and again
	Rebuilt         Code = "rebuilt"        // on an operator's order
)

// CannotConnect is for a replica that is joining or dropped, and fails to reach its primary at Address. OtherServers lists the other
// addresses that it tries. If a setting is to blame, Name has it, and Detail its value. Otherwise, the Cause can be NoAnswer,
// RefusesConnections, WrongPassword or TLSFails.
const (
	CannotConnect Code = "cannot_connect"
)

// Why planned steps wait for a server in use. Only the API has these codes: the record has Copy.Unsaved.
const (
	WritesFirstFile Code = "writes_first_file" // it can have a Progress
	FirstFileFails  Code = "first_file_fails"
)

// Why they wait for a server that has failed to write its append-only file. Package aof finds these, and nothing stores them.
const (
	NeedsRewrite Code = "needs_rewrite" // the Cause can be SnapshotFails, or RewriteFails for the neighbour at Other
	RewritesFile Code = "rewrites_file" // it can have a Progress
	RewriteFails Code = "rewrite_fails" // Name is the command if that is forbidden, and Detail any other refusal
)

// AwaitsRewrite reports whether the condition is one of these three.
func (c Condition) AwaitsRewrite() bool {
	return c.Code == NeedsRewrite || c.Code == RewritesFile || c.Code == RewriteFails
}

// Why a replica is still awaited in spite of its Cause.
const (
	DropUnstored Code = "drop_unstored" // the primary at Other refuses the record of its drop; Detail is the error
)

// Why commands wait for a replica that may have replaced the primary at Other, before the present controller began.
const (
	UnconfirmedSilent    Code = "unconfirmed_silent"
	UnconfirmedRestarted Code = "unconfirmed_restarted" // it may have passed its role on to the silent server at Address
)

// Why a server is not attached. Keys is the number that a full copy would delete, Address its own, and Other that of the primary.
const (
	AttachFailed     Code = "attach_failed" // Detail is the error
	SameAsPrimary    Code = "same_as_primary"
	OfOtherNode      Code = "of_other_node" // the node is called Name, and Detail lists the servers of its pool
	HasLaterTerm     Code = "has_later_term"
	Diverged         Code = "diverged" // it may have writes that the primary has lost in a restart
	DivergedWithGap  Code = "diverged_with_gap"
	UnrelatedData    Code = "unrelated_data"
	GapAgain         Code = "gap_again"         // its next full copy waits
	IncompatibleCopy Code = "incompatible_copy" // Detail is from package traits; it can have a Gap, too
)

// Why a server can be neither the primary nor a replica of a node with replicas. OfPrimary can be set.
const (
	OldVersion         Code = "old_version"        // Detail is the version
	RefusesInspection  Code = "refuses_inspection" // Detail is the error
	LacksCommand       Code = "lacks_command"      // Name
	ForbidsCommand     Code = "forbids_command"    // Name; Detail is what ACL DRYRUN says
	WatchedBySentinel  Code = "watched_by_sentinel"
	DeletesBeforeLoad  Code = "deletes_before_load"   // the setting Name has the value Detail
	HidesStaleData     Code = "hides_stale_data"      // likewise
	NeedsOwnReplicas   Code = "needs_own_replicas"    // likewise
	HasReplicaofInFile Code = "has_replicaof_in_file" // Detail is the path
)

// StopSetting and StopValue are the setting of Redis with which a server announces its stop. A restart resets it.
const (
	StopSetting = "replica-priority"
	StopValue   = "0"
	// YieldValue, the last priority, makes a primary hand its role over, and stay as a replica.
	YieldValue = "2147483647"
)

// MayStopKey is in the refuge of a cache's server that announces its stop, once no proxy needs the server any more. It expires unless the
// controller renews it.
const MayStopKey = "__ringmain:may-stop"
