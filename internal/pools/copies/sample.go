package copies

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/peers"
	"ringmain/internal/pools/direct"
	"ringmain/internal/redisconn"
	"ringmain/internal/topology/layout"
	"ringmain/router"
)

const (
	// sampleDelay lets a start or a change settle before the servers are sampled.
	sampleDelay = 500 * time.Millisecond
	// maxSampleDelay limits the growing pause between samples that must be repeated.
	maxSampleDelay = time.Minute
	// maxSampledDatabases limits the time for a server with many databases.
	maxSampledDatabases = 16
)

// Sample describes the leftovers in a sample of a pool's keys.
type Sample struct {
	// Where is a text such as "3 of 50 sampled keys on a, 1 of 48 sampled keys on b".
	Where string
	// StopsStart is set if CheckStart refuses them, unless a proxy with the same placement runs.
	StopsStart bool
}

// Advice says what to do about the leftovers.
func (s Sample) Advice(pool string) string {
	harm := "they take memory, and clients read their old values if a restart moves the keys back"
	if s.StopsStart {
		harm = "they will stop the next cold start"
	}
	return "If they are the only copies, the configuration that wrote them finds them again. Otherwise, " + harm +
		": run ringmain clean " + pool + " --leftovers to count them, and add --yes to delete them"
}

// listedAccess returns the way to the servers of the pools without discovery, for a process that may not serve.
func listedAccess(w direct.World, cfg *config.Config) map[string]*direct.Access {
	access := map[string]*direct.Access{}
	for name, p := range cfg.Pools {
		if !p.ByDNS() && !p.BySentinel() && !p.ByCluster() {
			if a, err := direct.Read(w, name, p, slog.New(slog.DiscardHandler)); err == nil { // a start or direct.CheckServer reports the error
				a.ClientName = peers.ReaderName
				access[name] = a
			}
		}
	}
	return access
}

// SampleLeftovers looks at about a thousand keys on each listed server of a valid configuration, and changes nothing. The result
// has the pools with leftovers. It ignores servers that do not answer in time. onQuorum reports whether a quorum stores a key.
func SampleLeftovers(ctx context.Context, w direct.World, cfg *config.Config, onQuorum func(key []byte) bool) map[string]Sample {
	pools, routes := layout.Placement(cfg)
	placed, err := router.New(1, pools, routes)
	if err != nil {
		return nil
	}
	access := listedAccess(w, cfg)
	h := &homes{world: w, cfg: cfg, placed: placed, onQuorum: onQuorum, access: access, addresses: make([]string, len(placed.Servers))}
	for i, s := range placed.Servers {
		if access[s.Pool] != nil {
			h.addresses[i] = s.Address
		}
	}
	identifying, cancel := w.WithTimeout(ctx, direct.FirstAnswer)
	defer cancel()
	h.identify(identifying)
	for i, id := range h.ids {
		if id.isSilent { // it is none of those that have answered, so a new server that is not up yet hides keys like any other
			h.ids[i].process, h.addresses[i] = "silent "+h.addresses[i], ""
		}
	}
	sampling, cancel := w.WithTimeout(ctx, direct.FirstAnswer)
	defer cancel()
	found, _ := h.sample(sampling)
	return found
}

// isSampled reports whether Ringmain looks for leftovers in a pool without being asked. Other pools have none, or delete them.
func isSampled(cfg *config.Config, pool string) bool {
	p := cfg.Pools[pool]
	return p.Embedded == 0 && !p.IsManaged() && !p.ByCluster() && (len(p.Nodes) > 1 || p.ByDNS() || len(cfg.Pools) > 1)
}

// anyPool reports whether a condition holds for a pool of cfg.
func anyPool(cfg *config.Config, holds func(cfg *config.Config, pool string) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(cfg.Pools)), func(pool string) bool { return holds(cfg, pool) })
}

// tally counts the sampled keys in a database, and the leftovers among them.
type tally struct{ keys, leftovers int }

func (t tally) plus(other tally) tally {
	return tally{t.keys + other.keys, t.leftovers + other.leftovers}
}

// sample describes the leftovers in one page of each database of each server, by pool. complete is false if a server has not answered.
func (h *homes) sample(ctx context.Context) (found map[string]Sample, complete bool) {
	tallies, failed := make([]map[int]tally, len(h.addresses)), make([]bool, len(h.addresses))
	h.ask(ctx, func(pool string) bool { return isSampled(h.cfg, pool) }, func(i int, client redisconn.Client) {
		var err error
		tallies[i], err = h.sampleServer(ctx, i, client)
		failed[i] = err != nil && !direct.IsUnsupported(err)
	})
	found = map[string]Sample{}
	for pool, p := range h.cfg.Pools {
		var names []string
		var byServer []map[int]tally
		for _, i := range h.serversOf(pool) {
			names, byServer = append(names, h.placed.Servers[i].Name), append(byServer, tallies[i])
		}
		isOwn := func(database int) bool {
			return database == p.Database || h.cfg.DatabaseSet().Has(database) || isSharded(byServer, database)
		}
		if s := summarise(names, byServer, isOwn); s.Where != "" {
			s.StopsStart = s.StopsStart && canStopStart(h.cfg, pool)
			found[pool] = s
		}
	}
	return found, !slices.Contains(failed, true)
}

