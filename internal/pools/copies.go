package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/admin"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/follow"
	"ringmain/proxy"
	"ringmain/router"
)

// When a new configuration moves keys to another server, their old copies stay on the previous server. A later
// configuration may move the keys back. Then clients would read these old values. So Ringmain refuses such a configuration
// until the copies are deleted.

// checkCopies returns an error if clients would see old copies of keys on the servers of a pool after the change c.
func (all *Pools) checkCopies(ctx context.Context, c *Change, pool string) error {
	found, err := all.findCopies(ctx, c, pool, false)
	if err != nil {
		return fmt.Errorf("pool %s: %w, so it is not known whether clients would see old values again: correct the cause, or use ringmain reload --force if there are no old values", pool, err)
	}
	var list []string
	old, unsure := 0, 0
	for _, c := range found {
		old, unsure = old+c.Keys, unsure+c.Unsure
		if n := c.Keys + c.Unsure; n > 0 {
			list = append(list, fmt.Sprintf("%d on %s", n, c.Node))
		}
	}
	if old+unsure == 0 {
		return nil
	}
	otherwise := "delete these copies with ringmain clean " + pool + " --yes"
	if unsure > 0 {
		otherwise = fmt.Sprintf("delete the old copies yourself. ringmain clean does not delete %d of them, because their present server does not answer, "+
			"their pool reroutes, or only clients of another listener or in another database use them now", unsure)
	}
	switch before := all.cfg().Pools[pool]; {
	case all.beginsToReroute(c.next, pool):
		return fmt.Errorf("pool %s would begin to reroute, but its servers have keys that its clients do not find there: %s. They are old copies, or belong to another program. "+
			"ringmain clean %s shows some of them. If nobody needs them, %s", pool, strings.Join(list, ", "), pool, otherwise)
	case before != nil && before.Embedded > 0 && c.next.Pools[pool].Embedded == 0:
		return fmt.Errorf("pool %s: its new servers already have keys: %s. To keep them, use ringmain reload --force. To delete them, use ringmain clean %s --yes", pool, strings.Join(list, ", "), pool)
	}
	if c.undoes {
		return fmt.Errorf("pool %s: clients would see copies of keys whose values may be old: %s. This proxy has used this configuration before, and its clients may have changed keys since then. "+
			"So with ringmain reload --force, they could read old values, even if other proxies use these values now. Instead, %s. This also deletes the values that other proxies use", pool, strings.Join(list, ", "), otherwise)
	}
	return fmt.Errorf("pool %s: clients would see copies of keys whose values may be old: %s. Use ringmain reload --force, not ringmain clean, "+
		"if another proxy already uses the new configuration, if the server already has the current data (for example, because it was a replica until now), "+
		"or if the present configuration was a mistake and no client has changed data with it. Otherwise, %s", pool, strings.Join(list, ", "), otherwise)
}

// The servers of a pool may have copies of keys that clients do not see now, but would see with the next configuration.
// Clean counts these copies on each server. If remove is set, Clean also deletes them. All errors are made by
// admin.NotFound or admin.Refused.
func (all *Pools) Clean(ctx context.Context, next *config.Config, pool string, remove bool) ([]admin.Copies, error) {
	p, known := next.Pools[pool]
	switch {
	case !known && all.cfg().Pools[pool] != nil:
		return nil, admin.Refused("pool %q is no longer in the configuration file, so clients will not see its keys after the reload. %s", pool, all.adviceWithout(next))
	case !known:
		return nil, admin.NotFound("there is no pool %q", pool)
	}
	if all.startsEmpty(p, pool) {
		return nil, admin.Refused("there is nothing to clean in pool %q, because its embedded servers are new", pool)
	}
	c, err := all.newChange(next)
	if err != nil {
		return nil, admin.Refused("%v", err)
	}
	all.findMoved(ctx, c)
	gaining := all.gainingPools(next)
	if err := all.cfg().CheckEndOfRerouting(next, gaining); err != nil {
		return nil, admin.Refused("%v", err)
	}
	f, placement := all.tryToFollow(ctx, c, gaining), follow.PlacementOf(next)
	switch {
	case f.covers(pool):
		return nil, admin.Refused("do not clean pool %q: another proxy already uses the new configuration, so its clients use these keys. Run ringmain reload instead", pool)
	case !remove || f.undoes():
	case f.othersUse(placement):
		return nil, admin.Refused("do not clean pool %q: another proxy already uses the new configuration, so its clients use these keys. Run ringmain reload --force instead", pool)
	case placement != follow.PlacementOf(all.cfg()): // otherwise, no keys move
		c.guarded = placement
	}
	found, err := all.findCopies(ctx, c, pool, remove)
	if err != nil {
		return nil, admin.Refused("%v", err)
	}
	if remove && f.undoes() {
		all.badges.cleaned(pool, placement)
	}
	return found, nil
}

