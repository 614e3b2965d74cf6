package pools

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/admin"
	"ringmain/internal/config"
	"ringmain/internal/pools/fleet"
	"ringmain/internal/pools/rerouting"
	"ringmain/internal/pools/topology"
)

// In a pool that reroutes, the markers on the servers show which data is current, and the rerouter deletes old copies of keys
// itself. So a reload need not search for copies after a change of the list of servers. But some changes are refused, because they
// would make keys unavailable, or because Ringmain could not recognise old copies.

// checkRerouting returns an error if the change c should not be made in a pool that reroutes. gains reports whether the pool would get
// keys of other pools.
func (all *Pools) checkRerouting(ctx context.Context, c *Change, pool string, gains bool) error {
	switch {
	case !c.next.Pools[pool].Reroutes():
		return nil
	case all.cfg().Topology.Shared():
		if err := all.checkSharedList(c, pool); err != nil {
			return err
		}
	default:
		if err := all.checkNewServers(ctx, c, pool); err != nil {
			return err
		}
		if err := all.awaitCleaning(ctx, c, pool); err != nil {
			return err
		}
		if err := all.checkLeavingServers(ctx, c, pool); err != nil {
			return err
		}
	}
	if gains && !c.isNew(all.cfg(), pool) {
		return all.checkRefuges(ctx, pool)
	}
	return nil
}

// prepareForced takes the place of the checks in a forced reload. It refuses nothing, but makes sure that the rerouters delete no data
// that the checks would have protected. Servers with such data wait for ringmain adopt instead.
func (all *Pools) prepareForced(ctx context.Context, c *Change) {
	c.forced = true
	for pool, next := range c.next.Pools {
		if !all.beginsToReroute(c.next, pool) {
			_ = all.awaitCleaning(ctx, c, pool)
			continue
		}
		found, err := all.findCopies(ctx, c, pool, false)
		for _, n := range next.Nodes {
			if err != nil || slices.ContainsFunc(found, func(f admin.Copies) bool { return f.Node == n.Name && f.Keys+f.Unsure > 0 }) {
				c.unsearched[pool] = append(c.unsearched[pool], n.Name)
			}
		}
	}
}

