package serverinfo

import "strings"

// Values of maxmemory-policy that would evict the few keys of a refuge first, because each eviction samples every database.
const (
	AllKeysLFU    = "allkeys-lfu"
	AllKeysRandom = "allkeys-random"
)

// Policy returns the server's maxmemory-policy, from the section memory, or "".
func (i Info) Policy() string { return i.Text("maxmemory_policy") }

// EvictsAnyKey reports whether the server has a memory limit, and a policy that also evicts keys without a TTL.
func (i Info) EvictsAnyKey() bool {
	return strings.HasPrefix(i.Policy(), "allkeys-") && i.Number("maxmemory") > 0
}

// CountsAllHistory reports whether the statistics in a reply to INFO ALL cover all that has happened to the server's keys: it has
// loaded none from a file or a primary, and nobody has reset them. Before Redis 7, a server does not tell.
func (i Info) CountsAllHistory() bool {
	return i.Count("rdb_last_load_keys_loaded") == 0 && i.Number("aof_enabled") == 0 && i.Calls("info") > 0 && i.Calls("config|resetstat") == 0
}
