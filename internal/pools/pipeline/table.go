package pipeline

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/proxy"
	"ringmain/proxy/near"
	"ringmain/proxy/replica"
	"ringmain/proxy/scripts"
	"ringmain/router"
)

// Table has the pools of one configuration. It is immutable, but each of its pools can get other servers.
type Table struct {
	Config *config.Config
	Pools  map[string]*Pool
	// Snapshot has the routes, and the scope of each pool. For the present servers, see Pool.Layout.
	Snapshot *router.Snapshot
	// Backends has the options of all servers with the settings of Config, by number.
	Backends []*backend.Options
	Near     *near.Cache // nil if no pool has a near cache
}

// Empty returns the table with which a process begins.
func Empty() *Table {
	return &Table{Config: &config.Config{}, Pools: map[string]*Pool{}, Snapshot: router.Empty()}
}

func (t *Table) clone() *Table {
	c := *t
	c.Pools, c.Backends = maps.Clone(t.Pools), slices.Clone(t.Backends)
	return &c
}

// noServer is in Table.Backends for numbers that no pool has. The timers of a server that has left can still fire with these options.
var noServer = &backend.Options{Facts: &backend.Facts{}, Fence: &backend.Fence{}, Log: slog.New(slog.DiscardHandler)}

// drop takes a pool out of a new table, and returns its numbers.
func (t *Table) drop(name string) []int32 {
	numbers := t.Pools[name].Layout().Numbers()
	for _, number := range numbers {
		t.Backends[number] = noServer
	}
	delete(t.Pools, name)
	return numbers
}

// Configure sets the fields of cfg that are about pools. The result is for Core.Reconfigure on loops that already use the table.
func (t *Table) Configure(cfg *proxy.Config) {
	cfg.Backends, cfg.Readers, cfg.Near = t.Backends, nil, t.Near
	cfg.Hedges, cfg.StrictKeys = Hedges(t.Config), poolsWith(t.Config, func(p *config.Pool) bool { return p.StrictKeys })
	cfg.SplitTransactions = map[string]scripts.Splitting{}
	for name, p := range t.Config.Pools {
		switch p.SplitTransactions {
		case config.False:
			cfg.SplitTransactions[name] = scripts.SplitNone
		case config.Plain:
			cfg.SplitTransactions[name] = scripts.SplitPlain
		case config.True:
			cfg.SplitTransactions[name] = scripts.SplitAll
		}
	}
	cfg.UndeclaredKeys = t.Config.Accepts(config.UndeclaredKeys)
	cfg.Caches, cfg.LongestLock, cfg.Forgettable = poolsWith(t.Config, (*config.Pool).Reroutes), time.Duration(t.Config.LongestLock()), nil
	for _, pattern := range t.Config.MayForget {
		cfg.Forgettable = append(cfg.Forgettable, command.NewGlob(pattern))
	}
	cfg.Waits = len(poolsWith(t.Config, func(p *config.Pool) bool { return p.MaxWait() > 0 || p.Reroutes() })) > 0
	cfg.AllowConfigSet = poolsWith(t.Config, func(p *config.Pool) bool { return p.AllowConfigSet })
	for _, p := range t.Pools {
		if readers := p.Layout().Readers; readers != nil {
			cfg.Readers = readers // sessions only check whether this is nil
		}
	}
}

// readers has the values of backend.Options.Reads, by the setting `reads`.
var readers = map[string]backend.Reads{"primary": backend.ReadsPrimary, "replica": backend.ReadsReplica, "any": backend.ReadsAny}

// These limits are for the dedicated connections to a server, on all event loops together.
const (
	leastDedicated = 4096 // how many are allowed with any limits.clients
	maxOpenings    = 32   // how many are opened at once
)

// applySettings sets the options that a reload can change, and reports whether they were different.
func applySettings(opt *backend.Options, cfg *config.Config) (changed bool) {
	p, old := cfg.Pools[opt.Pool], *opt
	opt.Connect, opt.Request, opt.Slow = time.Duration(p.Timeouts.Connect), time.Duration(p.Timeouts.Request), time.Duration(p.Timeouts.Slow)
	opt.Wait, opt.Reroutes = time.Duration(p.MaxWait()), p.Reroutes()
	opt.Username = p.Auth.Username
	opt.Queue = int(cfg.Limits.NodeQueue) / cfg.Loops                     // each event loop gets an equal part
	opt.Dedicated = max(leastDedicated, 2*cfg.Limits.Clients) / cfg.Loops // a client that tracks keys in RESP2 needs two
	opt.Openings = max(1, maxOpenings/cfg.Loops)
	opt.Reads = readers[p.Reads]
	opt.Zone = cfg.Zone
	opt.ZoneOf = nil
	if len(p.Zones) > 0 {
		opt.ZoneOf = p.ZoneOf
	}
	zoned := opt.ZoneOf != nil || old.ZoneOf != nil // functions cannot be compared
	return zoned || opt.Zone != old.Zone || opt.Connect != old.Connect || opt.Request != old.Request || opt.Slow != old.Slow || opt.Wait != old.Wait ||
		opt.Reroutes != old.Reroutes || opt.Username != old.Username || opt.Queue != old.Queue || opt.Dedicated != old.Dedicated
}

// Hedges returns the value of proxy.Config.Hedges for a configuration.
func Hedges(cfg *config.Config) map[string]replica.HedgeSettings {
	byPool := map[string]replica.HedgeSettings{}
	for name, p := range cfg.Pools {
		if !p.Hedge.On {
			continue
		}
		settings := replica.HedgeSettings{Percent: p.Hedge.BudgetPercent}
		if p.Hedge.After != config.AfterP99 {
			settings.After = time.Duration(p.Hedge.After)
		}
		byPool[name] = settings
	}
	return byPool
}

// poolsWith returns the names of the pools that have a setting.
func poolsWith(cfg *config.Config, setting func(*config.Pool) bool) map[string]bool {
	names := map[string]bool{}
	for name, p := range cfg.Pools {
		if setting(p) {
			names[name] = true
		}
	}
	return names
}