// awaitCleaning waits until the rerouter of a pool has deleted all leftovers, but at most for cleaningLimit. If the change c moved keys
// again before that, the servers could have old values of their keys.
func (all *Pools) awaitCleaning(ctx context.Context, c *Change, pool string) error {
	before, next := all.cfg().Pools[pool], c.next.Pools[pool]
	if before == nil || !before.Reroutes() || !next.Reroutes() || config.SamePlacement(before, next) && config.SameRefuge(before, next) {
		return nil
	}
	alone, ok := all.servers().rerouting[pool].Rerouter.(*rerouting.Sole)
	if !ok {
		return nil
	}
	if !alone.IsServed() {
		if alone.IsFirst() {
			return fmt.Errorf("pool %s is not in use yet, so its keys cannot move. Correct the cause first, or undo the change of on_node_down", pool)
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, cleaningLimit)
	defer cancel()
	tick := time.NewTicker(cleaningInterval)
	defer tick.Stop()
	for {
		found, err := alone.Controller().HasLeftovers(ctx, alone.WakeUp)
		if err == nil && !found {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("pool %s: Ringmain still deletes old copies of keys after an earlier change. Try again later", pool)
		}
	}
}

const (
	cleaningInterval = 20 * time.Millisecond // how often awaitCleaning asks whether old copies of keys are left
	cleaningLimit    = 30 * time.Second
)

// checkSharedList returns an error if the servers in the file are not those that all proxies of a fleet use.
func (all *Pools) checkSharedList(c *Change, pool string) error {
	before, next := all.cfg().Pools[pool], c.next.Pools[pool]
	r := all.servers().rerouting[pool]
	if before == nil || r == nil || config.SameNodes(before, next) {
		return nil
	}
	used := r.Rerouter.(*fleet.Fleet).List()
	if differ := fleet.Differences(rerouting.ListOf(next), used); differ != "" {
		return fmt.Errorf("pools.%s.nodes: several proxies share this list, and use other servers (%s): first change the list with ringmain servers %s", pool, differ, pool)
	}
	return nil
}

// checkNewServers returns an error if a server that joins a pool has data, unless it only has a new address. Ringmain does not
// know whether this data is current, and whether it may delete it.
func (all *Pools) checkNewServers(ctx context.Context, c *Change, pool string) error {
	cfg := c.next.Pools[pool]
	for _, n := range cfg.Nodes {
		if before := all.cfg().Pools[pool]; before != nil && before.HasServer(n) || c.moved[poolNode{pool, n.Name}] {
			continue
		}
		if all.asker(ctx, pool, cfg, c.certificates[pool])(n.Address).Replica {
			return fmt.Errorf("pool %s: node %s at %s is a replica: promote it first, with FAILOVER on its primary", pool, n.Name, n.Address)
		}
		client := health.NewClient(all.directTarget(pool, cfg, c.certificates[pool], n.Address))
		databases, err := databasesOf(ctx, client)
		_ = client.Close()
		if err != nil {
			return fmt.Errorf("pool %s: node %s cannot be used yet: %w. Correct this, or use ringmain reload --force", pool, n.Name, err)
		}
		if len(databases) > 0 {
			return fmt.Errorf("pool %s: node %s at %s already has data, and its values may be old. ringmain clean %[1]s shows some of its keys, and ringmain clean %[1]s --yes deletes all of them. "+
				"Only if all values are current, use ringmain reload --force instead, and then ringmain adopt %[1]s", pool, n.Name, n.Address)
		}
	}
	return nil
}

// checkNewRefuges is called for a pool that exists before and after the change c. If it begins to reroute or gets another refuge, the
// result is an error if the refuge has keys of clients or other programs, because Ringmain would delete these keys. If force is not set,
// the result is also an error if a server refuses reads or writes in the refuge.
func (all *Pools) checkNewRefuges(ctx context.Context, c *Change, pool string, force bool) error {
	before, next := all.cfg().Pools[pool], c.next.Pools[pool]
	if !next.Reroutes() || config.SameRefuge(before, next) || all.cfg().Topology.Shared() {
		return nil
	}
	for _, n := range next.Nodes {
		if !before.HasServer(n) || all.stateOf(pool, n.Name) != "up" {
			continue
		}
		client := health.NewClient(all.directTarget(pool, next, c.certificates[pool], n.Address))
		foreign, err := tryRefuge(ctx, client, next.RefugeDatabase, pool)
		_ = client.Close()
		if err != nil && !force {
			return fmt.Errorf("pool %s: node %s cannot be used yet: Ringmain cannot use database %d, the refuge_database: %w. Correct this, or use ringmain reload --force. The server then stays out of use", pool, n.Name, next.RefugeDatabase, err)
		}
		if foreign > 0 {
			return fmt.Errorf("pools.%s.refuge_database: node %s has %s in database %d: choose a database that no client and no other program uses", pool, n.Name, config.Count(int(foreign), "key"), next.RefugeDatabase)
		}
	}
	return nil
}

// tryRefuge returns the number of keys in a refuge, except for Ringmain's own keys. If the refuge is empty, it also executes the commands
// that a rerouter needs when it takes over a server. It returns an error if the server refuses one of them.
func tryRefuge(ctx context.Context, client *redis.Client, refuge int, pool string) (int64, error) {
	conn := client.Conn() // all commands need the same connection, because of SELECT
	defer func() { _ = conn.Close() }()
	if err := conn.Select(ctx, refuge).Err(); err != nil {
		return 0, err
	}
	foreign, marked, err := foreignKeys(ctx, conn, pool)
	if err != nil || foreign > 0 || marked {
		return foreign, err
	}
	if err := conn.Do(ctx, "CLIENT", "LIST").Err(); err != nil {
		return 0, err
	}
	return 0, conn.Eval(ctx, topology.FlushRefuge, []string{topology.MarkerKey}, "").Err()
}

// stateOf returns the state of a server, see status.label.
func (all *Pools) stateOf(pool, node string) string {
	for _, s := range all.health.list() {
		if s.pool == pool && s.name == node {
			return s.label()
		}
	}
	return ""
}

// checkLeavingServers returns an error if servers cannot leave the pool now. If such a server is in use, Ringmain must delete its
// marker, so the server must answer. Otherwise, a later Ringmain process could trust its old data. The same is possible if too many
// servers are out, because they can all have markers of the same view.
func (all *Pools) checkLeavingServers(ctx context.Context, c *Change, pool string) error {
	before, next := all.cfg().Pools[pool], c.next.Pools[pool]
	if before == nil {
		return nil
	}
	leaves := func(n config.Node) bool { return !next.HasServer(n) }
	if !before.Reroutes() || !slices.ContainsFunc(before.Nodes, leaves) {
		return nil
	}
	states, out := map[string]string{}, 0 // states has the names of the servers as keys
	for _, s := range all.health.list() {
		if s.pool != pool || s.name == "" {
			continue
		}
		if states[s.name] = s.label(); states[s.name] != "up" {
			out++
		}
	}
	if out > before.MaxDown() {
		return fmt.Errorf("pool %s: no server can leave the pool now, because %d of %d are out of use. Wait until there are at most %d, or use ringmain reload --force", pool, out, len(before.Nodes), before.MaxDown())
	}
	for _, n := range before.Nodes {
		if !leaves(n) || states[n.Name] != "up" {
			continue
		}
		client := health.NewClient(all.directTarget(pool, before, all.servers().certificates[pool], n.Address))
		err := client.Ping(ctx).Err()
		_ = client.Close()
		if err != nil {
			return fmt.Errorf("pool %s: node %s would leave the pool, but does not answer now: %w. Try again once Ringmain has marked it as down", pool, n.Name, err)
		}
	}
	return nil
}

// checkRefuges returns an error if the refuges of a pool may have old copies of keys. This is only possible while a server is out:
// after its return, refuges are flushed before they are used again.
func (all *Pools) checkRefuges(ctx context.Context, pool string) error {
	used, err := all.usedSnapshot(ctx)
	if err != nil {
		return err
	}
	scope, _ := used.ScopeOf(pool)
	out := ""
	used.EachOut(scope, func(server int32) { out = used.Servers[server].Name })
	if out == "" {
		return nil
	}
	return fmt.Errorf("pool %s would get keys of another pool. This is not possible while node %s is out of use: wait until it is back, or remove it from the file. If pool %[1]s has no old values of these keys, you can also use ringmain reload --force", pool, out)
}
