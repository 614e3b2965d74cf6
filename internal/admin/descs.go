package admin

import "github.com/prometheus/client_golang/prometheus"

// descriptions describes Ringmain's own metrics. Do not change names or labels, because users rely
// on them.
type descriptions struct {
	all []*prometheus.Desc

	build, failedUpgrades *prometheus.Desc

	connected, accepted, refused, cut, clientReceived, clientSent, authFailures *prometheus.Desc

	commands, commandDuration, mixedKeys *prometheus.Desc

	nearReads, nearInvalidated, nearBytes *prometheus.Desc

	up, slow, inFlight, queued, dedicated, serverErrors, reconnects, serverReceived, serverSent, serverDuration *prometheus.Desc

	serverFailed, memory, memoryLimit, fill, keys, hits, misses, evictions *prometheus.Desc
	clientHits, clientMisses                                               *prometheus.Desc

	waiting, longestWait, waitEnds, waitDuration *prometheus.Desc

	replyDuration, replicaSlow, replicaDelay, proxySlow, stalled, storeSlow, slowDisk, storeUnwritable, storeDuration *prometheus.Desc

	hedges, hedgesWon, hedgesRefused *prometheus.Desc

	reloads, reloadFailed, configSince *prometheus.Desc
	traces                             *prometheus.Desc

	poolInfo, dissent, epoch, decides, permit, differs     *prometheus.Desc
	moveActive, moveFailed, moveProgress, moveKeys, strays *prometheus.Desc

	certificateEnd, certificateUrgency *prometheus.Desc

	backupSuccess, backupDue, backupKeysFell, restoreIncomplete *prometheus.Desc

	passwordsDiffer *prometheus.Desc

	copies, minCopies, failovers, primary, replicaState, replicaLag, unsaved *prometheus.Desc

	hashSlots, mapAge, redirects *prometheus.Desc

	loopUp, iterations, posted, lag *prometheus.Desc

	buffers, bufferLimit *prometheus.Desc

	quorumState, quorumCalls, quorumInFlight, quorumJumps, quorumRepairs *prometheus.Desc
	quorumFill, quorumRefuses, quorumUnsaved, quorumSlow                 *prometheus.Desc
	quorumEpochs, quorumFirstQuarantine, quorumDiffers                   *prometheus.Desc

	lockAcquisitions, lockSplits, lockExtended, lockReleased, lockWaiting *prometheus.Desc

	counterCommands, counterRounds, counterConflicts, counterFailures, counterWaiting *prometheus.Desc
}

var descs = describe()

