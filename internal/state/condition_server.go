package state

// What the health checks find. A server can also have NoAnswer.
const (
	RefusesConnections Code = "refuses_connections"
	Unreachable        Code = "unreachable" // Detail is the error
	Loading            Code = "loading"
	KeepsRestarting    Code = "keeps_restarting" // before it has loaded its data; only the API has this code
	BusyWithScript     Code = "busy_with_script"
	TooManyClients     Code = "too_many_clients"
	NeedsPassword      Code = "needs_password"
	WrongPassword      Code = "wrong_password"
	TLSFails           Code = "tls_fails"          // one side refuses the other's certificate or protocol; Detail can be the error
	AnswersWithError   Code = "answers_with_error" // Detail is the error
	IsSentinel         Code = "is_sentinel"
	IsReplica          Code = "is_replica"
	OrphanedReplica    Code = "orphaned_replica"
)

// What the health checks find about a server that should be a replica, in a pool that does not set up replicas itself.
const (
	RoleUnchecked  Code = "role_unchecked"
	RoleUnknown    Code = "role_unknown"
	IsPrimary      Code = "is_primary"
	StillCopying   Code = "still_copying"
	LostItsPrimary Code = "lost_its_primary"
)

// Why a proxy refuses a server that the plan of its fleet uses.
const (
	NoPermit         Code = "no_permit"
	PlanUnconfirmed  Code = "plan_unconfirmed"
	ChangeUnfinished Code = "change_unfinished" // its drain or return
	ListUnfinished   Code = "list_unfinished"
)

// IsOfFleet reports whether a server is refused because of its fleet, and has no fault of its own.
func (c Condition) IsOfFleet() bool {
	return c.Code == NoPermit || c.Code == PlanUnconfirmed || c.Code == ChangeUnfinished || c.Code == ListUnfinished
}

// How a managed pool uses a server.
const (
	InUse             Code = "in_use"
	Back              Code = "back"
	NotInUseYet       Code = "not_in_use_yet"
	AnswersAgain      Code = "answers_again" // but is not in use yet
	Drained           Code = "drained"
	Undrained         Code = "undrained"        // and not in use yet
	Refilling         Code = "refilling"        // it is undrained, and its keys move back
	TakeoverRefused   Code = "takeover_refused" // Detail is the error
	MarkerUnconfirmed Code = "marker_unconfirmed"
	LoadedOtherData   Code = "loaded_other_data"
	TakenByOtherPool  Code = "taken_by_other_pool" // which has the Name and the Servers
	QuorumServer      Code = "quorum_server"       // its address leads to one
	OtherLayout       Code = "other_layout"        // its marker has a layout that this proxy does not know to be outdated
)

// Why a server waits for a decision about its data. Each has the Refuge, and the Keys unless their number is not known. It can also be
// OtherLayout.
const (
	OtherPool         Code = "other_pool"           // which has the Name and the Servers; it can be Claimed
	ReusedByOtherPool Code = "reused_by_other_pool" // the same after a cache has used it, so it can only be emptied
	Stranger          Code = "stranger"             // it has taken the address of a cache's server; the Cause can be KeysOfOtherNode
	ForeignData       Code = "foreign_data"         // Name can be a database with keys that a cache does not list
	ForeignRefuge     Code = "foreign_refuge"
	OtherNodesData    Code = "other_nodes_data" // that node has the Name
	PossiblyStale     Code = "possibly_stale"   // the Cause is a doubt
	Stale             Code = "stale"            // Detail says why its missed writes are not known
)

// The doubts: why the data on a server may be old.
const (
	MarkerMissing       Code = "marker_missing"
	MarkerMayBeEvicted  Code = "marker_may_be_evicted"
	NeverMarked         Code = "never_marked"
	Replaced            Code = "replaced" // or restarted
	UnprovenCopy        Code = "unproven_copy"
	ReplacesOutServer   Code = "replaces_out_server"
	MayHaveMissedMove   Code = "may_have_missed_move"
	TooFewMarkers       Code = "too_few_markers"
	OutAtLastRun        Code = "out_at_last_run"
	OutAtStart          Code = "out_at_start"
	OutWithoutRecord    Code = "out_without_record" // Detail says why its missed writes are not known, if there was a record of them
	OutWithFlush        Code = "out_with_flush"
	KeysOfOtherNode     Code = "keys_of_other_node"
	Relisted            Code = "relisted"
	UnusedBeforeReload  Code = "unused_before_reload"
	OtherServerAtReload Code = "other_server_at_reload"
	UnsweptLeftovers    Code = "unswept_leftovers"
	NewInPool           Code = "new_in_pool"
	Unsearched          Code = "unsearched" // for leftovers, when the pool began to reroute
	UnsweptAtNewRefuge  Code = "unswept_at_new_refuge"
	FailedAtNewRefuge   Code = "failed_at_new_refuge"
	ExposesHiddenKeys   Code = "exposes_hidden_keys"
	LeftWithData        Code = "left_with_data"
)
