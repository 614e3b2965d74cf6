package copies

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/internal/topology/layout"
	"ringmain/router"
)

// Find looks for old copies of keys on all servers that a pool has after the change. If remove is set, it deletes them.
func (c *Change) Find(ctx context.Context, pool string, remove bool) ([]api.Copies, error) {
	now, next := c.now.Config, c.Next
	after, err := c.placementAfter(ctx, pool)
	if err != nil {
		return nil, err
	}
	before, err := c.g.Proxy.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	s := &copySearch{g: c.g, now: c.g.Proxy.Present(), placementBefore: before, placementAfter: after, scopesBefore: Scopes(before, now), scopesAfter: Scopes(after, next),
		kept: keptScopes(before, after, now, next), beginsToReroute: c.BeginsToReroute(pool), pool: pool, cfg: next.Pools[pool], change: c, remove: remove,
		onQuorumBefore: c.g.QuorumKeys(now), onQuorumAfter: c.g.QuorumKeys(next)}
	s.findProcesses(ctx)
	s.findClusterNodes(ctx)
	nodes := slices.Clone(after.Servers)
	if s.beginsToReroute && now.Pools[pool].UsesListedServers() { // keys move from the servers that leave, which are swept, too
		nodes = append(nodes, slices.DeleteFunc(s.now.Primaries(pool), func(old router.Server) bool {
			return slices.ContainsFunc(nodes, func(n router.Server) bool { return n.Address == old.Address })
		})...)
	}
	nodes = slices.DeleteFunc(nodes, func(server router.Server) bool {
		if server.Pool != pool || server.Name == "" {
			return true
		}
		if s.beginsToReroute && slices.ContainsFunc(s.now.Servers, func(o Server) bool { return o.Pool == pool && o.Name == server.Name && o.Down }) {
			c.Unsearched[pool] = append(c.Unsearched[pool], server.Name) // so Ringmain deletes all its data
			return true
		}
		return false
	})
	return s.searchAll(ctx, nodes)
}

// placementAfter returns where the new configuration places keys. The result has the addresses of the servers of the given pool. In
// other pools that use discovery or embedded servers, the servers have no addresses.
func (c *Change) placementAfter(ctx context.Context, pool string) (*router.Snapshot, error) {
	pools, routes := layout.Placement(c.Next)
	if found := c.Locate(ctx, pool); len(found) > 0 {
		pools[slices.IndexFunc(pools, func(p router.Pool) bool { return p.Name == pool })].Servers = found
	}
	return router.New(1, pools, routes)
}

// searchAll searches servers of the pool, all at the same time. It deletes nothing unless all of them pass the guard.
func (s *copySearch) searchAll(ctx context.Context, nodes []router.Server) ([]api.Copies, error) {
	s.kills = s.g.pendingKills(ctx)
	found := make([]api.Copies, len(nodes))
	each := func(verb string, f func(i int, client redisconn.Conn) error) error {
		errs := make([]error, len(nodes))
		work := pace.Group{World: s.g.World}
		for i, n := range nodes {
			if n.Address == "" {
				errs[i] = errors.New("its address is not known yet")
				continue
			}
			work.Go(func() {
				errs[i] = s.change.Access[s.pool].Do(ctx, n.Address, func(client redisconn.Client) error {
					conn := client.Conn() // a client would silently reconnect, and then use another database
					defer func() { _ = conn.Close() }()
					if err := s.checkOwner(ctx, conn, n.Address); err != nil {
						return err
					}
					return f(i, conn)
				})
			})
		}
		work.Wait()
		for i, err := range errs {
			if err != nil {
				return fmt.Errorf("cannot %s the keys on %s: %w", verb, nodes[i].Name, err)
			}
		}
		return nil
	}
	verb := "read"
	if s.remove {
		verb = "delete"
		if err := each(verb, func(_ int, client redisconn.Conn) error { return s.checkGuard(ctx, client) }); err != nil {
			return nil, err
		}
	}
	if err := each(verb, func(i int, client redisconn.Conn) error {
		found[i].Node = nodes[i].Name
		joins := s.leftovers == nil && s.change.joinsRerouting(nodes[i])
		return s.search(ctx, client, place{address: nodes[i].Address, joins: joins}, &found[i])
	}); err != nil {
		return nil, err
	}
	return found, nil
}

