package pools

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
	"ringmain/internal/wording"
)

// FailOver implements api.Operator.
func (o *operator) FailOver(ctx context.Context, pool, node string, request api.Failover) (result api.FailedOver, _ error) {
	p := o.pools.pool(pool)
	switch {
	case p == nil:
		return result, api.NoPool(pool, o.pools.cfg().Pools)
	case p.Config().BySentinel():
		return result, api.Refused("Sentinel fails over for pool %q: run SENTINEL FAILOVER there", pool)
	case p.Config().ByCluster():
		return result, api.Refused("pool %q is a Redis Cluster: run CLUSTER FAILOVER on a replica", pool)
	case !p.Config().MayReplicate():
		return result, api.Refused("Ringmain does not fail over in pool %q: it needs managed: true and nodes with replicas, without reroute", pool)
	}
	err := o.onServer(pool, node, func(r rerouting.Rerouter, slot int) error {
		before := nodeIn(r, slot)
		failover, err := failoverOf(before, request)
		if err != nil {
			return api.Refused("pool %q: %v", pool, err)
		}
		if s := p.checks.status(slot); s.label() == "down" && !failover.Force { // the request would wait if the pool has not started
			return api.Refused("pool %q: node %q is not in use: it %s", pool, node, s.Reason)
		}
		o.pools.Tell(ctx, p.failoverClockCosts(before.Servers()))
		if failover.Force {
			o.pools.Tell(ctx, p.forcedFailoverCosts(ctx, before, p.checks.status(slot), failover))
		}
		if err := r.ChangeList(ctx, state.ListChange{Action: state.FailOver, Name: node, Failover: failover}); err != nil {
			return err
		}
		result = api.FailedOver{Done: true, Former: before.Address, Primary: nodeIn(r, slot).Address}
		if failover.Force && (failover.From == "" || failover.From == before.Address) { // a pool that has yet to start obeys later
			result.Primary = failover.To
		}
		return nil
	})
	return result, err
}

// nodeIn returns the node in a server slot, or the zero value.
func nodeIn(r rerouting.Rerouter, slot int) state.Listed {
	if list := r.Layout().Servers; slot < len(list) {
		return list[slot]
	}
	return state.Listed{}
}

// failoverOf checks a request for a node, and spells its addresses as the list does. An unknown From is an error, because a script
// would go on to stop the primary.
func failoverOf(node state.Listed, request api.Failover) (f state.Failover, err error) {
	f.Force = request.Force
	if f.From, err = serverOf(node, request.From); err != nil {
		return f, err
	}
	if f.To, err = serverOf(node, request.To); err != nil {
		return f, err
	}
	switch {
	case f.Force && f.To == "":
		return f, fmt.Errorf("a forced failover needs --to, with the server of node %q whose data is to stay", node.Name)
	case f.From != "" && f.From == f.To:
		return f, fmt.Errorf("--from and --to are both %s: leave one out", f.To)
	case node.Replicas == "" && !f.Force:
		return f, fmt.Errorf("node %q has no replica: add one first", node.Name)
	}
	return f, nil
}

// serverOf returns the address of a node's server as it is in the list, or "" if address is "".
func serverOf(node state.Listed, address string) (string, error) {
	if address == "" {
		return "", nil
	}
	servers := node.Servers()
	i := slices.IndexFunc(servers, func(own string) bool { return config.NormalAddress(own) == config.NormalAddress(address) })
	if i < 0 {
		return "", fmt.Errorf("node %q has no server at %.300q: use one of %s", node.Name, address, strings.Join(servers, ", "))
	}
	return servers[i], nil
}

// forcedFailoverCosts says what a forced failover may lose.
func (p *pool) forcedFailoverCosts(ctx context.Context, node state.Listed, s status, f state.Failover) []api.Cost {
	isInSync := slices.ContainsFunc(s.replication.InSync(), func(r state.Replica) bool {
		return r.Address == f.To && r.Audit.Gap == state.NoGap
	})
	mayBeAhead := func(r state.Replica) bool { return r.Diverged || r.New }
	isKept := s.replication != nil && slices.ContainsFunc(s.replication.Replicas, mayBeAhead)
	isCurrent := s.label() == "up" && (isInSync || f.To == node.Address) && !isKept
	if isCurrent || f.From != "" && f.From != node.Address {
		return nil
	}
	servers := node.Servers()
	holdings := make([]string, len(servers))
	direct.Each(p.all.world, servers, func(i int) {
		holdings[i] = servers[i] + " does not answer"
		_ = p.access.Load().Do(ctx, servers[i], func(client redisconn.Client) error { // after an error, the text above stays
			keys, err := countClientKeys(ctx, client)
			switch {
			case err == nil:
				holdings[i] = servers[i] + " has " + wording.Count(int(keys), "key")
			case servererr.Quotes(err, servererr.Loading):
				holdings[i] = servers[i] + " is still loading its data"
			}
			return err
		})
	})
	text := fmt.Sprintf("Pool %s: node %s goes on with the data of %s, which may lack acknowledged writes. These are lost, "+
		"because the node's other servers get a copy of its data in place of theirs. At present, %s.",
		p.name, node.Name, f.To, strings.Join(holdings, ", "))
	return []api.Cost{{Pool: p.name, Kind: api.CostLost, Text: text}}
}

// countClientKeys returns the number of keys on a server, without Ringmain's own.
func countClientKeys(ctx context.Context, client redisconn.Client) (int64, error) {
	info, err := client.Info(ctx, "keyspace").Result()
	if err != nil {
		return 0, err
	}
	own, err := client.Exists(ctx, ownKeys...).Result()
	return max(0, serverinfo.Info(info).AllKeys()-own), err
}
