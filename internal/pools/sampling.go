package pools

import (
	"context"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/sample"
	"ringmain/internal/redisconn"
	"ringmain/internal/serverinfo"
)

const (
	// samplePages is how many pages of SCAN a sample of a pool takes. Each database of each server gives at least one.
	samplePages = 20
	// sampleTimeout is the time after which a sample goes without the servers that have not answered.
	sampleTimeout = 2 * time.Second
)

// Contents is what a pool in use has.
type Contents struct {
	// Keys is a sample of real keys.
	Keys []sample.Key
	// Families are those that this proxy's clients have recently used together.
	Families []cost.FamilyUse
}

// Contents samples each pool that the configuration next keeps, except for a Redis Cluster. Any goroutine may call it.
func (all *Pools) Contents(ctx context.Context, next *config.Config) map[string]Contents {
	all.takePairs()
	found := map[string]Contents{}
	for name, p := range inOrder(all.current.Load().pools) {
		if next.Pools[name] != nil && !p.Config().ByCluster() {
			found[name] = Contents{Keys: p.realKeys(ctx), Families: all.together.memory.Families(name)}
		}
	}
	return found
}

// sampleFor returns the keys for estimates about the pool in use, and about a version of it that spreads next, which can be nil. It only
// asks the servers if made-up keys will not do.
func (p *pool) sampleFor(ctx context.Context, next []string) sample.Sample {
	used := p.served().Spread
	if used == nil && next == nil {
		return sample.Sample{}
	}
	return sample.Sample{Real: p.realKeys(ctx), Prefixes: slices.Concat(used, next)}
}

// realKeys returns a sample of the keys that clients can see on the servers that answer.
func (p *pool) realKeys(ctx context.Context) []sample.Key {
	ctx, cancel := p.all.world.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	present := p.present()
	isAsked := func(s cost.Server) bool { return s.Name != "" && !s.Down && s.Address != "" }
	asked := len(slices.DeleteFunc(slices.Clone(present.Servers), func(s cost.Server) bool { return !isAsked(s) }))
	found := make([][]sample.Key, len(present.Servers))
	direct.Each(p.all.world, present.Servers, func(i int) {
		if !isAsked(present.Servers[i]) {
			return
		}
		_ = p.access.Load().Do(ctx, present.Servers[i].Address, func(client redisconn.Client) (err error) { // a smaller sample will do
			found[i], err = sampleOn(ctx, client, p.Config(), samplePages/asked, nil)
			return err
		})
		found[i] = slices.DeleteFunc(found[i], func(k sample.Key) bool {
			return strings.HasPrefix(string(k.Name), config.Reserved) || present.Owner(k.Name) != i
		})
	})
	return slices.Concat(found...)
}

// weigher changes the weights of some keys of a database.
type weigher func(ctx context.Context, client redisconn.Client, database int, keys []sample.Key) error

// sampleOn reads about so many pages of keys from the pool's databases on a server. The order of SCAN does not depend on prefixes.
// weigh may be nil.
func sampleOn(ctx context.Context, client redisconn.Client, cfg *config.Pool, pages int, weigh weigher) (keys []sample.Key, _ error) {
	text, err := client.Info(ctx, "keyspace").Result()
	if err != nil {
		return nil, err
	}
	info := serverinfo.Info(text)
	for database := range info.Databases() {
		if !holdsKeys(cfg, database.Number) {
			continue
		}
		var names []string
		share := int64(pages) * database.Keys / max(1, info.AllKeys())
		for page, err := range direct.Scan(ctx, client, database.Number, "") {
			if err != nil {
				return keys, err
			}
			if names = append(names, page.Keys...); int64(page.Number) >= share {
				break
			}
		}
		for _, name := range names {
			keys = append(keys, sample.Key{Name: []byte(name), Weight: float64(database.Keys) / float64(len(names))})
		}
		if weigh != nil {
			if err := weigh(ctx, client, database.Number, keys[len(keys)-len(names):]); err != nil {
				return nil, err
			}
		}
	}
	return keys, nil
}

// holdsKeys reports whether a database of a pool's servers can be the home of its keys.
func holdsKeys(cfg *config.Pool, database int) bool {
	return (cfg.Database == 0 || database == cfg.Database) && !cfg.Refuges().Has(database)
}
