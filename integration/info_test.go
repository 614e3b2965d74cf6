package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// agentFields are the fields of INFO that redis_exporter, telegraf and the agents of Datadog, Zabbix and New Relic
// read, by section.
var agentFields = map[string]string{
	"Server":  "redis_version redis_mode os arch_bits process_id run_id tcp_port uptime_in_seconds uptime_in_days",
	"Clients": "connected_clients blocked_clients maxclients tracking_clients",
	"Memory": `used_memory used_memory_human used_memory_rss used_memory_peak used_memory_peak_perc used_memory_overhead used_memory_startup
		used_memory_dataset used_memory_dataset_perc used_memory_lua used_memory_scripts maxmemory maxmemory_policy
		allocator_allocated allocator_active allocator_resident allocator_frag_ratio allocator_frag_bytes allocator_rss_ratio allocator_rss_bytes
		rss_overhead_ratio rss_overhead_bytes mem_fragmentation_ratio mem_fragmentation_bytes mem_not_counted_for_evict mem_replication_backlog
		mem_clients_slaves mem_clients_normal mem_aof_buffer active_defrag_running lazyfree_pending_objects lazyfreed_objects`,
	"Persistence": `loading async_loading rdb_changes_since_last_save rdb_bgsave_in_progress rdb_last_save_time rdb_last_bgsave_status rdb_last_bgsave_time_sec
		rdb_current_bgsave_time_sec rdb_last_cow_size rdb_saves aof_enabled aof_rewrite_in_progress aof_rewrite_scheduled aof_last_rewrite_time_sec
		aof_current_rewrite_time_sec aof_last_bgrewrite_status aof_last_write_status aof_last_cow_size aof_current_size aof_base_size aof_buffer_length aof_delayed_fsync`,
	"Stats": `total_connections_received total_commands_processed instantaneous_ops_per_sec total_net_input_bytes total_net_output_bytes
		instantaneous_input_kbps instantaneous_output_kbps rejected_connections sync_full sync_partial_ok sync_partial_err expired_keys
		expired_time_cap_reached_count expire_cycle_cpu_milliseconds evicted_keys keyspace_hits keyspace_misses pubsub_channels pubsub_patterns latest_fork_usec total_forks
		slave_expires_tracked_keys active_defrag_hits active_defrag_misses active_defrag_key_hits active_defrag_key_misses total_error_replies
		total_reads_processed total_writes_processed`,
	"Replication": "role connected_slaves master_replid master_repl_offset repl_backlog_active repl_backlog_size repl_backlog_histlen",
	"CPU":         "used_cpu_sys used_cpu_user used_cpu_sys_children used_cpu_user_children",
	"Cluster":     "cluster_enabled",
	"Keyspace":    "db0",
}

// sectionsOf returns the fields of INFO by section.
func sectionsOf(t *testing.T, reply string) map[string]map[string]string {
	t.Helper()
	sections, section := map[string]map[string]string{}, ""
	for _, line := range strings.Split(reply, "\r\n")[1:] {
		name, isSection := strings.CutPrefix(line, "# ")
		field, value, isField := strings.Cut(line, ":")
		switch {
		case isSection:
			section = name
			sections[section] = map[string]string{}
		case isField:
			sections[section][field] = value
		case line != "":
			t.Errorf("INFO has the line %q", line)
		}
	}
	return sections
}

var (
	wholeNumber = regexp.MustCompile(`^-?\d+$`)
	anyNumber   = regexp.MustCompile(`\d+(\.\d+)?`)
)

// shape returns a value with its numbers replaced.
func shape(value string) string {
	if wholeNumber.MatchString(value) {
		return "integer"
	}
	return anyNumber.ReplaceAllString(value, "0")
}

