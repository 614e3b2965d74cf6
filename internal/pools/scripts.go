package pools

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/topology"
	"ringmain/internal/serverinfo"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
)

// scriptsTimeout limits the time for MissingScripts.
const scriptsTimeout = time.Second

// MissingScripts returns a warning for each pool that gets new servers with the configuration next, while its present ones have
// scripts that this process cannot load there. known has the digests of those that it can. Any goroutine may call it.
func (all *Pools) MissingScripts(ctx context.Context, next *config.Config, known []string) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, scriptsTimeout)
	defer cancel()
	known = slices.Clone(known)
	for _, text := range append(topology.Scripts(), fanout.FlushHome, direct.TrialScript) {
		digest := scripts.DigestOf([]byte(text))
		known = append(known, string(digest[:]))
	}
	slices.Sort(known)
	known = slices.Compact(known)
	current := all.current.Load()
	for _, name := range slices.Sorted(maps.Keys(current.pools)) {
		p := current.pools[name]
		if !getsServers(p.served(), next.Pools[name]) {
			continue
		}
		nodes := p.served().Nodes
		counts := make([]int64, len(nodes))
		direct.Each(all.world, nodes, func(i int) { counts[i] = otherScripts(ctx, p.access.Load(), nodes[i].Address, known) })
		if most := slices.Max(counts); most > 0 {
			warnings = append(warnings, fmt.Sprintf("Pool %s: its servers have %s that this proxy has not seen, so EVALSHA can return "+
				"NOSCRIPT on the new ones. Most libraries then send the text again. If yours does not, repeat its SCRIPT LOAD "+
				"through Ringmain.", name, config.Count(int(most), "script")))
		}
	}
	return warnings
}

// getsServers reports whether a pool with a list of servers has an address after a change that it has not had before. after can be nil.
func getsServers(before, after *config.Pool) bool {
	if after == nil || len(before.Nodes) == 0 || !before.UsesListedServers() && !before.IsManaged() {
		return false
	}
	return slices.ContainsFunc(after.Nodes, func(n config.Node) bool {
		return !slices.ContainsFunc(before.Nodes, func(old config.Node) bool { return old.Address == n.Address })
	})
}

// otherScripts returns how many scripts a server has besides the known ones, or 0 if it does not answer. If it refuses SCRIPT EXISTS,
// all its scripts count.
func otherScripts(ctx context.Context, a *direct.Access, address string, known []string) (n int64) {
	_ = a.Do(ctx, address, func(client *redis.Client) error {
		n = serverinfo.Info(client.Info(ctx, "memory").Val()).Number("number_of_cached_scripts")
		if n == 0 {
			return nil
		}
		for _, exists := range client.ScriptExists(ctx, known...).Val() {
			if exists {
				n--
			}
		}
		return nil
	})
	return n
}
