package pools

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/health"
	"ringmain/internal/config"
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
	return "They take memory, and clients read their old values if a restart moves the keys back: run ringmain clean " + pool + " --leftovers"
}

// SampleLeftovers looks at about a thousand keys on each listed server of a valid configuration, and changes nothing. The result
// describes the leftovers, by pool. It ignores servers that do not answer before ctx ends. onQuorum reports whether a quorum stores a key.
func SampleLeftovers(ctx context.Context, cfg *config.Config, onQuorum func(key []byte) bool) map[string]string {
	pools, routes := Placement(cfg)
	placed, err := router.New(1, pools, routes)
	if err != nil {
		return nil
	}
	targetAt := map[string]func(string) health.Target{}
	for name, p := range cfg.Pools {
		if !p.ByDNS() && !p.BySentinel() && !p.ByCluster() {
			targetAt[name], _ = targets(cfg, name) // CheckServer reports the error
		}
	}
	h := &homes{cfg: cfg, placed: placed, onQuorum: onQuorum, addresses: make([]string, len(placed.Servers))}
	h.target = func(pool, address string) health.Target { return targetAt[pool](address) }
	for i, s := range placed.Servers {
		if targetAt[s.Pool] != nil {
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
	return p.Embedded == 0 && !p.Reroutes() && !p.ByCluster() && (len(p.Nodes) > 1 || p.ByDNS() || len(cfg.Pools) > 1)
}

// sample describes the leftovers in one page of each server's keys, by pool. It only reads the database of the pool, because
// others often belong to other programs. complete is false if a server has not answered.
func (h *homes) sample(ctx context.Context) (found map[string]string, complete bool) {
	texts, failed := make([]string, len(h.addresses)), make([]bool, len(h.addresses))
	h.ask(ctx, func(pool string) bool { return isSampled(h.cfg, pool) }, func(i int, client *redis.Client) {
		server, id := h.placed.Servers[i], h.ids[i]
		if id.replica {
			return
		}
		at := place{address: h.addresses[i], identity: id, database: h.cfg.Pools[server.Pool].Database}
		keys, _, err := scanPage(ctx, client, at.database, 0, "")
		failed[i] = err != nil && !redis.HasErrorPrefix(err, "NOPERM") && !redis.HasErrorPrefix(err, "unknown command")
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

// scanPage executes one SCAN in a database. match can be "".
func scanPage(ctx context.Context, client *redis.Client, database int, cursor uint64, match string) (keys []string, next uint64, err error) {
	var page *redis.ScanCmd
	if err := inDatabase(ctx, client, database, func(p redis.Pipeliner) { page = p.Scan(ctx, cursor, match, copyPage) }); err != nil {
		return nil, 0, err
	}
	return page.Result()
}

// inDatabase executes a pipeline in a database, and returns the first error. A client must use database 0 before all others.
func inDatabase(ctx context.Context, client *redis.Client, database int, add func(redis.Pipeliner)) error {
	_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
		if database != 0 {
			p.Do(ctx, "SELECT", database)
		}
		add(p)
		return nil
	})
	return err
}

// keysMoved makes warnOfLeftovers take another sample. Any goroutine may call it.
func (all *Pools) keysMoved() {
	select {
	case all.moved <- struct{}{}:
	default:
	}
}

// warnOfLeftovers samples the servers after the start and after each call of keysMoved, until ctx ends.
func (all *Pools) warnOfLeftovers(ctx context.Context) error {
	warned, delay := map[string]bool{}, sampleDelay // by pool, since keys have last moved
	for due := time.After(delay); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-all.moved:
			clear(warned)
			delay = sampleDelay
			due = time.After(delay)
		case <-due:
			if !all.logLeftovers(ctx, warned) {
				delay = min(2*delay, maxSampleDelay)
				due = time.After(delay)
			}
		}
	}
}

// logLeftovers takes a sample, and logs the pools with leftovers that are not in warned yet. It returns false if a server has not answered.
func (all *Pools) logLeftovers(ctx context.Context, warned map[string]bool) (complete bool) {
	cfg := all.cfg()
	if !slices.ContainsFunc(slices.Collect(maps.Keys(cfg.Pools)), func(pool string) bool { return isSampled(cfg, pool) }) {
		return true
	}
	h, err := all.homesInUse(ctx)
	if err != nil {
		return false
	}
	found, complete := h.sample(ctx)
	if used, _ := all.usedSnapshot(ctx); used != h.placed || all.cfg() != h.cfg {
		return false // the sample may have keys that clients have written since the change
	}
	for _, pool := range slices.Sorted(maps.Keys(found)) {
		if !warned[pool] {
			warned[pool] = true
			all.log.Warn("servers hold leftovers: keys that this configuration looks for elsewhere. "+LeftoversAdvice(pool), "pool", pool, "found", found[pool])
		}
	}
	return complete
}