func TestInfoHasTheFieldsThatMonitoringAgentsRead(t *testing.T) {
	tier.Needs(t, tier.Race)
	list := startRedis(t, 3, "appendonly", "yes", "maxmemory", "100mb")
	r := start(t, servers(list...))
	w, direct := dial(t, r.Addr()), dial(t, list[0].Addr())
	for i := range 30 {
		w.do("SET", fmt.Sprint("k", i), "v", "EX", "1000")
	}
	got, want := sectionsOf(t, w.do("INFO")), sectionsOf(t, direct.do("INFO"))
	for section, names := range agentFields {
		for _, name := range strings.Fields(names) {
			redis, known := want[section][name]
			ours, given := got[section][name]
			switch {
			case !known && renamed(name):
			case !known:
				t.Errorf("Redis has no %s in %s", name, section)
			case !given:
				t.Errorf("%s lacks %s", section, name)
			case shape(ours) != shape(redis) && name != "os" && !strings.HasSuffix(name, "_human") && !strings.HasSuffix(name, "replid") && name != "run_id":
				t.Errorf("%s:%s, in Redis %s", name, ours, redis)
			}
		}
	}
	for field, value := range map[string]string{"Memory maxmemory": "314572800", "Persistence rdb_last_bgsave_status": "ok", "Persistence aof_enabled": "1",
		"Stats rejected_connections": "0", "Replication role": "master"} {
		section, name, _ := strings.Cut(field, " ")
		expect(t, field, got[section][name], value)
	}
	if db := got["Keyspace"]["db0"]; !strings.HasPrefix(db, "keys=30,expires=30,avg_ttl=") {
		t.Errorf("db0:%s", db)
	}
}

func TestInfoShowsProblemsOfASingleServer(t *testing.T) {
	list := startRedis(t, 3, "maxmemory", "100mb")
	mustDo(t, list[2], "CONFIG", "SET", "maxmemory", "0")
	// A folder with the name of the dump file makes saving fail.
	if err := os.Mkdir(filepath.Join(list[2].Dir(), "dump.rdb"), 0o700); err != nil {
		t.Fatal(err)
	}
	mustDo(t, list[2], "SET", "k", "v")
	mustDo(t, list[2], "BGSAVE", "SCHEDULE")
	w := dial(t, start(t, servers(list...)).Addr())
	eventually(t, "INFO shows the failed BGSAVE", func() bool {
		return strings.Contains(w.do("INFO", "persistence"), "\r\nrdb_last_bgsave_status:err\r\n")
	})
	if got := w.do("INFO", "memory"); !strings.Contains(got, "\r\nmaxmemory:0\r\n") {
		t.Errorf("a server without a limit: %q", got)
	}
}

// promisedReplicas returns connected_slaves.
func promisedReplicas(w *wire) string {
	_, rest, _ := strings.Cut(w.do("INFO", "replication"), "# Replication\r\nrole:master\r\nconnected_slaves:")
	number, _, _ := strings.Cut(rest, "\r\n")
	return number
}

func TestInfoCountsTheReplicasThatWaitReachesInAllPoolsOfTheClient(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 6, "repl-diskless-sync-delay", "0")
	w := dial(t, startWithSessions(t, list[:3], 1).Addr())
	for i := range 20 {
		w.do("MSET", fmt.Sprint("key", i), "v", "session:1", "v")
	}
	for i, primary := range list[:3] { // the last one is in the pool of sessions
		expect(t, fmt.Sprint("with ", i, " replicas for three servers"), promisedReplicas(w), "0")
		setReplicaOf(t, list[3+i], primary)
		direct := dial(t, primary.Addr())
		eventually(t, "the replica is online", func() bool { return strings.Contains(direct.do("INFO", "replication"), "state=online") })
	}
	expect(t, "with a replica for each server", promisedReplicas(w), "1")
	expect(t, "WAIT", w.do("WAIT", "1", "0"), ":1\r\n")
}

func TestInfoLeavesOutAReplicaThatItsNodeHasDropped(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2, 2})
		w := dial(t, p.last().Addr())
		eventually(t, "INFO has one replica", func() bool { return promisedReplicas(w) == "1" })
		_, replica := p.pair(p.nodes[0])
		succeed(t, replica.Stop())
		defer replica.Continue()
		p.awaitDropped(p.nodes[0], replica)
		eventually(t, "INFO has none", func() bool { return promisedReplicas(w) == "0" })
	})
}
