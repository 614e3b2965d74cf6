package findings

import "ringmain/internal/api"

// Kind names a kind of finding. Scripts depend on these names, so they never change.
type Kind string

// The kinds. Each has a row in table, with its meaning.
const (
	KindOK            Kind = "ok"
	KindBlocked       Kind = "blocked"
	KindSlowProxy     Kind = "slow_proxy"
	KindStoodStill    Kind = "stood_still"
	KindBuffers       Kind = "buffers"
	KindErrors        Kind = "errors"
	KindReloadRefused Kind = "reload_refused"
	KindStopping      Kind = "stopping"

	KindCertificateEnds     Kind = "certificate_ends"
	KindEarlierPassword     Kind = "earlier_password"
	KindEarlierCertificates Kind = "earlier_certificates"
	KindPlainClients        Kind = api.PlainClients
	KindPreviousPassword    Kind = api.PreviousPassword

	KindDown           Kind = "down"
	KindRerouted       Kind = "rerouted"
	KindReplicaDown    Kind = "replica_down"
	KindStarting       Kind = "starting"
	KindDrained        Kind = "drained"
	KindPlannedStop    Kind = "planned_stop"
	KindNoServers      Kind = "no_servers"
	KindHashSlots      Kind = "hash_slots"
	KindCommandsWait   Kind = "commands_wait"
	KindSlow           Kind = "slow"
	KindFull           Kind = "full"
	KindNearlyFull     Kind = "nearly_full"
	KindEvicts         Kind = "evicts"
	KindRandomEviction Kind = "random_eviction"
	KindUnsaved        Kind = "unsaved"
	KindNeedsRewrite   Kind = "needs_rewrite"
	KindClock          Kind = "clock"

	KindReplicaStalls   Kind = "replica_stalls"
	KindTooFewCopies    Kind = "too_few_copies"
	KindOneCopy         Kind = "one_copy"
	KindReplicaOut      Kind = "replica_out"
	KindReplicaJoins    Kind = "replica_joins"
	KindSlowReplica     Kind = "slow_replica"
	KindFirstFile       Kind = "first_file"
	KindFailedOver      Kind = "failed_over"
	KindUnprovenReplica Kind = api.RiskUnproven
	KindEvictionOff     Kind = api.RiskEvictionOff
	KindAllClients      Kind = api.RiskAllClients
	KindSavedRole       Kind = api.RiskSavedRole
	KindWeakerServer    Kind = api.RiskWeaker
	KindOneMachine      Kind = "one_machine"
	KindUncounted       Kind = "uncounted"

	KindEmptied           Kind = "emptied"
	KindFromDump          Kind = "from_dump"
	KindStrays            Kind = "strays"
	KindMisplacedScripts  Kind = "misplaced_scripts"
	KindBackupOverdue     Kind = "backup_overdue"
	KindBackupLacksQuorum Kind = "backup_lacks_quorum"
	KindKeysFell          Kind = "keys_fell"
	KindRestoreIncomplete Kind = "restore_incomplete"

	KindWaits         Kind = "waits"
	KindTrouble       Kind = "trouble"
	KindNotServed     Kind = "not_served"
	KindPlanStuck     Kind = "plan_stuck"
	KindStoreSilent   Kind = "store_silent"
	KindMembers       Kind = "members"
	KindNoCoordinator Kind = "no_coordinator"
	KindSlowStore     Kind = "slow_store"
	KindSlowDisk      Kind = "slow_disk"
	KindOutsiders     Kind = "outsiders"
	KindDissenters    Kind = "dissenters"
	KindUnfollowed    Kind = "unfollowed"
	KindUnusedURLs    Kind = "unused_urls"
	KindSharedMachine Kind = "shared_machine"
	KindRecorded      Kind = "recorded"
	KindLeftovers     Kind = "leftovers"

	KindMove        Kind = "move"
	KindMoveWaits   Kind = "move_waits"
	KindMoveLimits  Kind = "move_limits"
	KindMoveFailed  Kind = "move_failed"
	KindUnconfirmed Kind = "unconfirmed"
	KindList        Kind = "list"

	KindQuorumDegraded   Kind = "quorum_degraded"
	KindQuorumQuarantine Kind = "quorum_quarantine"
	KindQuorumLost       Kind = "quorum_lost"
	KindQuorumNew        Kind = "quorum_new"
	KindQuorumRefuses    Kind = "quorum_refuses"
	KindQuorumNearlyFull Kind = "quorum_nearly_full"
	KindQuorumMaxKeys    Kind = "quorum_max_keys"
	KindQuorumMaxClients Kind = "quorum_max_clients"
	KindQuorumUnsaved    Kind = "quorum_unsaved"
	KindQuorumEpochs     Kind = "quorum_epochs"
	KindQuorumSettings   Kind = "quorum_settings"
	KindQuorumSlow       Kind = "quorum_slow"
)

// Members of a fleet that run, but would fail when they are needed.
const (
	KindStoreUnwritable Kind = "store_unwritable"
	KindPasswordsDiffer Kind = "passwords_differ"
)

// Patterns of locks and counters.
const (
	KindPatternsLacked    Kind = "patterns_lacked"
	KindPatternsUnshared  Kind = "patterns_unshared"
	KindPatternsIgnored   Kind = "patterns_ignored"
	KindPatternsLeaving   Kind = "patterns_leaving"
	KindPatternsDiffer    Kind = "patterns_differ"
	KindCountersUnadopted Kind = "counters_unadopted"
	KindCountersBehind    Kind = "counters_behind"
	KindCountersRemoved   Kind = "counters_removed"
	KindCommandsRefused   Kind = "commands_refused"
	KindLocksInCache      Kind = "locks_in_cache"
	KindPatternMistake    Kind = "pattern_mistake"
)

// Applications that do not fit their pool.
const (
	KindTransactionsRefused Kind = "transactions_refused"
	KindQueueInCache        Kind = "queue_in_cache"
)
