package pools

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/pools/copies"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology"
	"ringmain/internal/topology/layout"
	"ringmain/internal/wording"
)

// This file checks the servers that join or leave a managed pool.

// hasData is the error for a new server that has data.
type hasData struct {
	error
	// isPrecious is set if the data is in use or may be the only copy, so ringmain clean must not delete it.
	isPrecious bool
}

func (h hasData) Unwrap() error { return h.error }

// checkNewServers returns an error if a server that joins a pool has data, unless it only has a new address. Ringmain does not
// know whether this data is current, and whether it may delete it.
func (c *Change) checkNewServers(ctx context.Context, pool string) (first error) {
	cfg, p := c.Next.Pools[pool], c.from.pools[pool]
	for _, n := range cfg.Nodes {
		if p != nil && (p.file().HasServer(n) || c.isMovable(pool) && !cfg.Moves.Forgets() && p.hasAddress(n.Address)) || c.Moved[copies.Node{Pool: pool, Name: n.Name}] {
			continue
		}
		err := c.checkNewServer(ctx, pool, n)
		if found, ok := err.(hasData); ok && found.isPrecious {
			return err
		} else if first == nil {
			first = err
		}
	}
	return first
}

func (c *Change) checkNewServer(ctx context.Context, pool string, n config.Node) error {
	cfg, p, node := c.Next.Pools[pool], c.from.pools[pool], fmt.Sprintf("pool %s: node %s at %s", pool, n.Name, n.Address)
	var info, marker string
	var databases []int
	var cleaned bool // it has nothing but a note, a notice, or the marker that ringmain clean leaves on a former server of a cache
	err := c.Access[pool].Do(ctx, n.Address, func(client redisconn.Client) (err error) {
		if info, err = client.Info(ctx).Result(); err == nil {
			databases, err = direct.Databases(ctx, client)
		}
		if err != nil {
			return err
		}
		hasOne := len(databases) == 1
		if hasOne {
			if text := direct.Marker(ctx, client, databases[0]); state.IsNote(text) {
				marker = text
				cleaned, err = direct.HasOnlyOwnKeys(ctx, client, databases[0])
				return err
			}
		}
		if cfg.Refuge() != 0 || slices.Contains(databases, 0) { // the client cannot return to database 0
			marker = direct.Marker(ctx, client, cfg.Refuge())
		}
		switch {
		case !hasOne:
		case cfg.Reroutes() && state.IsMarker(marker, pool):
			cleaned, err = direct.HasOnlyOwnKeys(ctx, client, cfg.Refuge())
		case databases[0] == cfg.Refuge():
			cleaned = direct.HasOnlyANotice(ctx, client, cfg.Refuge())
		}
		return err
	})
	if servererr.IsLoginFailure(err) {
		return fmt.Errorf("%s refuses the login of the pool (%w): give all its servers the same password, then reload again", node, err)
	}
	if err != nil {
		return fmt.Errorf("pool %s: node %s cannot be used yet: %w. Correct this, then reload again", pool, n.Name, err)
	}
	process := topology.ReadProcess(info)
	twin := p.twinOf(n.Address, process.RunID, cfg)
	candidate := topology.Joiner{
		IsRingmain: serverinfo.Info(info).Text("ringmain_version") != "",
		IsMember:   twin != "",
		IsReplica:  process.Replica,
		HasData:    len(databases) > 0 && !cleaned,
		ForDurable: !cfg.Reroutes(),
	}
	candidate = candidate.WithMarker(marker, pool)
	switch admission := candidate.Admission(); {
	case admission == topology.Admitted:
		return nil
	case admission == topology.RefusedAsReplica && len(n.Replicas) > 0:
		return fmt.Errorf("%s is a replica: for a new node, write its primary as address, and the other servers as replicas", node)
	case admission == topology.RefusedAsReplica:
		return fmt.Errorf("%s is a replica: promote it first, with FAILOVER on its primary", node)
	case admission == topology.RefusedAsRingmain:
		return hasData{fmt.Errorf("%s is a Ringmain, not a Redis server: correct the address", node), true}
	case admission == topology.RefusedAsMember:
		return hasData{fmt.Errorf("%s is the same server as node %s: correct the address", node, twin), true}
	case admission == topology.RefusedWithKeptData:
		return hasData{fmt.Errorf("%s %s", node, advice.KeptData), true}
	case cfg.Reroutes():
		return hasData{state.Forcible(fmt.Errorf("%s already has data, and its values may be old. "+copies.UnlessCurrent+"delete its %s with "+
			"ringmain clean %s --yes, then reload again", node, countKeys(info), pool)), false}
	case p == nil || p.embedded != nil:
		return hasData{state.Forcible(fmt.Errorf("%s already has data: to let clients see it, run ringmain reload --force", node)), true}
	case admission == topology.RefusedWithOwnData && candidate.ReplicaOf != n.Name && p.isUp(candidate.ReplicaOf):
		return hasData{fmt.Errorf("%s has been a server of node %s, and still has a copy of its keys. Check that this node has all it "+
			"should, delete the copy with FLUSHALL there, then reload again", node, candidate.ReplicaOf), true}
	case admission == topology.RefusedWithOwnData:
		return hasData{state.Forcible(fmt.Errorf("%s has keys of this pool from an earlier time, or of another pool with its name. "+
			"If it is a copy of the same node, run ringmain reload --force. "+
			"If Ringmain was started without it by mistake, restart Ringmain with the file that it had before. "+
			"To copy its keys into the pool, run ringmain rehome %s --from %s", node, pool, n.Address)), true}
	}
	return hasData{fmt.Errorf("%s already has data, which a move would mix with the pool's: use an empty server", node), true}
}