func describe() *descriptions {
	d := &descriptions{}
	d.build = d.add("build_info", "Always 1; the labels have the versions.", "version", "goversion")
	d.failedUpgrades = d.add("upgrades_failed_total", "Upgrades (SIGUSR2) in which no new process has taken over.")

	d.connected = d.add("clients_connected", "Connected clients.")
	d.accepted = d.add("clients_accepted_total", "Clients that have connected, including refused ones.")
	d.refused = d.add("clients_refused_total", "Clients that were refused, by reason.", "reason")
	d.cut = d.add("clients_cut_total", "Clients that Ringmain has disconnected, by reason.", "reason")
	d.clientReceived = d.add("client_received_bytes_total", "Bytes received from clients.")
	d.clientSent = d.add("client_sent_bytes_total", "Bytes of replies to clients, sent or queued.")

	d.authFailures = d.add("auth_failures_total", "Failed logins of clients.")

	d.mixedKeys = d.add("mixed_keys_total", "Requests that have used keys with different hash tags together, which strict_keys would refuse.", "kind")
	d.commands = d.add("commands_total", "Commands, including those without a reply, by family and result. "+
		"clusterdown: not executed; uncertain: may have been executed; refused: not supported.", "family", "result")
	d.commandDuration = d.add("command_duration_seconds",
		"Time from the start of a command until its reply is complete, by family.", "family")

	d.clientHits = d.add("client_hits_total", "Keys of this proxy's clients that GET, GETEX or MGET has found, also on a replica or in the near cache.", "pool", "node")
	d.clientMisses = d.add("client_misses_total", "Keys of this proxy's clients that GET, GETEX or MGET has not found.", "pool", "node")

	d.nearReads = d.add("near_cache_reads_total", "Reads of keys in the near cache, by result: hit (answered from the cache), "+
		"miss (sent to the server), shared (answered with the reply to another client's read).", "result")
	d.nearInvalidated = d.add("near_cache_invalidations_total", "Changed keys that servers have reported to the near cache.")
	d.nearBytes = d.add("near_cache_bytes", "Size of the near cache.")

	d.up = d.add("server_up", "0 while commands for the server fail at once in any event loop, otherwise 1.", "pool", "node")
	d.slow = d.add("server_slow", "1 if the server has been much slower than the others of its pool for a while.", "pool", "node")
	d.inFlight = d.add("server_requests_in_flight", "Requests without a reply yet.", "pool", "node")
	d.waiting = d.add("node_commands_waiting", "Commands that have waited for the node for a second or more, by cause.", "pool", "node", "cause")
	d.longestWait = d.add("node_longest_wait_seconds", "How long the oldest of these commands has waited; 0 if there is none.", "pool", "node", "cause")
	d.waitEnds = d.add("node_waits_total", "Commands that have waited because the node had failed or was silent, by their end. "+
		"served: after 0.1 s or more; forgotten: a plain write to a cache has succeeded without the node; failed.", "pool", "node", "end")
	d.waitDuration = d.add("node_wait_seconds", "How long these commands have waited.", "pool", "node")
	d.queued = d.add("server_queue_bytes", "Bytes of requests that are not sent yet.", "pool", "node")
	d.dedicated = d.add("server_leases", "Dedicated connections, for clients that wait for elements, watch keys or use client-side caching.", "pool", "node")
	d.serverErrors = d.add("server_errors_total", "Errors of the server and its connections, by kind.", "pool", "node", "kind")
	d.reconnects = d.add("server_reconnects_total", "Connections that replaced lost ones.", "pool", "node")
	d.serverReceived = d.add("server_received_bytes_total", "Bytes received from the server.", "pool", "node")
	d.serverSent = d.add("server_sent_bytes_total", "Bytes of requests to the server, sent or queued.", "pool", "node")
	d.serverDuration = d.add("server_request_duration_seconds",
		"Time from sending a request to the end of the reply.", "pool", "node")

	d.replyDuration = d.add("server_reply_duration_seconds",
		"The server's own part of server_request_duration_seconds: without the wait for its replicas, and without their reads.", "pool", "node")
	d.replicaSlow = d.add("replica_slow", "1 if the replica has delayed the replies of its node for a while.", "pool", "node", "address")
	d.replicaDelay = d.add("replica_delay_seconds", "Time that each batch of replies has waited for the replica, and that it has taken for each read.",
		"pool", "node", "address")
	d.proxySlow = d.add("proxy_slow", "1 if this proxy keeps standing still, as under a CPU limit or on a machine that swaps.")
	d.stalled = d.add("proxy_stalled_seconds_total", "Time for which this proxy or one of its event loops has stood still, at least; sampled once per second.")
	d.storeSlow = d.add("store_slow", "1 if the disk of a Raft member is slow, or if another store has answered slowly for a while. Only members have it.")
	d.slowDisk = d.add("store_slow_disk_sync_seconds", "Time that the Raft member's disk takes to sync; absent unless it is slow.", "member")
	d.storeUnwritable = d.add("store_unwritable", "1 if the Raft member cannot write to its disk; absent otherwise.", "member")
	d.storeDuration = d.add("store_request_duration_seconds", "Time of this member's calls to the store, including failed ones; absent with Raft.")

	d.serverFailed = d.add("server_failed_commands_total", "Commands that failed on the server, by cause: unreachable (no reply), oom, "+
		"refused (such as READONLY or MISCONF), command (such as WRONGTYPE).", "pool", "node", "cause")
	d.memory = d.add("server_memory_bytes", "used_memory in the server's INFO.", "pool", "node")
	d.memoryLimit = d.add("server_memory_limit_bytes", "maxmemory in the server's INFO; absent if there is no limit.", "pool", "node")
	d.fill = d.add("server_fill_ratio", "Used part of maxmemory, without mem_not_counted_for_evict; absent if there is no limit, or an allkeys policy.", "pool", "node")
	d.keys = d.add("server_keys", "Keys in all databases of the server.", "pool", "node")
	d.hits = d.add("server_hits_total", "keyspace_hits in the server's INFO.", "pool", "node")
	d.misses = d.add("server_misses_total", "keyspace_misses in the server's INFO.", "pool", "node")
	d.evictions = d.add("server_evictions_total", "evicted_keys in the server's INFO.", "pool", "node")

	d.hedges = d.add("server_hedged_reads_total", "Late reads of the server that were also sent to another one.", "pool", "node")
	d.hedgesWon = d.add("server_hedged_reads_won_total", "Late reads of the server to which the other one replied first.", "pool", "node")
	d.hedgesRefused = d.add("server_hedged_reads_refused_total", "Late reads of the server that exceeded the budget for sending them to another one.", "pool", "node")

	d.reloads = d.add("config_reloads_total", "Reloads of the configuration, by result: applied or refused.", "result")
	d.reloadFailed = d.add("config_reload_failed", "1 if the latest reload was refused, so that an earlier configuration is in force, otherwise 0.")
	d.traces = d.add("traces_total", "Commands that were traced, by result: sent; dropped (too many at once); failed (not accepted by the collector).", "result")
	d.configSince = d.add("config_since_timestamp_seconds", "When the configuration in force was loaded, as Unix time.")

	d.poolInfo = d.add("pool_info", "Always 1; the label has the set-up of the pool: cache, durable or pass-through.", "pool", "setup")
	d.dissent = d.add("pool_placement_differs", "1 while another proxy is seen to place the pool's keys differently on the same servers, otherwise 0.", "pool")
	d.epoch = d.add("topology_epoch", "Number of the view that several proxies have agreed on. It grows with each change.", "pool")
	d.decides = d.add("topology_coordinator", "1 if this proxy is the coordinator, which decides for all proxies which servers are used, otherwise 0.", "pool")
	d.permit = d.add("topology_permit_seconds", "For how much longer this proxy may serve the pool without news from its servers. At 0, it refuses all commands.", "pool")
	d.differs = d.add("topology_nodes_differ", "1 if the nodes in the configuration of this proxy are not the servers that all proxies use, otherwise 0.", "pool")

	d.moveActive = d.add("move_active", "1 while keys of the pool move to other servers, otherwise 0.", "pool")
	d.moveFailed = d.add("move_failed", "1 if the latest move of the pool was given up, otherwise 0.", "pool")
	d.moveProgress = d.add("move_progress_ratio", "How much of the present or latest move is done, from 0 to 1.", "pool")
	d.moveKeys = d.add("move_keys", "Keys in the present or latest move, by result: copied or forgotten.", "pool", "result")
	d.certificateEnd = d.add("certificate_end_timestamp_seconds", "When the most urgent certificate of a file or a server ends, as Unix time.", "setting", "server")
	d.certificateUrgency = d.add("certificate_urgency", "1 if that certificate ends soon for its lifetime, 2 if very soon or if it has ended, otherwise 0.", "setting", "server")
	d.passwordsDiffer = d.add("fleet_passwords_differ", "1 if a member of the pool's fleet has missed a rotation of passwords. Followers do not have it.", "pool")
	d.backupSuccess = d.add("backup_last_success_timestamp_seconds", "When the pool's latest backup was complete, as Unix time. Absent if it has had none.", "pool")
	d.backupDue = d.add("backup_due_timestamp_seconds", "When the pool's next backup is overdue, as Unix time. Absent if none is expected.", "pool")
	d.backupKeysFell = d.add("backup_keys_fell", "1 if the number of keys has fallen sharply between two backups, until it recovers or an operator dismisses it.", "pool")
	d.restoreIncomplete = d.add("restore_incomplete", "1 if a restore has begun, is not complete, and is not copying keys now.", "pool")
	d.strays = d.add("strays", "Hidden keys on a server of a durable pool that belong to other servers, and may be the only copies.", "pool", "node")

	d.copies = d.add("node_copies", "Servers that have all writes of a node: its primary unless it is down, and the replicas in sync.", "pool", "node")
	d.minCopies = d.add("node_min_copies", "Copies below which the node refuses writes (min_copies).", "pool", "node")
	d.failovers = d.add("node_failovers_total", "Times that the node has got a new primary.", "pool", "node")
	d.primary = d.add("node_primary", "Always 1; the label has the address of the node's primary.", "pool", "node", "address")
	d.replicaState = d.add("replica_state", "1 for the current state of the replica, 0 for the others: out, joining, awaited, in_sync.",
		"pool", "node", "address", "state")
	d.unsaved = d.add("node_unsaved", "1 while this server of the node has yet to write its full copy to disk, or to rewrite its append-only file.",
		"pool", "node", "address")
	d.replicaLag = d.add("replica_lag_bytes", "Bytes of the primary's replication stream that the replica lacks; absent if not known.",
		"pool", "node", "address")

	d.hashSlots = d.add("cluster_hash_slots", "Hash slots of a primary in a Redis Cluster.", "pool", "node")
	d.mapAge = d.add("cluster_map_age_seconds", "Time since a node of the Redis Cluster has last confirmed which nodes have the hash slots.", "pool")
	d.redirects = d.add("cluster_redirects_total", "Commands that nodes of the Redis Cluster have not executed, by kind: moved and ask (Ringmain sends them to another node), "+
		"tryagain and clusterdown (Ringmain sends them again later).", "pool", "kind")

	d.loopUp = d.add("loop_up", "1 if the event loop has responded within a second. If it is 0, the other metrics of this loop are from an earlier time.", "loop")
	d.iterations = d.add("loop_iterations_total", "Iterations of the event loop.", "loop")
	d.posted = d.add("loop_posted_calls", "Calls from other goroutines that wait for the event loop.", "loop")
	d.lag = d.add("loop_lag_seconds", "Time that a call from another goroutine waits for the event loop, measured once per second.", "loop")

	d.buffers = d.add("buffer_bytes", "Bytes in the buffers of all connections.")
	d.bufferLimit = d.add("buffer_limit_bytes", "Limit for buffer_bytes (limits.memory).")

	d.quorumState = d.add("quorum_server_state", "1 for the current state of the server, 0 for the others: votes, quarantine (does not vote on locks), "+
		"repair, barred (must not vote, or refuses writes), down.", "quorum", "node", "state")
	d.quorumCalls = d.add("quorum_calls_total", "Scripts sent to the server, by outcome: done, not_done (not executed), unknown (may have been executed).",
		"quorum", "node", "outcome")
	d.quorumInFlight = d.add("quorum_calls_in_flight", "Scripts without a reply yet.", "quorum", "node")
	d.quorumJumps = d.add("quorum_clock_jumps_total", "Jumps of the server's clock.", "quorum", "node")
	d.quorumRepairs = d.add("quorum_repairs_total", "Servers of the quorum that have got their data back.", "quorum")
	d.quorumFill = d.add("quorum_server_fill_ratio", "Used share of a limit of the server: maxmemory, maxclients, max_keys. Absent without the limit.",
		"quorum", "node", "limit")
	d.quorumRefuses = d.add("quorum_server_refuses", "1 while the server refuses writes, and otherwise absent, by obstacle: maxmemory, disk, "+
		"min_replicas, busy, acl, maxclients.", "quorum", "node", "obstacle")
	d.quorumUnsaved = d.add("quorum_server_unsaved", "1 if the server's latest attempt to write or rewrite its append-only file has failed.", "quorum", "node")
	d.quorumSlow = d.add("quorum_server_slow", "1 while the server or its disk keeps delaying replies.", "quorum", "node")
	d.quorumEpochs = d.add("quorum_epochs_used_ratio", "Used share of the 65,535 repairs that a quorum allows, as far as this proxy has seen.", "quorum")
	d.quorumDiffers = d.add("quorum_settings_differ", "1 while this proxy goes on with other patterns, TTLs or servers than a server of the quorum has.", "quorum")
	d.quorumFirstQuarantine = d.add("quorum_first_quarantine", "1 while a new quorum only waits for the end of its first quarantine.", "quorum")

	d.lockAcquisitions = d.add("lock_acquisitions_total", "Attempts to acquire a lock, by result: granted, held (by another client), failed (no majority, or too late).", "quorum", "result")
	d.lockSplits = d.add("lock_split_votes_total", "Votes in which no client got a majority.", "quorum")
	d.lockExtended = d.add("lock_extensions_total", "Locks that were extended.", "quorum")
	d.lockReleased = d.add("lock_releases_total", "Locks that were released.", "quorum")
	d.lockWaiting = d.add("lock_clients_waiting", "Clients that wait for a lock (RINGMAIN.LOCK with WAIT).", "quorum")
	d.counterCommands = d.add("counter_commands_total", "Commands on counters, counted once for each key, and requests for fencing numbers.", "quorum")
	d.counterRounds = d.add("counter_rounds_total", "Rounds of agreement. One round has all waiting commands on a counter.", "quorum")
	d.counterConflicts = d.add("counter_conflicts_total", "Rounds that failed because another proxy changed the counter.", "quorum")
	d.counterFailures = d.add("counter_failures_total", "Failed commands on counters, by result: noquorum (not executed), uncertain (may have been executed).",
		"quorum", "result")
	d.counterWaiting = d.add("counter_commands_waiting", "Commands on counters without a reply yet.", "quorum")
	return d
}

func (d *descriptions) add(name, help string, labels ...string) *prometheus.Desc {
	one := prometheus.NewDesc("ringmain_"+name, help, labels, nil)
	d.all = append(d.all, one)
	return one
}