// adviceWithout is called for a pool that is not in the configuration next. It says which other pools can have old copies.
func (all *Pools) adviceWithout(next *config.Config) string {
	gaining := all.gainingPools(next)
	if len(gaining) == 0 {
		return "There is nothing to clean: run ringmain reload"
	}
	return "But other pools take over keys, and may have old copies of them: run ringmain clean " + strings.Join(gaining, ", and ringmain clean ")
}

// findCopies looks for old copies of keys on all servers that a pool has after the change c. If remove is set, it deletes
// them.
func (all *Pools) findCopies(ctx context.Context, c *Change, pool string, remove bool) ([]admin.Copies, error) {
	next := c.next
	after, err := all.placementAfter(ctx, c, pool)
	if err != nil {
		return nil, err
	}
	before, err := all.usedSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	s := &copySearch{placementBefore: before, placementAfter: after, scopesBefore: scopesOf(before, all.cfg()), scopesAfter: scopesOf(after, next), kept: keptScopes(before, after, all.cfg(), next), all: all, beginsToReroute: all.beginsToReroute(next, pool), pool: pool, cfg: next.Pools[pool], change: c, remove: remove,
		onQuorumBefore: all.quorumKeys(all.cfg()), onQuorumAfter: all.quorumKeys(next)}
	s.findProcesses(ctx)
	s.findClusterNodes(ctx)
	nodes := slices.DeleteFunc(slices.Clone(after.Servers), func(server router.Server) bool {
		if server.Pool != pool || server.Name == "" {
			return true
		}
		if s.beginsToReroute && all.stateOf(pool, server.Name) == "down" {
			c.unsearched[pool] = append(c.unsearched[pool], server.Name) // so Ringmain deletes all its data
			return true
		}
		return false
	})
	return s.searchAll(ctx, nodes)
}