// isUp reports whether the pool has a node with this name, and uses it.
func (p *pool) isUp(node string) bool { return node != "" && p.stateOf(node) == "up" }

// countKeys says how many keys a server has, by its reply to INFO.
func countKeys(info string) string {
	keys := 0
	for database := range serverinfo.Info(info).Databases() {
		keys += int(database.Keys)
	}
	return wording.Count(keys, "key")
}

// twinOf returns the name of the node that stays in next, and is the process runID at another address, or "". p may be nil.
func (p *pool) twinOf(address, runID string, next *config.Pool) string {
	if p == nil || runID == "" || p.hasAddress(address) {
		return ""
	}
	for _, m := range p.members() {
		if m.facts.Process() == runID && next.HasServer(config.Node{Name: m.Name, Address: m.Address}) {
			return m.Name
		}
	}
	return ""
}

// hasAddress reports whether a server of the pool is at this address.
func (p *pool) hasAddress(address string) bool {
	return slices.ContainsFunc(p.Layout().Slots, func(s layout.Server) bool { return s.Address == address })
}

// hasServer is hasAddress, and also counts the replicas that Ringmain has set up.
func (p *pool) hasServer(address string) bool {
	return p.hasAddress(address) || p.Config().MayReplicate() && p.served().Lists(address)
}

// checkGivenAway returns an error if another pool or a quorum would get a server that a move has yet to empty.
func (c *Change) checkGivenAway() error {
	for name, p := range c.from.pools {
		next := c.Next.Pools[name]
		if next == nil || next.Moves.Forgets() || !c.isMovable(name) && !c.from.Config.HandsOver(c.Next, name) {
			continue
		}
		refuse := func(address, user string) error {
			return fmt.Errorf("%s would get the server at %s, whose keys still have to leave for other servers of pool %s: remove it there first, in a reload of its own", user, address, name)
		}
		for _, other := range slices.Sorted(maps.Keys(c.Next.Pools)) {
			for _, n := range c.Next.Pools[other].Nodes {
				if i := slices.IndexFunc(n.Servers(), p.hasServer); i >= 0 && n.Address != "" && other != name {
					return refuse(n.Servers()[i], "pool "+other)
				}
			}
		}
		for quorum, q := range c.Next.Quorums {
			if i := slices.IndexFunc(q.Nodes, p.hasServer); i >= 0 {
				return refuse(q.Nodes[i], "quorum "+quorum)
			}
		}
	}
	return nil
}

// checkRecordIsFound returns an error if a new process would not find the keys of a durable pool.
func (c *Change) checkRecordIsFound() error {
	for name, p := range c.from.pools {
		if next := c.Next.Pools[name]; c.isMovable(name) && !next.Reroutes() && !c.Next.Topology.Shared() &&
			!slices.ContainsFunc(next.Nodes, func(n config.Node) bool { return p.hasAddress(n.Address) }) {
			return fmt.Errorf("pools.%s.nodes: a new process would not find the keys, because all servers are others: run ringmain reload first", name)
		}
	}
	return nil
}