// copySearch looks for old copies. Several goroutines may use it.
type copySearch struct {
	g   *Guard
	now *Present
	// If leftovers is set, the search is for all leftovers under the configuration in force, and not only for those that a change
	// would make visible. The fields about the scopes, the quorums and the placement after the change are then not used.
	leftovers *homes
	// placementBefore says where keys are now, and placementAfter says where they are with the new configuration.
	// scopesBefore and scopesAfter are the scopes of the listeners before and after the change, see Scopes.
	placementBefore, placementAfter *router.Snapshot
	scopesBefore, scopesAfter       []router.Scope
	kept                            []keptScope
	// onQuorumBefore and onQuorumAfter report whether a key is stored on a quorum. If so, clients do not see the copies in
	// pools.
	onQuorumBefore, onQuorumAfter func(key []byte) bool
	pool                          string
	beginsToReroute               bool // see Change.BeginsToReroute
	cfg                           *config.Pool
	change                        *Change
	remove                        bool // delete the copies
	// addresses and processes are the addresses and run ids of the servers that are in use now. silent has the servers that do
	// not answer. Their run ids are the last known ones, or "".
	addresses, processes []string
	silent               []bool
	// clusterNodes has the addresses of all nodes of each Redis Cluster in use, by the name of the pool. It has no element for a
	// cluster that does not answer.
	clusterNodes map[string]map[string]bool
	// kills are closed connections. Writes from these connections may still arrive at the servers.
	kills []backend.PendingKill
}

const (
	copyExamples = 3  // keys to show for each server
	copyExample  = 64 // bytes to show of a key
)

// findProcesses asks all servers in use for their run ids. The run ids show whether two addresses lead to the same server.
func (s *copySearch) findProcesses(ctx context.Context) {
	s.addresses = s.now.addresses(s.placementBefore)
	s.processes, s.silent = make([]string, len(s.addresses)), make([]bool, len(s.addresses))
	direct.Each(s.g.World, s.addresses, func(i int) {
		if s.addresses[i] == "" || !s.placementBefore.Has(int32(i)) { // an empty server slot, or a replica
			return
		}
		if s.now.Access[s.now.Servers[i].Pool].Do(ctx, s.addresses[i], func(client redisconn.Client) (err error) {
			s.processes[i], err = processOf(ctx, client)
			return err
		}) != nil {
			s.processes[i], s.silent[i] = s.now.Servers[i].Process, true
		}
	})
}

// processOf returns the run id of the server to which the given client is connected.
func processOf(ctx context.Context, client redisconn.Commands) (string, error) {
	info, err := client.Info(ctx, "server").Result()
	return serverinfo.Info(info).RunID(), err
}

// search looks for old copies on a server, and adds them to the result found. at needs neither an identity nor a database.
func (s *copySearch) search(ctx context.Context, client redisconn.Conn, at place, found *api.Copies) (err error) {
	if at.identity, err = identityOf(ctx, client); err != nil {
		return err
	}
	if s.leftovers != nil && at.replica {
		return nil // its keys are those of its primary
	}
	if err := s.g.endLateWrites(ctx, client, at.process, s.kills); err != nil {
		return err
	}
	if s.remove {
		if at.conn, err = client.ClientID(ctx).Result(); err != nil && !isReply(err) {
			return err
		}
	}
	databases := []int{s.cfg.Database}
	if s.cfg.Database == 0 { // clients can also select other databases
		if databases, err = direct.Databases(ctx, client); err != nil {
			return err
		}
	}
	for _, database := range databases {
		at.database = database
		if s.cfg.Refuges().Has(database) && !at.joins || s.isRefuge(at) { // see checkRefuges
			continue
		}
		if err := client.Select(ctx, database).Err(); err != nil {
			return err
		}
		if err := s.searchDatabase(ctx, client, at, found); err != nil {
			return err
		}
	}
	return nil
}

// place is a database of a server.
type place struct {
	identity
	address  string
	database int
	joins    bool  // see joinsRerouting
	conn     int64 // the CLIENT ID of the connection that deletes, or 0
}

// searchDatabase looks for old copies in a database, and adds them to the result found. If s.remove is set, it deletes
// them.
func (s *copySearch) searchDatabase(ctx context.Context, client redisconn.Conn, at place, found *api.Copies) error {
	for page, err := range redisconn.Scan(ctx, client, "", direct.Page) {
		if err != nil {
			return err
		}
		old, unsure := s.oldCopies(page.Keys, at)
		found.Examples = addExamples(found.Examples, old)
		found.UnsureExamples = addExamples(found.UnsureExamples, unsure)
		found.Keys += len(old)
		found.Unsure += len(unsure)
		if s.remove && len(old) > 0 {
			if err := s.checkGuard(ctx, client); err != nil {
				return err
			}
			if err := s.unlink(ctx, client, old); err != nil {
				if at.conn != 0 {
					s.g.abandoned.add(deleter{backend.PendingKill{ID: at.conn, RunID: at.process}, s.change.Access[s.pool], at.address})
				}
				return err
			}
		}
	}
	return nil
}

// addExamples appends the beginnings of some of the keys to a list, until the list has copyExamples elements.
func addExamples(list, keys []string) []string {
	for _, key := range keys[:min(len(keys), copyExamples-len(list))] {
		list = append(list, strings.ToValidUTF8(key[:min(len(key), copyExample)], "?"))
	}
	return list
}
