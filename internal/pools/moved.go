package pools

import (
	"context"
	"slices"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/pools/topology"
)

// asker returns the function for topology.Settings.Ask. It connects with the given settings of a pool, and waits for about
// health.timeout.
func (all *Pools) asker(ctx context.Context, pool string, cfg *config.Pool, certificates *credentials.Certificates) func(address string) topology.Process {
	return func(address string) topology.Process {
		client := health.NewClient(all.directTarget(pool, cfg, certificates, address))
		defer func() { _ = client.Close() }()
		info, err := client.Info(ctx).Result() // older servers accept only one section
		if err != nil {
			return topology.Process{}
		}
		return topology.ReadProcess(info)
	}
}

// poolNode names a node of a pool.
type poolNode struct{ pool, node string }

// findMoved sets c.moved: it finds the nodes that only get a new address, in pools that this proxy reroutes alone.
func (all *Pools) findMoved(ctx context.Context, c *Change) {
	s := all.servers()
	c.moved = map[poolNode]bool{}
	for i, old := range s.snapshot.Servers {
		before, next := all.cfg().Pools[old.Pool], c.next.Pools[old.Pool]
		if old.Name == "" || before == nil || next == nil || !before.Reroutes() || !config.SameRefuge(before, next) || all.cfg().Topology.Shared() {
			continue
		}
		k := slices.IndexFunc(next.Nodes, func(n config.Node) bool { return n.Name == old.Name && !before.HasServer(n) })
		if k < 0 {
			continue
		}
		ask := all.asker(ctx, old.Pool, next, c.certificates[old.Pool])
		c.moved[poolNode{old.Pool, old.Name}] = ask(next.Nodes[k].Address).Continues(s.options[i].Facts.Process(), func() topology.Process { return ask(old.Address) })
	}
}
