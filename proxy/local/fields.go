package local

import (
	"fmt"
	"strconv"
	"strings"
)

// field is a line of INFO. Its value combines the values that the servers report.
type field struct {
	name string
	combination
	// value returns the text of a computed field, or "" if a value that it needs is missing.
	value func(*Totals) string
}

// combination says how to combine the servers' values.
type combination uint8

const (
	sum      combination = iota // the sum, for counts; a negative value counts as 0
	balance                     // the sum, for values that may be negative
	most                        // the largest value; a server that has no value reports -1
	least                       // the smallest value
	decimals                    // the sum, for values with decimals, such as seconds
	status                      // "ok" if all servers report "ok", otherwise the first other word
	agreed                      // the word that all servers report, or "mixed" if they differ
	computed                    // not combined, but computed from other fields, see field.value
)

// The fields of each section, in the order of Redis. If no server reports a field, INFO does not show it, unless it is in
// alwaysShown.
var (
	memoryFields = []field{
		{name: "used_memory"}, humanReadable("used_memory"), {name: "used_memory_rss"}, humanReadable("used_memory_rss"),
		{name: "used_memory_peak"}, humanReadable("used_memory_peak"),
		share("used_memory_peak_perc", func(t *Totals) (int64, int64) { return t.sums["used_memory"], t.sums["used_memory_peak"] }),
		{name: "used_memory_overhead"}, {name: "used_memory_startup"}, {name: "used_memory_dataset"},
		share("used_memory_dataset_perc", func(t *Totals) (int64, int64) {
			return t.sums["used_memory_dataset"], t.sums["used_memory"] - t.sums["used_memory_startup"]
		}),
		{name: "allocator_allocated"}, {name: "allocator_active"}, {name: "allocator_resident"},
		{name: "used_memory_lua"}, {name: "used_memory_vm_eval"}, {name: "used_memory_scripts_eval"}, {name: "used_memory_vm_functions"},
		{name: "used_memory_vm_total"}, {name: "used_memory_functions"}, {name: "used_memory_scripts"},
		{name: "number_of_cached_scripts", combination: most}, {name: "number_of_functions", combination: most}, {name: "number_of_libraries", combination: most},
		{name: "maxmemory"}, humanReadable("maxmemory"), {name: "maxmemory_policy", combination: agreed},
		ratio("allocator_frag_ratio", "allocator_active", "allocator_allocated"), {name: "allocator_frag_bytes", combination: balance},
		ratio("allocator_rss_ratio", "allocator_resident", "allocator_active"), {name: "allocator_rss_bytes", combination: balance},
		ratio("rss_overhead_ratio", "used_memory_rss", "allocator_resident"), {name: "rss_overhead_bytes", combination: balance},
		ratio("mem_fragmentation_ratio", "used_memory_rss", "used_memory"), {name: "mem_fragmentation_bytes", combination: balance},
		{name: "mem_not_counted_for_evict"}, {name: "mem_replication_backlog"}, {name: "mem_total_replication_buffers"}, {name: "mem_clients_slaves"}, {name: "mem_clients_normal"},
		{name: "mem_aof_buffer"}, {name: "active_defrag_running", combination: most},
		{name: "lazyfree_pending_objects"}, {name: "lazyfreed_objects"},
	}
	persistenceFields = []field{
		{name: "rdb_changes_since_last_save"}, {name: "rdb_bgsave_in_progress", combination: most},
		{name: "rdb_last_save_time", combination: least}, {name: "rdb_last_bgsave_status", combination: status},
		{name: "rdb_last_bgsave_time_sec", combination: most}, {name: "rdb_current_bgsave_time_sec", combination: most},
		{name: "rdb_saves"}, {name: "rdb_last_cow_size"}, {name: "rdb_last_load_keys_expired"}, {name: "rdb_last_load_keys_loaded"},
		{name: "aof_enabled", combination: least}, {name: "aof_rewrite_in_progress", combination: most},
		{name: "aof_rewrite_scheduled", combination: most}, {name: "aof_last_rewrite_time_sec", combination: most},
		{name: "aof_current_rewrite_time_sec", combination: most}, {name: "aof_last_bgrewrite_status", combination: status},
		{name: "aof_rewrites"}, {name: "aof_last_write_status", combination: status}, {name: "aof_last_cow_size"}, {name: "module_fork_in_progress", combination: most},
		{name: "aof_current_size"}, {name: "aof_base_size"}, {name: "aof_pending_rewrite", combination: most}, {name: "aof_buffer_length"},
		{name: "aof_pending_bio_fsync"}, {name: "aof_delayed_fsync"},
	}
	statsFields = []field{
		{name: "instantaneous_ops_per_sec"}, {name: "total_net_repl_input_bytes"}, {name: "total_net_repl_output_bytes"},
		{name: "instantaneous_input_kbps", combination: decimals}, {name: "instantaneous_output_kbps", combination: decimals},
		{name: "sync_full"}, {name: "sync_partial_ok"}, {name: "sync_partial_err"},
		{name: "expired_keys"}, {name: "expired_time_cap_reached_count"}, {name: "expire_cycle_cpu_milliseconds"},
		{name: "evicted_keys"}, {name: "evicted_clients"}, {name: "total_eviction_exceeded_time"}, {name: "current_eviction_exceeded_time"},
		{name: "keyspace_hits"}, {name: "keyspace_misses"}, {name: "latest_fork_usec", combination: most}, {name: "total_forks"},
		{name: "slave_expires_tracked_keys"}, {name: "active_defrag_hits"}, {name: "active_defrag_misses"},
		{name: "active_defrag_key_hits"}, {name: "active_defrag_key_misses"}, {name: "total_active_defrag_time"},
		{name: "unexpected_error_replies"}, {name: "total_reads_processed"}, {name: "total_writes_processed"},
		{name: "io_threaded_reads_processed"}, {name: "io_threaded_writes_processed"},
	}
	backlogFields = []field{
		{name: "repl_backlog_active", combination: most}, {name: "repl_backlog_size"}, {name: "repl_backlog_histlen"},
	}
	cpuFields = []field{
		{name: "used_cpu_sys", combination: decimals}, {name: "used_cpu_user", combination: decimals},
		{name: "used_cpu_sys_children", combination: decimals}, {name: "used_cpu_user_children", combination: decimals},
		{name: "used_cpu_sys_main_thread", combination: decimals}, {name: "used_cpu_user_main_thread", combination: decimals},
	}
)

