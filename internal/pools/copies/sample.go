package copies

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/topology/layout"
	"ringmain/router"
)

const (
	// sampleDelay lets a start or a change settle before the servers are sampled.
	sampleDelay = 500 * time.Millisecond
	// maxSampleDelay limits the growing pause between samples while a server does not answer.
	maxSampleDelay = time.Minute
)

// LeftoversAdvice says what to do about leftovers in a pool.
func LeftoversAdvice(pool string) string {
	return "If they are the only copies, the configuration that wrote them finds them again. Otherwise, they take memory, and " +
		"clients read their old values if a restart moves the keys back: run ringmain clean " + pool + " --leftovers to count them, " +
		"and add --yes to delete them"
}

// SampleLeftovers looks at about a thousand keys on each listed server of a valid configuration, and changes nothing. The result
// describes the leftovers, by pool. It ignores servers that do not answer before ctx ends. onQuorum reports whether a quorum stores a key.
func SampleLeftovers(ctx context.Context, cfg *config.Config, onQuorum func(key []byte) bool) map[string]string {
	pools, routes := layout.Placement(cfg)
	placed, err := router.New(1, pools, routes)
	if err != nil {
		return nil
	}
	access := map[string]*direct.Access{}
	for name, p := range cfg.Pools {
		if !p.ByDNS() && !p.BySentinel() && !p.ByCluster() {
			if a, err := direct.Of(cfg, name); err == nil { // direct.CheckServer reports the error
				access[name] = a
			}
		}
	}
	h := &homes{world: pace.Real{}, cfg: cfg, placed: placed, onQuorum: onQuorum, access: access, addresses: make([]string, len(placed.Servers))}
	for i, s := range placed.Servers {
		if access[s.Pool] != nil {
			h.addresses[i] = s.Address
		}
	}
	h.identify(ctx)
	found, _ := h.sample(ctx)
	return found
}

// isSampled reports whether Ringmain looks for leftovers in a pool without being asked. Other pools have none, or delete them.
func isSampled(cfg *config.Config, pool string) bool {
	p := cfg.Pools[pool]
	return p.Embedded == 0 && !p.IsManaged() && !p.ByCluster() && (len(p.Nodes) > 1 || p.ByDNS() || len(cfg.Pools) > 1)
}

// sample describes the leftovers in one page of each server's keys, by pool. It only reads the database of the pool, because
// others often belong to other programs. complete is false if a server has not answered.
func (h *homes) sample(ctx context.Context) (found map[string]string, complete bool) {
	texts, failed := make([]string, len(h.addresses)), make([]bool, len(h.addresses))
	h.ask(ctx, func(pool string) bool { return isSampled(h.cfg, pool) }, func(i int, client redisconn.Client) {
		server, id := h.placed.Servers[i], h.ids[i]
		if id.replica {
			return
		}
		at := place{address: h.addresses[i], identity: id, database: h.cfg.Pools[server.Pool].Database}
		keys, _, err := direct.ScanPage(ctx, client, at.database, 0, "")
		failed[i] = err != nil && !direct.IsUnsupported(err)
		if leftovers, _ := h.leftoversAmong(keys, server.Pool, at); len(leftovers) > 0 {
			texts[i] = fmt.Sprintf("%d of %d sampled keys on %s", len(leftovers), len(keys), server.Name)
		}
	})
	found = map[string]string{}
	for i, text := range texts {
		if pool := h.placed.Servers[i].Pool; text != "" {
			found[pool] = strings.TrimPrefix(found[pool]+", "+text, ", ")
		}
	}
	return found, !slices.Contains(failed, true)
}

// KeysMoved makes WarnOfLeftovers take another sample. Any goroutine may call it.
func (g *Guard) KeysMoved() {
	select {
	case g.moved <- struct{}{}:
	default:
	}
}

// WarnOfLeftovers samples the servers after the start and after each call of KeysMoved, until ctx ends.
func (g *Guard) WarnOfLeftovers(ctx context.Context) error {
	warned, delay := map[string]bool{}, sampleDelay // by pool, since keys have last moved
	for due := g.World.Clock() + delay; ; {
		moved := g.World.Wait(ctx, due, g.moved)
		switch {
		case ctx.Err() != nil:
			return nil
		case moved:
			clear(warned)
			delay = sampleDelay
			due = g.World.Clock() + delay
		case g.logLeftovers(ctx, warned):
			due = pace.Never
		default:
			delay = min(2*delay, maxSampleDelay)
			due = g.World.Clock() + delay
		}
	}
}

// logLeftovers takes a sample, and logs the pools with leftovers that are not in warned yet. It returns false if a server has not answered.
func (g *Guard) logLeftovers(ctx context.Context, warned map[string]bool) (complete bool) {
	cfg := g.Proxy.Present().Config
	if !slices.ContainsFunc(slices.Collect(maps.Keys(cfg.Pools)), func(pool string) bool { return isSampled(cfg, pool) }) {
		return true
	}
	h, err := g.homesInUse(ctx)
	if err != nil {
		return false
	}
	found, complete := h.sample(ctx)
	if used, _ := g.Proxy.Snapshot(ctx); used != h.placed || g.Proxy.Present().File != h.file {
		return false // the sample may have keys that clients have written since the change
	}
	for _, pool := range slices.Sorted(maps.Keys(found)) {
		if !warned[pool] {
			warned[pool] = true
			g.Log.Warn("servers hold leftovers: keys that this configuration looks for elsewhere. "+LeftoversAdvice(pool), "pool", pool, "found", found[pool])
		}
	}
	return complete
}