// sampleServer returns the tallies of server i, by the databases that its pool's clients can select.
func (h *homes) sampleServer(ctx context.Context, i int, client redisconn.Client) (map[int]tally, error) {
	pool, id := h.placed.Servers[i].Pool, h.ids[i]
	if id.replica {
		return nil, nil
	}
	databases := []int{h.cfg.Pools[pool].Database}
	if databases[0] == 0 {
		others, _ := direct.Databases(ctx, client) // none if the server does not tell
		databases = slices.Compact(append(databases, others...))
	}
	tallies := map[int]tally{}
	for _, database := range databases[:min(len(databases), maxSampledDatabases)] {
		keys, _, err := direct.ScanPage(ctx, client, database, 0, "")
		if err != nil {
			return tallies, err
		}
		leftovers, _ := h.leftoversAmong(keys, pool, place{address: h.addresses[i], identity: id, database: database})
		tallies[database] = tally{len(keys), len(leftovers)}
	}
	return tallies, nil
}

// isSharded reports whether clients of the pool seem to use a database that the configuration does not name, as Laravel does: several
// servers have keys there, and clearly most are in the right place. Those of another program would only be there by chance.
func isSharded(byServer []map[int]tally, database int) bool {
	var sum tally
	servers := 0
	for _, tallies := range byServer {
		if t := tallies[database]; t.keys > 0 {
			sum, servers = sum.plus(t), servers+1
		}
	}
	return servers > 1 && 5*sum.leftovers < 2*sum.keys
}

// summarise adds up the tallies of a pool's servers in the databases that count.
func summarise(names []string, byServer []map[int]tally, counts func(database int) bool) Sample {
	var total tally
	var where []string
	for i, tallies := range byServer {
		var sum tally
		for database, t := range tallies {
			if counts(database) {
				sum = sum.plus(t)
			}
		}
		if total = total.plus(sum); sum.leftovers > 0 {
			where = append(where, fmt.Sprintf("%d of %d sampled keys on %s", sum.leftovers, sum.keys, names[i]))
		}
	}
	return Sample{strings.Join(where, ", "), total.keys >= minSample && 100*total.leftovers >= maxPercent*total.keys}
}

// Resample makes WarnOfLeftovers take another sample, because keys have moved or were deleted. Any goroutine may call it.
func (g *Guard) Resample() {
	g.isSampleDue.Store(true)
	select {
	case g.moved <- struct{}{}:
	default:
	}
}

// IsSampleDue reports whether the result of Obstacle may be about to change, after Resample. Any goroutine may call it.
func (g *Guard) IsSampleDue() bool {
	return g.isSampleDue.Load() && anyPool(g.Proxy.Present().Config, canStopStart)
}

// Obstacle returns Sample.Where if the leftovers in a pool will stop the next cold start, and otherwise "". Any goroutine may call it.
func (g *Guard) Obstacle(pool string) string {
	if found := g.samples.Load(); found != nil && (*found)[pool].StopsStart {
		return (*found)[pool].Where
	}
	return ""
}

// WarnOfLeftovers samples the servers after the start and after each call of Resample, until ctx ends. It repeats that while
// leftovers would stop a start, because they can expire, or be deleted through another proxy.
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
		if !moved && len(g.moved) == 0 {
			g.isSampleDue.Store(false)
		}
	}
}

// logLeftovers takes a sample, and logs the pools with leftovers that are not in warned yet. It returns false if it must be repeated.
func (g *Guard) logLeftovers(ctx context.Context, warned map[string]bool) (isFinal bool) {
	cfg := g.Proxy.Present().Config
	if !anyPool(cfg, isSampled) {
		g.samples.Store(nil)
		return true
	}
	h, err := g.homesInUse(ctx)
	if err != nil {
		return false
	}
	found, isFinal := h.sample(ctx)
	if used, _ := g.Proxy.Snapshot(ctx); used != h.placed || g.Proxy.Present().File != h.file {
		return false // the sample may have keys that clients have written since the change
	}
	g.samples.Store(&found)
	for _, pool := range slices.Sorted(maps.Keys(found)) {
		isFinal = isFinal && !found[pool].StopsStart
		if !warned[pool] {
			warned[pool] = true
			g.Log.Warn("servers hold leftovers: keys that this configuration looks for elsewhere. "+found[pool].Advice(pool), "pool", pool, "found", found[pool].Where)
		}
	}
	return isFinal
}
