package pools

import (
	"context"

	"ringmain/internal/api"
	"ringmain/internal/redisconn"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// Rebuild implements api.Operator.
func (o *operator) Rebuild(ctx context.Context, pool, node, address string, preview bool) (result api.Rebuilt, _ error) {
	p := o.pools.pool(pool)
	switch {
	case p == nil:
		return result, api.NoPool(pool, o.pools.cfg().Pools)
	case !p.Config().MayReplicate():
		return result, api.Refused("Ringmain sets up no replicas in pool %q, so it rebuilds none", pool)
	}
	err := o.onServer(pool, node, func(r rerouting.Rerouter, slot int) error {
		listed, s := nodeIn(r, slot), p.checks.status(slot)
		replica, err := serverOf(listed, address)
		switch {
		case err != nil:
			return api.Refused("pool %q: %v", pool, err)
		case replica == listed.Address:
			return api.Refused("pool %q: %s is the primary of node %q, and only a replica can be rebuilt: ringmain servers lists them", pool, replica, node)
		case s.label() == "down": // the request would wait if the pool has not started
			return api.Refused("pool %q: node %q has no primary to copy from: it %s", pool, node, s.Reason)
		}
		result = rebuildOutlook(listed.Address, replica, p.replicas.describe(listed, s, p.Config().ZoneOf))
		_ = p.access.Load().Do(ctx, replica, func(client redisconn.Client) error { // after an error, Keys stays nil
			keys, err := countClientKeys(ctx, client)
			if err == nil {
				result.Keys = &keys
			}
			return err
		})
		if preview {
			return nil
		}
		err = r.ChangeList(ctx, state.ListChange{Action: state.Rebuild, Name: node, Address: replica})
		result.Done = err == nil
		return err
	})
	return result, err
}

// rebuildOutlook says how a rebuild changes the copies of a node.
func rebuildOutlook(primary, replica string, node *api.Replication) api.Rebuilt {
	outlook := api.Rebuilt{Replica: replica, Primary: primary, Copies: node.Copies, CopiesMeanwhile: node.Copies, MinCopies: node.MinCopies}
	for _, r := range node.Replicas {
		if r.Address == replica && r.State == api.ReplicaInSync {
			outlook.CopiesMeanwhile--
		}
	}
	return outlook
}
