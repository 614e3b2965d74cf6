package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"ringmain/internal/config"
	"ringmain/internal/pools"
	"ringmain/internal/pools/direct"
)

// maxConcurrentChecks is the maximum number of servers that are checked at the same time.
const maxConcurrentChecks = 64

// checkPoolServers connects to all servers that poolServers returns, but changes nothing there. It returns a warning for each
// server that Ringmain cannot use, and for each server that refuses writes although it should accept them.
func checkPoolServers(ctx context.Context, cfg *config.Config) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	servers := poolServers(cfg)
	results := make([]string, len(servers))
	var all sync.WaitGroup
	running := make(chan struct{}, maxConcurrentChecks)
	for i := range servers {
		all.Go(func() {
			running <- struct{}{}
			defer func() { <-running }()
			results[i] = servers[i].check(ctx, cfg)
		})
	}
	all.Wait()
	return slices.DeleteFunc(results, func(warning string) bool { return warning == "" })
}

// poolServer is a server of a pool. path is where it is in the configuration, for example pools.main.nodes[0].
type poolServer struct {
	path, pool, address string
	replica             bool
}

// poolServers returns the servers and replicas of all pools. It skips pools that find their servers with Sentinel or DNS,
// because only the running Ringmain knows the addresses of these servers.
func poolServers(cfg *config.Config) (servers []poolServer) {
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		if p := cfg.Pools[name]; p.BySentinel() || p.ByDNS() {
			continue
		}
		for i, node := range cfg.Pools[name].Nodes {
			path := fmt.Sprintf("pools.%s.nodes[%d]", name, i)
			servers = append(servers, poolServer{path, name, node.Address, false})
			for k, replica := range node.Replicas {
				servers = append(servers, poolServer{fmt.Sprintf("%s.replicas[%d]", path, k), name, replica, true})
			}
		}
	}
	return servers
}

// check connects to the server. If Ringmain cannot use the server, or the server refuses writes although it should accept
// them, check returns a warning. Otherwise, it returns "".
func (s *poolServer) check(ctx context.Context, cfg *config.Config) string {
	problem, isReplica, err := direct.CheckServer(ctx, cfg, s.pool, s.address, s.replica)
	if err == nil && problem == "" && !s.replica && cfg.Pools[s.pool].Reroutes() {
		problem, err = direct.CheckRefuge(ctx, cfg, s.pool, s.address)
	}
	switch {
	case err != nil:
		return fmt.Sprintf("%s: %v", s.path, err)
	case problem != "":
		return fmt.Sprintf("%s: the server at %s %s", s.path, s.address, problem)
	case isReplica && !s.replica:
		return fmt.Sprintf("%s: the server at %s is a replica: it answers reads, but refuses writes (READONLY)", s.path, s.address)
	}
	return ""
}

// checkNodes finds pools whose nodes in the configuration are outdated. Running proxies can share the list of a pool's
// servers. If this list is different from the nodes in the configuration, checkNodes returns a warning. If it cannot read
// the list of a pool, it returns no warning for this pool.
func checkNodes(ctx context.Context, cfg *config.Config) (warnings []string) {
	if !cfg.Topology.Shared() {
		return nil
	}
	names := slices.Sorted(maps.Keys(cfg.Pools))
	found := make([]string, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		if cfg.Pools[name].IsManaged() {
			all.Go(func() { found[i] = pools.OutdatedNodes(ctx, cfg, name) })
		}
	}
	all.Wait()
	for i, differences := range found {
		if differences != "" {
			warnings = append(warnings, fmt.Sprintf("pools.%s.nodes: are not the servers that all proxies use, so update them unless you have just edited them: %s", names[i], differences))
		}
	}
	return warnings
}
