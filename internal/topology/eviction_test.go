package topology

import (
	"strings"
	"testing"

	"ringmain/internal/serverinfo"
)

func TestMissingMarkerIsOnlyHarmlessIfNoEvictionExplainsIt(t *testing.T) {
	const (
		complete = " rdb_last_load_keys_loaded:0 cmdstat_info:calls=2"
		lru      = "maxmemory:9 maxmemory_policy:allkeys-lru"
		volatile = "maxmemory:9 maxmemory_policy:volatile-lru"
	)
	for name, c := range map[string]struct {
		info      string
		hasScript bool
		want      markerFate
	}{
		"a full server that no cache has used":    {lru + " evicted_keys:7" + complete, false, notEvicted},
		"a flushed server that has evicted none":  {lru + " cmdstat_flushdb:calls=1" + complete, false, notEvicted},
		"a policy that spares keys without a TTL": {volatile + " evicted_keys:7", false, notEvicted},
		"a policy without a limit":                {"maxmemory:0 maxmemory_policy:allkeys-lfu", true, notEvicted},
		"a cache's server":                        {lru + " evicted_keys:7" + complete, true, evicted},
		"a cache's server with new statistics":    {lru + " cmdstat_config|resetstat:calls=1" + complete, true, evicted},
		"a cache's server with a new policy":      {volatile + " evicted_keys:7" + complete, true, evicted},
		"flushed scripts":                         {lru + " evicted_keys:7 cmdstat_flushdb:calls=1" + complete, false, maybeEvicted},
		"flushed scripts and new statistics":      {lru + " cmdstat_config|resetstat:calls=1" + complete, false, maybeEvicted},
		"keys from a dump":                        {lru + " rdb_last_load_keys_loaded:5 cmdstat_info:calls=2", false, maybeEvicted},
		"an append-only file":                     {lru + " aof_enabled:1" + complete, false, maybeEvicted},
		"Redis 6":                                 {lru + " cmdstat_info:calls=2", false, maybeEvicted},
		"no statistics of commands":               {lru + " rdb_last_load_keys_loaded:0", false, maybeEvicted},
	} {
		if got := fateOfMarker(serverinfo.Info(strings.ReplaceAll(c.info, " ", "\r\n")), c.hasScript); got != c.want {
			t.Errorf("%s: fate %d, want %d", name, got, c.want)
		}
	}
}