// alwaysShown are the fields that INFO has even if no server reports them.
var alwaysShown = map[string]bool{
	"used_memory": true, "used_memory_rss": true, "used_memory_peak": true, "used_memory_dataset": true, "maxmemory": true, "maxmemory_policy": true,
	"instantaneous_ops_per_sec": true, "expired_keys": true, "evicted_keys": true, "keyspace_hits": true, "keyspace_misses": true,
	"mem_fragmentation_ratio": true,
}

// combinations says how to combine the servers' values of a field. It is indexed by the name of the
// field.
var combinations = func() map[string]combination {
	all := map[string]combination{}
	for _, section := range [][]field{memoryFields, persistenceFields, statsFields, backlogFields, cpuFields} {
		for _, f := range section {
			if f.combination != computed {
				all[f.name] = f.combination
			}
		}
	}
	return all
}()

// humanReadable returns a field that shows the value of another field with a unit, such as 1.50M. name is the name of the
// other field.
func humanReadable(name string) field {
	return field{name + "_human", computed, func(t *Totals) string { return human(t.sums[name]) }}
}

// ratio returns a field with this name. Its value is the quotient of two other fields, whose names are dividend and
// divisor. The field has no value if the divisor is 0 or missing.
func ratio(name, dividend, divisor string) field {
	return field{name, computed, func(t *Totals) string {
		if t.sums[divisor] <= 0 {
			return ""
		}
		return fmt.Sprintf("%.2f", float64(t.sums[dividend])/float64(t.sums[divisor]))
	}}
}

// share returns a field with this name. Its value is a percentage. parts returns the two numbers from which it is
// calculated.
func share(name string, parts func(*Totals) (part, whole int64)) field {
	return field{name, computed, func(t *Totals) string {
		part, whole := parts(t)
		if whole <= 0 {
			return ""
		}
		return fmt.Sprintf("%.2f%%", 100*float64(part)/float64(whole))
	}}
}

// maxMagnitude is the largest absolute value that parseSigned returns. It prevents the overflow of sums.
const maxMagnitude = 1 << 50

// parseSigned parses a number that may be negative. If it is invalid, the result is 0.
func parseSigned(s string) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0
	}
	return max(-maxMagnitude, min(n, maxMagnitude))
}

// addField adds a server's value of a field.
func (t *Totals) addField(name, value string) {
	how, ok := combinations[name]
	if !ok {
		return
	}
	before, known := t.sums[name]
	switch how {
	case sum:
		n := parseCount(value)
		if name == "maxmemory" && known && (n == 0 || before == 0) {
			n = -before // a server without a limit reports 0, and the sum must then be 0, too
		}
		t.sums[name] = addCounts(before, n)
	case balance:
		t.sums[name] = before + parseSigned(value)
	case most, least:
		n := parseSigned(value)
		if !known || how == most && n > before || how == least && n < before {
			t.sums[name] = n
		}
	case decimals:
		if f, err := strconv.ParseFloat(value, 64); err == nil && f > 0 && f < maxMagnitude {
			t.decimals[name] += f
		} else {
			t.decimals[name] += 0 // so that appendFields knows that a server has the field
		}
	case status, agreed:
		switch word, ok := t.words[name]; {
		case !ok, how == status && word == "ok":
			t.words[name] = value
		case how == agreed && word != value:
			t.words[name] = ""
		}
	}
}

// appendFields appends the lines of these fields.
func (t *Totals) appendFields(text *strings.Builder, fields []field) {
	for _, f := range fields {
		value, known := "", false
		switch f.combination {
		case computed:
			value = f.value(t)
			known = value != ""
		case decimals:
			var n float64
			n, known = t.decimals[f.name]
			value = strconv.FormatFloat(n, 'f', 6, 64)
		case agreed:
			value, known = t.agreed(f.name), true
		case status:
			value, known = t.words[f.name]
		default:
			var n int64
			n, known = t.sums[f.name]
			value = strconv.FormatInt(n, 10)
		}
		if value == "" && f.combination == computed {
			value = "0"
		}
		if known || alwaysShown[f.name] {
			text.WriteString(f.name + ":" + value + "\r\n")
		}
	}
}
