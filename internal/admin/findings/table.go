package findings

import "ringmain/internal/state/advice"

//go:generate go test . -run TestPageOfFindingsIsCurrent -update

// row declares what all findings of a kind have in common.
type row struct {
	kind Kind
	// meaning is for docs/reference/findings.md.
	meaning string
	// runbook is the heading in docs/runbooks.md that the action ends with, unless the check has chosen a section for the cause.
	runbook string
	// ifDurable limits the runbook to durable pools.
	ifDurable bool
	// steps are in every action of the kind. A check adds those that depend on the cause. stepNotes has their words for each platform.
	steps advice.Steps
}

// table has all kinds, under the headings of docs/reference/findings.md.
var table = []struct {
	heading string
	rows    []row
}{
	{"The proxy", []row{
		{kind: KindOK, meaning: "Nothing is wrong. There is no other finding."},
		{kind: KindBlocked, meaning: "An event loop is blocked, so its clients get no replies."},
		{kind: KindSlowProxy, meaning: "This proxy keeps standing still.",
			runbook: "This proxy is slow"},
		{kind: KindStoodStill, meaning: "This proxy has just stood still once.",
			runbook: "This proxy is slow"},
		{kind: KindBuffers, meaning: "The buffers are close to `limits.memory`."},
		{kind: KindErrors, meaning: "Many commands fail, and no critical finding explains it."},
		{kind: KindReloadRefused, meaning: "The latest reload was refused."},
		{kind: KindStopping, meaning: "This proxy is stopping."},
	}},
	{"Passwords and certificates", []row{
		{kind: KindCertificateEnds, meaning: "A certificate expires soon, or has expired.",
			runbook: "A certificate ends soon"},
		{kind: KindEarlierPassword, meaning: "A server only accepts a password that a restart of the proxy forgets."},
		{kind: KindEarlierCertificates, meaning: "A server only works with certificates that a restart of the proxy forgets."},
		{kind: KindPasswordsDiffer, meaning: "A member has missed a rotation of passwords, or a step has yet to reach it.",
			runbook: "A member has other passwords"},
		{kind: KindPlainClients, meaning: "Clients connect without TLS where it is optional.",
			runbook: "Clients use an old password or no TLS"},
		{kind: KindPreviousPassword, meaning: "Clients log in with a previous password.",
			runbook: "Clients use an old password or no TLS"},
	}},
	{"Servers", []row{
		{kind: KindDown, meaning: "A node is down, so commands on its keys fail or wait.",
			runbook: "A server is down", ifDurable: true},
		{kind: KindRerouted, meaning: "A node is out, and the others stand in for it.",
			runbook: "A server is down", ifDurable: true},
		{kind: KindReplicaDown, meaning: "A replica that only answers reads is down.",
			runbook: "A server is down", ifDurable: true},
		{kind: KindStarting, meaning: "A server is not in use yet, just after a start or a reload.",
			runbook: "A server is down", ifDurable: true},
		{kind: KindDrained, meaning: "An operator has drained a node."},
		{kind: KindPlannedStop, meaning: "A server has announced its stop, and the others stand in for it."},
		{kind: KindNoServers, meaning: "A pool has no servers."},
		{kind: KindHashSlots, meaning: "Hash slots of a Redis Cluster have no primary."},
		{kind: KindCommandsWait, meaning: "Commands have waited for a node for a second or more.",
			runbook: "Commands wait"},
		{kind: KindSlow, meaning: "A server's replies are slow.",
			runbook: "A server is slow", steps: advice.SendCommand | advice.UseServerCLI},
		{kind: KindFull, meaning: "A server refuses writes for lack of memory.",
			runbook: "A server is full"},
		{kind: KindNearlyFull, meaning: "A server that does not evict is close to its `maxmemory`.",
			runbook: "A server is full"},
		{kind: KindEvicts, meaning: "A server of a durable pool evicts keys when it is full.",
			runbook: "A server is full"},
		{kind: KindRandomEviction, meaning: "A server of a cache has `maxmemory-policy allkeys-random`, which evicts Ringmain's own keys first."},
		{kind: KindUnsaved, meaning: "A server's latest attempt to save has failed.",
			runbook: "A disk is full", ifDurable: true, steps: advice.ReadLog | advice.SendCommand},
		{kind: KindNeedsRewrite, meaning: "A server has failed to write its append-only file, which may not load until it is rewritten.",
			runbook: "A disk is full"},
		{kind: KindClock, meaning: "The clock of a server of a pool or a quorum differs from this proxy's by more than 5 s.",
			runbook: "A clock is wrong"},
	}},
	{"Replicas", []row{
		{kind: KindReplicaStalls, meaning: "Commands wait for a failed replica that cannot be dropped.",
			runbook: "A node has one copy"},
		{kind: KindTooFewCopies, meaning: "A node has fewer copies than `min_copies`, and refuses writes.",
			runbook: "A node has one copy", ifDurable: true},
		{kind: KindOneCopy, meaning: "A node has no replica that can take over.",
			runbook: "A node has one copy", ifDurable: true},
		{kind: KindReplicaOut, meaning: "A replica is out, but its node has enough copies.",
			runbook: "A node has one copy"},
		{kind: KindReplicaJoins, meaning: "A replica is catching up, and its node has enough copies.",
			runbook: "A node has one copy", ifDurable: true},
		{kind: KindSlowReplica, meaning: "A replica delays its node's replies.",
			runbook: "A replica is slow", steps: advice.SendCommand | advice.UseServerCLI},
		{kind: KindFirstFile, meaning: "A server has yet to write its full copy to disk.",
			runbook: busyRunbook, ifDurable: true},
		{kind: KindFailedOver, meaning: "A node has just got another primary.",
			runbook: "A server is down", ifDurable: true, steps: advice.ReadLog},
		{kind: KindUnprovenReplica, meaning: "A replica cannot prove that it has all writes, so it cannot take over.",
			runbook: "A node has one copy", ifDurable: true, steps: advice.ConfigureServer},
		{kind: KindEvictionOff, meaning: "Ringmain has switched a server's eviction off to keep its keys.",
			runbook: "A server is a risk", ifDurable: true, steps: advice.ConfigureServer},
		{kind: KindAllClients, meaning: "A replica has reached its `maxclients`.",
			runbook: "A server is a risk", ifDurable: true, steps: advice.ConfigureServer},
		{kind: KindSavedRole, meaning: "A server would restart as a replica.",
			runbook: "A server is a risk", ifDurable: true, steps: advice.ConfigureServer},
		{kind: KindWeakerServer, meaning: "A server is older, smaller or less durable than another of its node, or lacks a feature.",
			runbook: "A server is a risk", ifDurable: true},
		{kind: KindOneMachine, meaning: "All copies of a node are on one machine.",
			runbook: "A server is a risk", ifDurable: true},
		{kind: KindUncounted, meaning: "A node with replicas lacks its write counter.",
			runbook: "A node does not count its writes", ifDurable: true, steps: advice.ReadLog},
	}},
	{"Data and backups", []row{
		{kind: KindEmptied, meaning: "A node of a durable pool has come back without its keys.",
			runbook: "Restore a backup"},
		{kind: KindFromDump, meaning: "A node has come back from a dump, which may lack acknowledged writes.",
			runbook: "Restore a backup", steps: advice.UseServerCLI},
		{kind: KindStrays, meaning: "A server holds keys of other nodes, which clients cannot see.",
			runbook: "Strays"},
		{kind: KindMisplacedScripts, meaning: "A script has used undeclared keys that other nodes can own.",
			runbook: "A script uses keys on the wrong node"},
		{kind: KindTransactionsRefused, meaning: "Transactions or scripts were refused in the last 15 minutes.",
			steps: advice.ReadLog},
		{kind: KindQueueInCache, meaning: "A cache has refused a job queue or a list of tags in the last 15 minutes."},
		{kind: KindBackupOverdue, meaning: "A regular backup is missing.",
			runbook: "Backups have stopped"},
		{kind: KindBackupLacksQuorum, meaning: "The last backup lacks the counters and fencing numbers of a quorum.",
			runbook: "Backups have stopped"},
		{kind: KindKeysFell, meaning: "A backup has far fewer keys than earlier ones.",
			runbook: "The number of keys has fallen"},
		{kind: KindRestoreIncomplete, meaning: "A restore has begun, and has not finished.",
			runbook: "Restore a backup"},
	}},
	{"Pools and fleets", []row{
		{kind: KindWaits, meaning: "A pool does not start until its servers return, or an operator decides."},
		{kind: KindTrouble, meaning: "A pool cannot reroute, move keys or fail over."},
		{kind: KindNotServed, meaning: "This proxy has no permit to serve a pool.",
			runbook: "Commands wait", ifDurable: true},
		{kind: KindPlanStuck, meaning: "Commands on some keys fail until a coordinator finishes a change.",
			runbook: "Commands wait", ifDurable: true},
		{kind: KindStoreSilent, meaning: "The fleet's store does not answer.",
			runbook: "The store is lost"},
		{kind: KindMembers, meaning: "Members of the fleet are missing or silent.",
			runbook: "The store is lost", ifDurable: true},
		{kind: KindNoCoordinator, meaning: "The fleet has no coordinator.",
			runbook: "The store is lost", ifDurable: true},
		{kind: KindStoreUnwritable, meaning: "A Raft member cannot write to its disk.",
			runbook: "A member cannot write"},
		{kind: KindSlowStore, meaning: "This member's calls to the store are slow.",
			runbook: "The store is slow"},
		{kind: KindSlowDisk, meaning: "The disk of a Raft member is slow.",
			runbook: "The store is slow"},
		{kind: KindOutsiders, meaning: "Other proxies use the fleet's servers without following its plan."},
		{kind: KindDissenters, meaning: "Another proxy places keys differently on the same servers.",
			runbook: "Proxies place keys differently"},
		{kind: KindUnfollowed, meaning: "This proxy follows no plan, although its servers belong to a managed pool."},
		{kind: KindUnusedURLs, meaning: "The plan does not list some of this proxy's URLs."},
		{kind: KindSharedMachine, meaning: "In the chart, one of several machines has most members, most of a quorum, or both servers of a node.",
			runbook: sharedMachineRunbook},
		{kind: KindRecorded, meaning: "A pool is not managed, but its servers have the record of a managed one."},
		{kind: KindLeftovers, meaning: "A pass-through pool has so many keys in the wrong place that a cold start would refuse."},
		{kind: KindPatternsLacked, meaning: "This proxy lacks a pattern of the fleet's locks or counters, and refuses its keys."},
		{kind: KindPatternsUnshared, meaning: "The fleet's plan lacks a pattern of this proxy's locks or counters."},
		{kind: KindPatternsIgnored, meaning: "Other proxies may ignore the fleet's locks and counters."},
		{kind: KindPatternsLeaving, meaning: "A pattern of locks or counters is being removed."},
		{kind: KindPatternsDiffer, meaning: "Without a fleet, another proxy on the same servers has other locks or counters."},
		{kind: KindCountersUnadopted, meaning: "Counters are refused until they have adopted the numbers in their ordinary keys."},
		{kind: KindCountersBehind, meaning: "Counters are lower than their ordinary keys, and may give numbers twice."},
		{kind: KindCountersRemoved, meaning: "A pattern of counters was removed, so its keys have lost their values."},
	}},
	{"Changes", []row{
		{kind: KindMove, meaning: "Keys are moving, or a restore or a search for strays is running.",
			runbook: changeRunbook, ifDurable: true},
		{kind: KindMoveWaits, meaning: "A change of the servers has stopped, and is tried again.",
			runbook: changeRunbook, ifDurable: true},
		{kind: KindMoveFailed, meaning: "The latest move has failed.",
			runbook: changeRunbook, ifDurable: true},
		{kind: KindMoveLimits, meaning: "A server cannot give its keys to a move, or is about to leave and has settings to copy."},
		{kind: KindUnconfirmed, meaning: "A change waits for an operator to accept its costs.",
			runbook: changeRunbook, ifDurable: true},
		{kind: KindList, meaning: "A pool does not use the servers in this proxy's configuration.",
			runbook: changeRunbook, ifDurable: true},
	}},
	{"Quorums", []row{
		{kind: KindQuorumSettings, meaning: "The proxies and servers of a quorum go on with different patterns, TTLs or lists of servers."},
		{kind: KindQuorumNew, meaning: "A quorum is not initialised yet."},
		{kind: KindQuorumDegraded, meaning: "A quorum works, but not with all its servers.",
			runbook: quorumServerRunbook},
		{kind: KindQuorumQuarantine, meaning: "A quorum grants no locks until a quarantine ends. For a new quorum, that is only a notice."},
		{kind: KindQuorumLost, meaning: "A quorum has no majority, so its locks and counters fail.",
			runbook: quorumMajorityRunbook},
		{kind: KindQuorumRefuses, meaning: "Too many servers of a quorum refuse writes, so its locks and counters fail.",
			runbook: quorumLimitRunbook},
		{kind: KindQuorumNearlyFull, meaning: "A server of a quorum is close to its `maxmemory`.",
			runbook: quorumLimitRunbook},
		{kind: KindQuorumMaxKeys, meaning: "A server of a quorum is close to `max_keys`, or most have reached it.",
			runbook: quorumLimitRunbook},
		{kind: KindQuorumMaxClients, meaning: "A server of a quorum is close to its `maxclients`.",
			runbook: quorumLimitRunbook},
		{kind: KindQuorumUnsaved, meaning: "A server of a quorum has failed to write or rewrite its append-only file.",
			runbook: quorumLimitRunbook},
		{kind: KindQuorumEpochs, meaning: "A quorum has used most of the repairs that it allows.",
			runbook: quorumLimitRunbook},
		{kind: KindQuorumSlow, meaning: "A server of a quorum, or its disk, is slow.",
			runbook: "A quorum is slow"},
		{kind: KindCommandsRefused, meaning: "Commands on locks or counters were refused in the last 15 minutes. If that goes on, it is a warning.",
			steps: advice.ReadLog},
		{kind: KindLocksInCache, meaning: "Clients have taken locks in a cache in the last 15 minutes, although there is a quorum."},
		{kind: KindPatternMistake, meaning: "A pattern of locks or counters cannot be meant as it is written."},
	}},
}

// rowOf returns the row of a kind, or the zero row if it has none.
func rowOf(kind Kind) row {
	for _, group := range table {
		for _, r := range group.rows {
			if r.kind == kind {
				return r
			}
		}
	}
	return row{}
}
