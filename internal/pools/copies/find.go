package copies

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/config"
	"ringmain/internal/dbkey"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/follow"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
	"ringmain/router"
)

// maxSearched is the size of the largest database that FindKeys searches, in keys.
const maxSearched = 1_000_000

// FindKeys is the method of quorums.Pools with this name, for some pools.
func (g *Guard) FindKeys(ctx context.Context, pools []string, match string, wanted func(key []byte) bool, found func(key string, ms int64)) (complete, alone bool) {
	now := g.Proxy.Present()
	var incomplete, shared atomic.Bool
	placement := follow.PlacementOf(now.Config)
	direct.Each(g.World, now.Servers, func(i int) {
		server := now.Servers[i]
		p, access := now.Config.Pools[server.Pool], now.Access[server.Pool]
		if server.Name == "" || server.Replica || !slices.Contains(pools, server.Pool) {
			return
		}
		if p == nil || server.Address == "" || access.Do(ctx, server.Address, func(client redisconn.Client) error {
			if p.Embedded == 0 { // before the search, which then finds the last writes of proxies that are gone
				if others, err := g.otherProxiesOn(ctx, client, access, now.Config); err != nil || others.unknown || others.differFrom(placement) {
					shared.Store(true)
				}
			}
			return findKeys(ctx, client, p, now.Config.DatabaseSet(), maxSearched, match, wanted, found)
		}) != nil {
			incomplete.Store(true)
		}
	})
	return !incomplete.Load(), !shared.Load()
}

// findKeys does the work of FindKeys on one server of the pool p. listed are the databases that have locks. limit is the
// most keys that each may have.
func findKeys(ctx context.Context, client redisconn.Client, p *config.Pool, listed router.Databases, limit int, match string,
	wanted func([]byte) bool, found func(string, int64)) error {
	info := client.Info(ctx, "keyspace").Val() // without it, the number of pages is the limit
	for _, database := range databasesToSearch(p, listed, serverinfo.Info(info), limit) {
		seenAs := p.Refuges().SeenAs(database) - p.Database
		if serverinfo.Info(info).Keys(database) > int64(limit) {
			return errTooManyKeys
		}
		s := keySearch{client, match, wanted, func(key string, ms int64) { found(dbkey.Name(seenAs, key), ms) }}
		if err := s.scan(ctx, database, limit/direct.Page+1); err != nil {
			return err
		}
	}
	return nil
}

// FindInAllDatabases searches one server, whatever its size. The other parameters are those of FindKeys.
func FindInAllDatabases(ctx context.Context, client redisconn.Client, refuges router.Refuges, match string, wanted func([]byte) bool, found func(string, int64)) error {
	databases, err := direct.Databases(ctx, client)
	if err != nil {
		return err
	}
	for _, database := range databases {
		s := keySearch{client, match, wanted, func(key string, ms int64) { found(dbkey.Name(refuges.SeenAs(database), key), ms) }}
		if err := s.scan(ctx, database, math.MaxInt); err != nil {
			return err
		}
	}
	return nil
}

var errTooManyKeys = errors.New("too many keys")

// keySearch passes the wanted keys of a server to found, with their replies to PTTL.
type keySearch struct {
	client redisconn.Client
	match  string
	wanted func([]byte) bool
	found  func(string, int64)
}

// scan searches a database with at most maxPages calls of SCAN.
func (s keySearch) scan(ctx context.Context, database, maxPages int) error {
	for page, err := range direct.Scan(ctx, s.client, database, s.match) {
		if err != nil {
			return err
		}
		if keys := slices.DeleteFunc(page.Keys, func(key string) bool { return !s.wanted([]byte(key)) }); len(keys) > 0 {
			var replies []*redis.Cmd
			if err := direct.InDatabase(ctx, s.client, database, func(pipe redis.Pipeliner) {
				for _, key := range keys {
					replies = append(replies, pipe.Do(ctx, "PTTL", key))
				}
			}); err != nil {
				return err
			}
			for i, reply := range replies {
				ms, err := reply.Int64()
				if err != nil {
					return err
				}
				s.found(keys[i], ms)
			}
		}
		if page.Number == maxPages && !page.Last {
			return errTooManyKeys
		}
	}
	return nil
}

// databasesToSearch returns the databases of a server in which clients may hold ordinary keys as locks. keyspace is from its INFO, or "".
// In a managed pool, those that are not listed count if they can be searched, because they may be listed before their holders have ended.
func databasesToSearch(p *config.Pool, listed router.Databases, keyspace serverinfo.Info, limit int) []int {
	if p.Database != 0 {
		return []int{p.Database}
	}
	databases := append([]int{0}, p.Refuges().List()...)
	for n := 1; n <= router.MaxDatabase; n++ {
		keys := keyspace.Keys(n)
		isNeeded := (listed.Has(n) || p.Databases.Has(n)) && (keys > 0 || keyspace == "")
		if !p.Refuges().Has(n) && (isNeeded || p.IsManaged() && keys > 0 && keys < int64(limit)/2) {
			databases = append(databases, n)
		}
	}
	return databases
}