// searchAll searches servers of the pool, all at the same time. It deletes nothing unless all of them pass the guard.
func (s *copySearch) searchAll(ctx context.Context, nodes []router.Server) ([]admin.Copies, error) {
	s.kills = s.all.pendingKills(ctx)
	found := make([]admin.Copies, len(nodes))
	each := func(verb string, f func(i int, client *redis.Client) error) error {
		errs := make([]error, len(nodes))
		var work sync.WaitGroup
		for i, n := range nodes {
			if n.Address == "" {
				errs[i] = errors.New("its address is not known yet")
				continue
			}
			work.Go(func() { withClient(ctx, s.target(n.Address), func(client *redis.Client) { errs[i] = f(i, client) }) })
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
		if err := each(verb, func(_ int, client *redis.Client) error { return s.checkGuard(ctx, client) }); err != nil {
			return nil, err
		}
	}
	if err := each(verb, func(i int, client *redis.Client) error {
		found[i].Node = nodes[i].Name
		joins := s.leftovers == nil && s.all.joinsRerouting(s.change.next, s.pool, nodes[i]) && !s.change.moved[poolNode{s.pool, nodes[i].Name}]
		return s.search(ctx, client, place{address: nodes[i].Address, joins: joins}, &found[i])
	}); err != nil {
		return nil, err
	}
	return found, nil
}

// usedSnapshot returns the snapshot that the event loops use.
func (all *Pools) usedSnapshot(ctx context.Context) (*router.Snapshot, error) {
	used, loop := make(chan *router.Snapshot, 1), all.loops[0]
	ioloop.PostWithRetry(ctx, loop, func() { used <- loop.Core.Servers.Snapshot() })
	select {
	case s := <-used:
		return s, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// copySearch looks for old copies. Several goroutines may use it.
type copySearch struct {
	all *Pools
	// If leftovers is set, the search is for all leftovers under the configuration in force, and not only for those that a change
	// would make visible. The fields about the scopes, the quorums and the placement after the change are then not used.
	leftovers *homes
	// placementBefore says where keys are now, and placementAfter says where they are with the new configuration.
	// scopesBefore and scopesAfter are the scopes of the listeners before and after the change, see scopesOf.
	placementBefore, placementAfter *router.Snapshot
	scopesBefore, scopesAfter       []router.Scope
	kept                            []keptScope
	// onQuorumBefore and onQuorumAfter report whether a key is stored on a quorum. If so, clients do not see the copies in
	// pools.
	onQuorumBefore, onQuorumAfter func(key []byte) bool
	pool                          string
	beginsToReroute               bool // see Pools.beginsToReroute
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

// pendingKills returns the closed connections on which late writes may still arrive at servers. The list has the connections
// of all pools, because a server can be in several pools. It also has connections to former servers, because a former server
// of one pool may now be in another pool.
func (all *Pools) pendingKills(ctx context.Context) (list []backend.PendingKill) {
	var mu sync.Mutex
	all.onAllLoops(ctx, func(core *proxy.Core) {
		mu.Lock()
		defer mu.Unlock()
		for _, c := range core.Servers.PendingKills() {
			if !slices.Contains(list, c) {
				list = append(list, c)
			}
		}
	})
	mu.Lock() // if ctx has ended, some loops may still add connections
	defer mu.Unlock()
	return list
}

// endLateWrites makes a server close its connections in s.kills. Without this, the server could still execute a late write
// after the search, and would have an old value again. client is connected to the server, and process is the run id of the
// server. If the server refuses CLIENT KILL, endLateWrites returns no error, because Ringmain cannot prevent late writes
// on such a server anyway.
func (s *copySearch) endLateWrites(ctx context.Context, client *redis.Client, process string) error {
	for _, c := range s.kills {
		if c.RunID != process {
			continue
		}
		var refused redis.Error
		if err := client.Do(ctx, "CLIENT", "KILL", "ID", c.ID).Err(); err != nil && !errors.As(err, &refused) {
			return err
		}
	}
	return nil
}

const (
	copyPage     = 1000 // keys for each SCAN
	copyExamples = 3    // keys to show for each server
	copyExample  = 64   // bytes to show of a key
	// maxAsked is how many servers are asked for their run id at the same time.
	maxAsked = 32
)

// findProcesses asks all servers in use for their run ids. The run ids show whether two addresses lead to the same server.
func (s *copySearch) findProcesses(ctx context.Context) {
	s.addresses = s.all.health.serverAddresses()[:len(s.placementBefore.Servers)]
	s.processes, s.silent = make([]string, len(s.addresses)), make([]bool, len(s.addresses))
	var work sync.WaitGroup
	asking := make(chan struct{}, maxAsked)
	for i, address := range s.addresses {
		if address == "" || !s.placementBefore.Has(int32(i)) { // an empty server slot, or a replica
			continue
		}
		work.Go(func() {
			asking <- struct{}{}
			defer func() { <-asking }()
			pool := s.placementBefore.Servers[i].Pool
			client := health.NewClient(s.all.directTarget(pool, s.all.cfg().Pools[pool], s.all.servers().certificates[pool], address))
			defer func() { _ = client.Close() }()
			var err error
			if s.processes[i], err = processOf(ctx, client); err != nil {
				s.processes[i], s.silent[i] = s.all.servers().options[i].Facts.Process(), true
			}
		})
	}
	work.Wait()
}

// processOf returns the run id of the server to which the given client is connected.
func processOf(ctx context.Context, client *redis.Client) (string, error) {
	info, err := client.Info(ctx, "server").Result()
	_, rest, _ := strings.Cut(info, "run_id:")
	id, _, _ := strings.Cut(rest, "\r\n")
	return id, err
}

// target returns the settings for a connection to a server of the pool.
func (s *copySearch) target(address string) health.Target {
	certificates := s.all.servers().certificates[s.pool]
	if s.change.isNew(s.all.cfg(), s.pool) {
		certificates = s.change.certificates[s.pool]
	}
	return s.all.directTarget(s.pool, s.cfg, certificates, address)
}

// search looks for old copies on a server, and adds them to the result found. at needs neither an identity nor a database.
func (s *copySearch) search(ctx context.Context, client *redis.Client, at place, found *admin.Copies) (err error) {
	if at.identity, err = identityOf(ctx, client); err != nil {
		return err
	}
	if s.leftovers != nil && at.replica {
		return nil // its keys are those of its primary
	}
	if err := s.endLateWrites(ctx, client, at.process); err != nil {
		return err
	}
	databases := []int{s.cfg.Database}
	if s.cfg.Database == 0 { // clients can also select other databases
		if databases, err = databasesOf(ctx, client); err != nil {
			return err
		}
	}
	for _, database := range databases {
		at.database = database
		if s.cfg.Reroutes() && database == s.cfg.RefugeDatabase && !at.joins || s.isRefuge(at) { // see checkRefuges
			continue
		}
		if err := client.Do(ctx, "SELECT", database).Err(); err != nil {
			return err
		}
		if err := s.searchDatabase(ctx, client, at, found); err != nil {
			return err
		}
	}
	return nil
}

// databasesOf returns the numbers of a server's databases, but leaves out empty databases.
func databasesOf(ctx context.Context, client *redis.Client) (list []int, err error) {
	info, err := client.Info(ctx, "keyspace").Result()
	for line := range strings.Lines(info) {
		name, _, _ := strings.Cut(line, ":")
		if n, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil {
			list = append(list, n)
		}
	}
	return list, err
}

// place is a database of a server.
type place struct {
	identity
	address  string
	database int
	joins    bool // see joinsRerouting
}

// searchDatabase looks for old copies in a database, and adds them to the result found. If s.remove is set, it deletes
// them.
func (s *copySearch) searchDatabase(ctx context.Context, client *redis.Client, at place, found *admin.Copies) error {
	for cursor := uint64(0); ; {
		keys, next, err := client.Scan(ctx, cursor, "", copyPage).Result()
		if err != nil {
			return err
		}
		old, unsure := s.oldCopies(keys, at)
		found.Examples = addExamples(found.Examples, old)
		found.UnsureExamples = addExamples(found.UnsureExamples, unsure)
		found.Keys += len(old)
		found.Unsure += len(unsure)
		if s.remove && len(old) > 0 {
			if err := s.checkGuard(ctx, client); err != nil {
				return err
			}
			if err := s.unlink(ctx, client, old); err != nil {
				return err
			}
		}
		if cursor = next; cursor == 0 {
			return nil
		}
	}
}

// unlink deletes keys on the server to which the client is connected.
func (s *copySearch) unlink(ctx context.Context, client *redis.Client, keys []string) error {
	if !s.cfg.ByCluster() {
		return client.Unlink(ctx, keys...).Err()
	}
	_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error { // a command must not have keys of several hash slots
		for _, key := range keys {
			p.Unlink(ctx, key)
		}
		return nil
	})
	return err
}

// addExamples appends the beginnings of some of the keys to a list, until the list has copyExamples elements.
func addExamples(list, keys []string) []string {
	for _, key := range keys[:min(len(keys), copyExamples-len(list))] {
		list = append(list, strings.ToValidUTF8(key[:min(len(key), copyExample)], "?"))
	}
	return list
}
