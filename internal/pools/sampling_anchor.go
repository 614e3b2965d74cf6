package pools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/internal/pools/sample"
	"ringmain/internal/redisconn"
)

const (
	// anchorPages is how many pages of SCAN a sample of an anchor takes.
	anchorPages = 4
	// anchorSampleAge is how long such a sample is used, so that dashboards add no load to a server in trouble.
	anchorSampleAge = 30 * time.Second
)

// anchorSamples has the latest sample of each pool's anchor. The zero value is ready.
type anchorSamples struct {
	mu     sync.Mutex // is held while a sample is taken, for at most sampleTimeout
	byPool map[string]anchorSample
}

type anchorSample struct {
	of   string // the server and the spread
	at   time.Time
	keys []sample.Key // weighted by their memory; empty after an error
}

// Anchored estimates which keys fill the node that has the keys that a pool does not spread. ok is false if the pool has no such node,
// or its server does not tell. It can take sampleTimeout. Any goroutine may call it.
func (all *Pools) Anchored(ctx context.Context, pool string) (_ api.Anchored, ok bool) {
	p := all.pool(pool)
	if p == nil {
		return api.Anchored{}, false
	}
	l := p.Layout()
	placed := l.Snapshot()
	spread, isSet := placed.SpreadOf(l.Scope, nil)
	if !isSet {
		return api.Anchored{}, false
	}
	var anchored []sample.Key
	var total, weight float64
	for _, k := range p.anchorSample(ctx, spread.Prefixes) {
		if total += k.Weight; placed.IsAnchored(l.Scope, k.Name) {
			anchored = append(anchored, sample.Key{Name: placed.HashedPart(l.Scope, k.Name), Weight: k.Weight})
			weight += k.Weight
		}
	}
	if total == 0 {
		return api.Anchored{}, false
	}
	all.takePairs()
	found, families := api.Anchored{Share: weight / total}, all.together.memory.Families(pool)
	for _, prefix := range sample.Largest(anchored) {
		isPattern := strings.ContainsAny(prefix.Text, "*?[") // which the setting refuses
		if _, isUsed := cost.UsedWithOthers(families, prefix.Text); !isUsed && !isPattern {
			found.Prefixes = append(found.Prefixes, api.AnchoredPrefix{Text: prefix.Text, Share: prefix.Share * found.Share})
		}
	}
	return found, true
}

// anchorSample returns a recent sample of the keys that clients can see on the anchor. Callers must not change it.
func (p *pool) anchorSample(ctx context.Context, spread []string) []sample.Key {
	present, samples := p.present(), &p.all.together.anchors
	anchor := present.Owner(nil)
	if anchor < 0 || anchor >= len(present.Servers) {
		return nil
	}
	address := present.Servers[anchor].Address
	samples.mu.Lock()
	defer samples.mu.Unlock()
	taken := anchorSample{of: fmt.Sprintf("%s %q", address, spread), at: p.all.world.Now()}
	if latest := samples.byPool[p.name]; latest.of == taken.of && taken.at.Sub(latest.at) < anchorSampleAge {
		return latest.keys
	}
	ctx, cancel := p.all.world.WithTimeout(context.WithoutCancel(ctx), sampleTimeout) // other callers wait for the result, too
	defer cancel()
	err := p.access.Load().Do(ctx, address, func(client redisconn.Client) (err error) {
		taken.keys, err = sampleOn(ctx, client, p.Config(), anchorPages, weighByMemory)
		return err
	})
	taken.keys = slices.DeleteFunc(taken.keys, func(k sample.Key) bool {
		return err != nil || strings.HasPrefix(string(k.Name), config.Reserved) || present.Owner(k.Name) != anchor
	})
	if samples.byPool == nil {
		samples.byPool = map[string]anchorSample{}
	}
	samples.byPool[p.name] = taken
	return taken.keys
}

// weighByMemory is a weigher that multiplies each weight by the key's MEMORY USAGE. A key that has just been deleted weighs nothing.
func weighByMemory(ctx context.Context, client redisconn.Client, database int, keys []sample.Key) error {
	for page := range slices.Chunk(keys, direct.Page) {
		sizes := make([]*redis.IntCmd, len(page))
		err := direct.InDatabase(ctx, client, database, func(p redis.Pipeliner) {
			for i, k := range page {
				sizes[i] = p.MemoryUsage(ctx, string(k.Name))
			}
		})
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		for i, size := range sizes {
			page[i].Weight *= float64(size.Val())
		}
	}
	return nil
}
