# Alerts for Prometheus: list this file in rule_files. The job that scrapes Ringmain is called ringmain.
# All alerts keep the labels namespace and release, if the series have them, and never mix series that differ in them.
# A runbook is a section of the manual, which packages install in /usr/share/doc/ringmain.
groups:
  - name: ringmain
    rules:
      - alert: RingmainDown
        expr: up{job="ringmain"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Ringmain on {{ $labels.instance }} does not respond
          action: Check whether Ringmain runs (systemctl status ringmain, or kubectl describe pod), and read the end of its log.

      - alert: RingmainEventLoopBlocked
        expr: ringmain_loop_up == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: Event loop {{ $labels.loop }} of {{ $labels.instance }} is blocked, so some clients get no replies
          action: Restart this Ringmain, unless systemd or Kubernetes does so. Keep its log, and report it as a bug.

      # The multiplication adds the label setup.
      - alert: RingmainServerDown
        expr: ringmain_server_up * ignoring (node, setup) group_left (setup) ringmain_pool_info == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Server {{ $labels.node }} of pool {{ $labels.pool }} is down, as seen from {{ $labels.instance }}
          action: >-
            Run `ringmain status` there, which shows the reason.
            {{ if eq $labels.setup "cache" -}}
            Other servers take over its keys, without their values. Start it again, or replace it.
            {{- else if eq $labels.setup "durable" -}}
            No replica has taken over, so its keys are unavailable. Start it again with its data.
            {{- else -}}
            Ringmain does not fail over in this pool. Start the server, or check its provider, sentinels or cluster.
            {{- end }}
          runbook: docs/runbooks.md#a-server-is-down

      - alert: RingmainServerSlow
        expr: ringmain_server_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.node }} of pool {{ $labels.pool }} is much slower than the others, as seen from {{ $labels.instance }}
          action: Run `ringmain status` there. Look at `SLOWLOG GET` on the server, and at its CPU, swap and network.
          runbook: docs/runbooks.md#a-server-is-slow

      - alert: RingmainReplicaSlow
        expr: ringmain_replica_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Replica {{ $labels.address }} delays node {{ $labels.node }} of pool {{ $labels.pool }}, as seen from {{ $labels.instance }}
          action: Run `ringmain status` there. Look at `SLOWLOG GET` on the replica, and at its CPU, swap, disk and network.
          runbook: docs/runbooks.md#a-replica-is-slow

      # Stalls come in bursts, so the metric need not stay at 1.
      - alert: RingmainProxySlow
        expr: avg_over_time(ringmain_proxy_slow[5m]) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps standing still, which delays all its commands"
          action: Check its CPU limit, and its machine's load, swap and steal time.
          runbook: docs/runbooks.md#this-proxy-is-slow

      - alert: RingmainPasswordsDiffer
        expr: max by (namespace, release, job, pool) (ringmain_fleet_passwords_differ) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A member of pool {{ $labels.pool }} has missed a rotation of passwords
          action: Give it the latest passwords. `ringmain status` on any member names it.
          runbook: docs/runbooks.md#a-member-has-other-passwords

      - alert: RingmainStoreUnwritable
        expr: max by (namespace, release, job, member) (ringmain_store_unwritable) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The Raft member {{ $labels.member }} cannot write to its disk
          action: Make room on that disk, or repair it. `ringmain status` on any member names the folder and the cause. Nothing fails over unless most members can write.
          runbook: docs/runbooks.md#a-member-cannot-write

      - alert: RingmainStoreSlow
        expr: ringmain_store_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The store of {{ $labels.instance }} is slow, so failovers and changes can take longer
          action: Run `ringmain status` there. With Raft, it names the member whose disk is slow.
          runbook: docs/runbooks.md#the-store-is-slow

      # The window bridges the moments after clients have given up. A single failover is over before the alert fires.
      - alert: RingmainCommandsWait
        expr: max without (cause) (max_over_time(ringmain_node_longest_wait_seconds[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Commands on {{ $labels.instance }} wait for node {{ $labels.node }} of pool {{ $labels.pool }}
          action: Run `ringmain status` there, which says what they wait for.
          runbook: docs/runbooks.md#commands-wait

      # All proxies report the same copies of a node, hence min.
      - alert: RingmainNodeHasOneCopy
        expr: min by (namespace, release, job, pool, node) (ringmain_node_copies) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} of pool {{ $labels.pool }} has only one copy of its data, so no replica can take over
          action: Run `ringmain servers {{ $labels.pool }}`, which says why its replicas are out. Start them, or add one.
          runbook: docs/runbooks.md#a-node-has-one-copy

      - alert: RingmainNodeRefusesWrites
        expr: min by (namespace, release, job, pool, node) (ringmain_node_copies - ringmain_node_min_copies) < 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.node }} of pool {{ $labels.pool }} refuses writes, because it has fewer copies than min_copies
          action: Run `ringmain servers {{ $labels.pool }}`, which says which of its servers are out, and why. Start or replace them.
          runbook: docs/runbooks.md#a-node-has-one-copy

      - alert: RingmainReplicaNotInSync
        expr: min by (namespace, release, job, pool, node, address) (ringmain_replica_state{state="in_sync"}) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Replica {{ $labels.address }} of node {{ $labels.node }} in pool {{ $labels.pool }} is not in sync
          action: Run `ringmain servers {{ $labels.pool }}`, which shows its state and the reason.
          runbook: docs/runbooks.md#a-node-has-one-copy

      # A restart of each server in turn makes two failovers.
      - alert: RingmainServerUnsaved
        expr: max by (namespace, release, job, pool, node, address) (ringmain_node_unsaved) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A restart may not bring back the data of server {{ $labels.address }}
          action: Do not restart it. `ringmain status` says whether it is still saving, or needs room on its disk.
          runbook: docs/runbooks.md#a-disk-is-full

      - alert: RingmainNodeKeepsFailingOver
        expr: max by (namespace, release, job, pool, node) (increase(ringmain_node_failovers_total[30m])) > 3
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} of pool {{ $labels.pool }} has failed over more than three times in half an hour
          action: Read in the log why its primaries were given up. Look for slow commands, swapping and a lossy network.

      - alert: RingmainPoolRefusesCommands
        expr: ringmain_topology_permit_seconds == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses all commands for pool {{ $labels.pool }}, because it does not know which Redis servers are in use"
          action: Check the connection to the store that topology.store selects, and that a majority of the store's members runs.
          runbook: docs/runbooks.md#the-store-is-lost

      # A new quorum is meant to wait for its first quarantine.
      - alert: RingmainQuorumWithoutMajority
        expr: |
          sum without (node, state) (ringmain_quorum_server_state{state="votes"})
            <= count without (node, state) (ringmain_quorum_server_state{state="votes"}) / 2
          unless ringmain_quorum_first_quarantine == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Locks and counters of quorum {{ $labels.quorum }} do not work on {{ $labels.instance }}
          action: Run `ringmain status` there, which says whether the servers are down, full or not initialised yet.
          runbook: docs/runbooks.md#a-quorum-has-no-majority

      - alert: RingmainQuorumServerDoesNotVote
        expr: ringmain_quorum_server_state{state="votes"} == 0 unless ignoring (node, state) ringmain_quorum_first_quarantine == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.node }} of quorum {{ $labels.quorum }} does not vote
          action: Repair the server soon, because until then, the quorum survives fewer failures. `ringmain status` says how.
          runbook: docs/runbooks.md#a-server-of-a-quorum-is-down

      # All proxies report the same figures of a server, hence max. At maxmemory, refusals come and go as locks end.
      - alert: RingmainQuorumServerRefuses
        expr: max by (namespace, release, job, quorum, node, obstacle) (max_over_time(ringmain_quorum_server_refuses[1m])) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.node }} of quorum {{ $labels.quorum }} refuses writes ({{ $labels.obstacle }})
          action: Follow the advice of `ringmain status`. Do not empty the server, because the others may be about to refuse, too.
          runbook: docs/runbooks.md#a-quorum-is-at-a-limit

      - alert: RingmainQuorumNearLimit
        expr: max by (namespace, release, job, quorum, node, limit) (ringmain_quorum_server_fill_ratio) >= 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.node }} of quorum {{ $labels.quorum }} is at {{ $value | humanizePercentage }} of {{ $labels.limit }}
          action: >-
            {{ if eq $labels.limit "max_keys" -}}
            Raise max_keys under counters in the configuration of all proxies.
            {{- else -}}
            Raise {{ $labels.limit }} on all servers of the quorum.
            {{- end }} `ringmain status` says how.
          runbook: docs/runbooks.md#a-quorum-is-at-a-limit

      - alert: RingmainQuorumServerCannotSave
        expr: max by (namespace, release, job, quorum, node) (ringmain_quorum_server_unsaved) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.node }} of quorum {{ $labels.quorum }} cannot write or rewrite its append-only file
          action: Free its disk, or mend what its log names. Check the other servers, too, because their disks fill together.
          runbook: docs/runbooks.md#a-quorum-is-at-a-limit

      - alert: RingmainQuorumSettingsDiffer
        expr: ringmain_quorum_settings_differ == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has other patterns, TTLs or servers than quorum {{ $labels.quorum }}'
          action: Complete the deployment of the new file. `ringmain status` there says what differs.

      - alert: RingmainQuorumRepairsRunOut
        expr: max by (namespace, release, job, quorum) (ringmain_quorum_epochs_used_ratio) >= 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Quorum {{ $labels.quorum }} has used {{ $value | humanizePercentage }} of the repairs that it allows
          action: Find the server that keeps losing its data. Then restore a backup of the counters into a new quorum.
          runbook: docs/runbooks.md#a-quorum-is-at-a-limit

      # A proxy's own stalls delay all replies.
      - alert: RingmainQuorumServerSlow
        expr: avg_over_time(ringmain_quorum_server_slow[5m]) > 0.5 unless ignoring (quorum, node) avg_over_time(ringmain_proxy_slow[5m]) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.node }} of quorum {{ $labels.quorum }} is slow, as seen from {{ $labels.instance }}
          action: Each write waits for its disk, so look there first, and then at its CPU and network.
          runbook: docs/runbooks.md#a-quorum-is-slow

      - alert: RingmainOutcomeUnknown
        expr: sum without (family, result) (increase(ringmain_commands_total{result="uncertain"}[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Clients of {{ $labels.instance }} got UNCERTAIN errors
          action: Find out from the log which server failed. Applications must check whether these writes were executed.

      # Applications do not notice this failure, and it can be over before RingmainServerDown fires.
      - alert: RingmainWritesForgotten
        expr: sum without (end) (increase(ringmain_node_waits_total{end="forgotten"}[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.node }} of pool {{ $labels.pool }} failed while {{ $labels.instance }} was writing to it
          action: The cache has forgotten these keys. Find out from the server's log why it failed. `ringmain status` says how long commands waited.
          runbook: docs/runbooks.md#a-server-is-down

      # All proxies report the same figures of a server, hence max. A server that evicts is meant to be full.
      - alert: RingmainServerNearlyFull
        expr: |
          max by (namespace, release, job, pool, node, setup) (
            ringmain_server_fill_ratio * ignoring (node, setup) group_left (setup) ringmain_pool_info) > 0.9
          unless ignoring (setup) max by (namespace, release, job, pool, node) (increase(ringmain_server_evictions_total[1h])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Server {{ $labels.node }} of pool {{ $labels.pool }} uses {{ $value | humanizePercentage }} of its maxmemory, and evicts nothing
          action: >-
            {{ if eq $labels.setup "cache" -}}
            Set maxmemory-policy allkeys-lru, so that it evicts keys instead of refusing writes.
            {{- else if eq $labels.setup "durable" -}}
            Raise maxmemory on it and its replicas, or add a server. Do not let it evict, because that loses data.
            More memory needs no restart: see docs/machines.md#raise-the-memory.
            If it has the keys that are not spread, add the prefixes that `ringmain status --prefixes` names to the pool's spread instead of a server.
            {{- else -}}
            Raise its maxmemory. If it holds only a cache, set maxmemory-policy allkeys-lru.
            {{- end }}
          runbook: docs/runbooks.md#a-server-is-full

      - alert: RingmainServerRefusesCommands
        expr: |
          sum by (namespace, release, job, pool, node, cause) (rate(ringmain_server_failed_commands_total{cause=~"oom|refused"}[2m])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Server {{ $labels.node }} of pool {{ $labels.pool }} refuses commands ({{ $labels.cause }})
          action: >-
            For oom, raise its maxmemory, or follow the advice of `ringmain status`. Otherwise, run `INFO errorstats` on the server
            (on a generated machine, with `sudo ringmain-server-cli -h HOST -p PORT`).
          runbook: docs/runbooks.md#a-server-is-full

      # Below four fifths of the hit rate of the hour that ended 30 minutes ago, with more than 100 reads per second, then and now.
      - alert: RingmainHitRateFell
        expr: |
          sum by (namespace, release, job, pool) (rate(ringmain_client_hits_total[5m]))
              / (sum by (namespace, release, job, pool) (rate(ringmain_client_hits_total[5m]) + rate(ringmain_client_misses_total[5m])) > 100)
            < 0.8 * sum by (namespace, release, job, pool) (rate(ringmain_client_hits_total[1h] offset 30m))
              / (sum by (namespace, release, job, pool) (
                rate(ringmain_client_hits_total[1h] offset 30m) + rate(ringmain_client_misses_total[1h] offset 30m)) > 100)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The hit rate of pool {{ $labels.pool }} has fallen to {{ $value | humanizePercentage }}
          action: Run `ringmain top`. If servers evict keys, give them more memory. Otherwise, look for a restarted server or a change in the application.

      - alert: RingmainMoveStuck
        expr: |
          max by (namespace, release, job, pool) (ringmain_move_active) == 1
            and max by (namespace, release, job, pool) (changes(ringmain_move_progress_ratio[15m])) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The move of keys in pool {{ $labels.pool }} makes no progress
          action: Run `ringmain move {{ $labels.pool }}`, which says what the move waits for.

      - alert: RingmainMemoryNearLimit
        expr: ringmain_buffer_bytes / ringmain_buffer_limit_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The buffers of {{ $labels.instance }} use {{ $value | humanizePercentage }} of limits.memory
          action: Look for clients that do not read their replies (CLIENT LIST, omem). Otherwise, increase limits.memory.

      - alert: RingmainTooManyClients
        expr: increase(ringmain_clients_refused_total{reason="max_clients"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses clients, because limits.clients is reached"
          action: Look for applications that do not close connections (CLIENT LIST). Otherwise, increase limits.clients.

      - alert: RingmainOverloaded
        expr: histogram_quantile(0.99, sum without (loop) (rate(ringmain_loop_lag_seconds_bucket[5m]))) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Commands wait {{ $value | humanizeDuration }} before {{ $labels.instance }} starts to execute them
          action: Give Ringmain more CPUs and event loops (loops), or start another Ringmain for a part of the clients.

      - alert: RingmainReloadRefused
        expr: ringmain_config_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} still uses an earlier configuration, because the latest one was refused"
          action: Run `ringmain check` there, correct the errors, and run `ringmain reload`.

      - alert: RingmainCertificateEndsSoon
        expr: ringmain_certificate_urgency == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A certificate that {{ $labels.instance }} needs for {{ $labels.setting }} ends soon
          action: Renew it, because new connections fail after its end. `ringmain status` there names it, with the date.
          runbook: docs/runbooks.md#a-certificate-ends-soon

      - alert: RingmainCertificateEnds
        expr: ringmain_certificate_urgency == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A certificate that {{ $labels.instance }} needs for {{ $labels.setting }} is about to end, or has ended
          action: Renew it, because new connections fail after its end. `ringmain status` there names it, with the date.
          runbook: docs/runbooks.md#a-certificate-ends-soon

      - alert: RingmainUpgradeFailed
        expr: increase(ringmain_upgrades_failed_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The new version has not taken over on {{ $labels.instance }}, and the old one still runs
          action: Read in the log why the new process has ended. Correct the cause, and send SIGUSR2 again.

      - alert: RingmainBackupOverdue
        expr: max by (namespace, release, job, pool) (ringmain_backup_due_timestamp_seconds) < time()
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The backups of pool {{ $labels.pool }} have stopped
          action: >-
            See why the job has failed, as with `sudo journalctl -u ringmain-backup` on a machine that makes backups. If you want no regular backups, run
            `ringmain dismiss backup_overdue --pool {{ $labels.pool }}`, in a fleet on a member.
          runbook: docs/runbooks.md#backups-have-stopped

      - alert: RingmainKeysFell
        expr: max by (namespace, release, job, pool) (ringmain_backup_keys_fell) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The number of keys in pool {{ $labels.pool }} has fallen sharply between two backups
          action: If that was an accident, restore an earlier backup. Otherwise, run `ringmain dismiss keys_fell --pool {{ $labels.pool }}`, in a fleet on a member.
          runbook: docs/runbooks.md#the-number-of-keys-has-fallen

      # With min, because a follower does not see that a restore is copying keys.
      - alert: RingmainRestoreIncomplete
        expr: min by (namespace, release, job, pool) (ringmain_restore_incomplete) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A restore into pool {{ $labels.pool }} is incomplete, so keys may be missing
          action: Unless it still runs, run `ringmain restore` again with the same files, and only then start the applications.
          runbook: docs/runbooks.md#restore-a-backup

      - alert: RingmainProxiesPlaceKeysDifferently
        expr: max by (namespace, release, job, pool) (ringmain_pool_placement_differs) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Proxies place the keys of pool {{ $labels.pool }} differently on the same servers
          action: >-
            A lock can have two holders, and clients can read stale values. `ringmain status` names the other proxy. Give all proxies the same
            list of servers, hash settings and routes.
          runbook: docs/runbooks.md#proxies-place-keys-differently

      - alert: RingmainServersDiffer
        expr: ringmain_topology_nodes_differ == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The configuration of {{ $labels.instance }} does not have the current servers of pool {{ $labels.pool }}
          action: Run `ringmain servers {{ $labels.pool }}` there, which says what the list waits for, or that the file is outdated.
