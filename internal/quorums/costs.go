package quorums

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/api"
	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/dbkey"
	"ringmain/internal/redisconn"
	"ringmain/internal/wording"
	"ringmain/proxy"
)

// The search for the counters that leave a quorum ends after countTimeout, or after maxCounted of them on a server.
const (
	countTimeout = 10 * time.Second
	maxCounted   = 100_000
	countPage    = 1000
)

// Costs returns a warning for each quorum with counters that clients would no longer find after a change of the patterns. Locks need
// none, because they are refused until their holders have ended. It changes nothing, and leaves out embedded servers.
func Costs(ctx context.Context, now, next *config.Config) (costs []api.Cost) {
	before, after := CounterQuorums(now), CounterQuorums(next)
	for _, name := range slices.Sorted(maps.Keys(now.Quorums)) {
		q := now.Quorums[name]
		hasCounters := slices.ContainsFunc(now.Counters, func(c config.Counter) bool { return c.Quorum == name })
		if q.Embedded > 0 || !hasCounters || now.SettingsHash(name) == next.SettingsHash(name) {
			continue
		}
		n, complete := countCounters(ctx, now, name, func(key []byte) bool {
			to := after(key)
			stays := to == name || to != "" && slices.Equal(next.Quorums[to].Nodes, q.Nodes)
			return before(key) == name && !stays
		})
		what := wording.Count(n, "counter") + " will"
		switch {
		case n == 0 && complete:
			continue
		case n == 0:
			what = "some counters may"
		case !complete:
			what = "at least " + what
		}
		costs = append(costs, api.Cost{Kind: api.CostMissing, Text: fmt.Sprintf("Quorum %s: %s be missing, because the patterns give "+
			"their keys another place, and they are not copied. The earlier patterns show them again.", name, what)})
	}
	return costs
}

// CounterQuorums returns a function that finds the quorum on which a key is a counter, or "". Any goroutine may call it.
func CounterQuorums(cfg *config.Config) func(key []byte) string {
	patterns := cfg.Patterns()
	var globs []func([]byte) bool
	for _, p := range patterns {
		globs = append(globs, command.NewGlob(p.Keys).Matches)
	}
	return func(key []byte) string {
		i := slices.IndexFunc(globs, func(matches func([]byte) bool) bool { return matches(key) })
		if i < 0 || patterns[i].Kind == proxy.KindLock {
			return ""
		}
		return patterns[i].Quorum
	}
}

// countCounters counts the wanted counters of a quorum. Each is on a majority, so the number is complete if a majority was searched.
func countCounters(ctx context.Context, cfg *config.Config, quorum string, wanted func(key []byte) bool) (n int, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	var mu sync.Mutex
	var work sync.WaitGroup
	all, searched, servers := map[string]bool{}, 0, cfg.Quorums[quorum].Servers()
	for server := range servers {
		work.Go(func() {
			keys, ended := countersOn(ctx, cfg, quorum, server, wanted)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(all, keys)
			if ended {
				searched++
			}
		})
	}
	work.Wait()
	return len(all), searched > servers/2
}

// countersOn returns the wanted counters on one server, and whether it has seen all.
func countersOn(ctx context.Context, cfg *config.Config, quorum string, server int, wanted func([]byte) bool) (map[string]bool, bool) {
	client, err := Client(cfg, quorum, server)
	if err != nil {
		return nil, false
	}
	defer func() { _ = client.Close() }()
	return scanCounters(ctx, client, wanted)
}

// scanCounters is countersOn for a client. It leaves out the registers without a value.
func scanCounters(ctx context.Context, client redisconn.Client, wanted func([]byte) bool) (map[string]bool, bool) {
	keys := map[string]bool{}
	for page, err := range redisconn.Scan(ctx, client, counter.KeyPrefix+"*", countPage) {
		if err != nil || len(keys) >= maxCounted {
			return keys, false
		}
		values := map[string]*redis.StringCmd{}
		if _, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for _, register := range page.Keys {
				if key := strings.TrimPrefix(register, counter.KeyPrefix); wanted([]byte(dbkey.Key(key))) {
					values[key] = p.GetRange(ctx, register, counter.ValueOffset, counter.ValueOffset+1)
				}
			}
			return nil
		}); err != nil {
			return keys, false
		}
		for key, value := range values {
			if counter.IsValue(value.Val()) {
				keys[key] = true
			}
		}
	}
	return keys, true
}
