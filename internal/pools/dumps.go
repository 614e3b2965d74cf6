package pools

import (
	"context"
	"fmt"
	"strings"

	"ringmain/health"
	"ringmain/internal/api"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/state"
)

// This file tells operators about the dumps that they have restored onto the servers of a durable pool.

// origin is where the data of a server comes from.
type origin struct {
	state.Dump
	isCopy bool // Dump is set
	isBare bool // the server has no marker of the pool
}

// originOf asks a server of a durable pool. After an error, the result is the zero origin.
func (p *pool) originOf(ctx context.Context, address string) (o origin) {
	_ = p.access.Load().Do(ctx, address, func(client redisconn.Client) error {
		text, err := direct.ReadMarker(ctx, client, 0)
		if err != nil {
			return err
		}
		info, err := client.Info(ctx, "server").Result()
		if err == nil {
			o.Dump, o.isCopy = state.DumpIn(text, p.name, address, health.RunIDIn(info))
			o.isBare = !state.IsMarker(text, p.name)
		}
		return err
	})
	return o
}

// origins calls originOf for each address, or returns nil unless the pool is durable.
func (p *pool) origins(ctx context.Context, addresses []string) []origin {
	if p.Config().Setup() != api.SetupDurable {
		return nil
	}
	found := make([]origin, len(addresses))
	direct.Each(p.all.world, addresses, func(i int) { found[i] = p.originOf(ctx, addresses[i]) })
	return found
}

// missingDumps returns sentences about the nodes that a restore lacks, or "". If a server has kept its own data or does not answer,
// it may have their keys.
func missingDumps(pool string, origins []origin) string {
	var dumps []state.Dump
	for _, o := range origins {
		if o.isCopy {
			dumps = append(dumps, o.Dump)
		} else if !o.isBare {
			return ""
		}
	}
	nodes := state.MissingDumps(dumps)
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf("no server has the dump of node %s, whose keys are therefore missing. "+
		"Once the pool serves, run ringmain restore FILE --pool %s --yes with that dump", strings.Join(nodes, " or of node "), pool)
}

// noteDumps sets Examined.Notes for the servers of a pool that have been restored.
func (p *pool) noteDumps(ctx context.Context, list []Examined) {
	var addresses []string
	for _, e := range list {
		addresses = append(addresses, e.Address)
	}
	origins := p.origins(ctx, addresses)
	for i, o := range origins {
		if o.isCopy {
			list[i].Notes = append(list[i].Notes, fmt.Sprintf("%s: the server at %s has a copy of node %s from %s: "+
				"Ringmain uses it only after ringmain adopt %s", list[i].Path, list[i].Address, o.Node, o.Address, p.name))
		}
	}
	if missing := missingDumps(p.name, origins); missing != "" {
		last := &list[len(list)-1]
		last.Notes = append(last.Notes, "pools."+p.name+": "+missing)
	}
}

// dumpCosts returns the cost of adopting an incomplete set of dumps, if any.
func (p *pool) dumpCosts(ctx context.Context) []api.Cost {
	var addresses []string
	for _, m := range p.members() {
		if m.Name != "" {
			addresses = append(addresses, m.Address)
		}
	}
	missing := missingDumps(p.name, p.origins(ctx, addresses))
	if missing == "" {
		return nil
	}
	return []api.Cost{{Pool: p.name, Kind: api.CostMissing, Text: "Pool " + p.name + ": " + missing + "."}}
}
