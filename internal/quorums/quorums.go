// Package quorums runs the quorums of a process. The lock engine and the counter engine of a quorum run on one event loop,
// together with the connections to the quorum's servers. Clients can be on any event loop. The package passes their
// commands to the quorum's loop, and passes the replies back.
package quorums

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/consensus/lock"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/credentials"
	"ringmain/internal/embedded"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/proxy"
)

// Settings are the arguments of New.
type Settings struct {
	// Config is the configuration with which the process starts. Reloads do not change this field. To get the current
	// configuration, call the method Quorums.cfg.
	Config    *config.Config
	Passwords *credentials.Passwords
	// ClientName is the name of the connections to servers.
	ClientName string
	Log        *slog.Logger
	// Inherited is the result of Rules in the process that this one replaces, or "".
	Inherited string
	// World is nil for the real world.
	World World
}

// Quorums has all quorums of the process.
type Quorums struct {
	Settings
	current atomic.Pointer[setup]
	loops   []ioloop.Loop // all loops that have clients; set by Start
	// textDeadlines is for quorums that also store the common decisions of a fleet, as texts (see OpenStore). It says
	// how long the counter engine tries to load or swap a text. The keys of this map are the names of the quorums. Only
	// OpenStore changes the map.
	textDeadlines map[string]time.Duration
	pools         Pools // see UsePools
	// rulesChanged tells SearchPools that all event loops use new rules, whose holders are in toSearch, or that the lookups have resumed.
	rulesChanged chan struct{}
	toSearch     atomic.Pointer[ordinaryHolders]
	searched     chan struct{} // closed after the first search of the pools
	hidden       *hiddenCounters
	newKeys      *newKeys
}

// setup is a configuration with its quorums. A reload does not change the current setup, but replaces it with a new one.
type setup struct {
	cfg        *config.Config
	runners    []*runner // ordered by name
	quorumKeys []proxy.QuorumKeys
	patterns   map[*runner]*enginePatterns
	moves      *moves
	ordinary   *ordinaryHolders
	counters   []*counterKeys // for each of cfg.Patterns; nil unless it puts counters on a quorum
	epoch      uint64         // grows with each reload that changes moves.current, the rules for quorum keys
}

// findRunner returns the runner of the quorum with this name, or nil.
func (s *setup) findRunner(name string) *runner {
	for _, q := range s.runners {
		if q.name == name {
			return q
		}
	}
	return nil
}

// runner runs one quorum, with its locks and counters, on one event loop.
type runner struct {
	world     World
	name      string
	cfg       *config.Quorum
	loop      ioloop.Loop
	embedded  *embedded.Servers // nil unless the configuration has embedded servers
	names     []string          // names of the servers
	options   []*backend.Options
	link      *link
	set       *voting.Set
	mailboxes []*mailbox // for clients on other event loops, one per loop
	// counters is nil if the configuration says persistence: none. The counter engine also allocates the fencing numbers
	// of locks.
	counters *counter.Engine
	locks    *lock.Engine
	// place is storage.quorum if a reload has replaced some of the servers, and otherwise "".
	place string
	// claim is nil, or refuses the keys of the latest voting.Claim.
	claim atomic.Pointer[proxy.QuorumKeys]
	// answered counts the servers that have replied to findStrays.
	answered atomic.Int64
}

// New prepares the configured quorums, and starts their embedded servers. The caller must call Close, even if New returns
// an error.
func New(s Settings) (*Quorums, error) {
	if s.World == nil {
		s.World = realWorld{}
	}
	all := &Quorums{Settings: s, textDeadlines: map[string]time.Duration{}, rulesChanged: make(chan struct{}, 1), searched: make(chan struct{})}
	all.hidden = newHiddenCounters()
	current := &setup{cfg: s.Config}
	all.current.Store(current)
	for _, name := range slices.Sorted(maps.Keys(s.Config.Quorums)) {
		q := &runner{world: all.World, name: name, cfg: s.Config.Quorums[name]}
		current.runners = append(current.runners, q)
		if err := all.findServers(q); err != nil {
			return all, err
		}
	}
	all.newKeys = &newKeys{changed: make(chan struct{}, 1), runners: current.runners}
	all.findHolders(current)
	current.assignPatterns(all)
	return all, nil
}

// cfg returns the current configuration. Any goroutine may call it.
func (all *Quorums) cfg() *config.Config { return all.current.Load().cfg }

// QuorumKeys returns the patterns of locks and counters, for proxy.Config.
func (all *Quorums) QuorumKeys() []proxy.QuorumKeys { return all.current.Load().quorumKeys }

// Epoch returns a number that grows when a reload changes which keys belong to which quorum. It is for
// proxy.Config.QuorumKeysEpoch.
func (all *Quorums) Epoch() uint64 { return all.current.Load().epoch }

// Start distributes the quorums over the event loops, and starts them there. loops must contain all event loops that have
// clients, and these loops must already be running.
func (all *Quorums) Start(loops []ioloop.Loop) {
	all.loops = loops
	current := all.current.Load()
	for i, q := range current.runners {
		q.loop = loops[i%len(loops)]
		q.onLoop(func() { all.start(q, current, all.Log) })
	}
}

// Stop stops the quorums, and closes the connections to their servers. The event loops must still be running. If the queue
// of a loop stays full for a second, Stop skips the quorum on this loop.
func (all *Quorums) Stop() {
	for _, q := range slices.Backward(all.current.Load().runners) {
		ctx, cancel := all.World.WithTimeout(context.Background(), time.Second)
		pace.OnLoop(ctx, all.World, q.loop, func() {
			q.set.Close()
			q.link.close()
		})
		cancel()
	}
}

// Close stops the embedded servers. It must be called after the event loops have ended.
func (all *Quorums) Close() error {
	var errs []error
	for _, q := range all.current.Load().runners {
		if q.embedded != nil {
			errs = append(errs, q.embedded.Close())
		}
	}
	return errors.Join(errs...)
}

// start creates the engines of a quorum, with the settings in s, and connects to its servers. It must be called on the
// quorum's event loop. log gets the states of the servers.
func (all *Quorums) start(q *runner, s *setup, log *slog.Logger) {
	loop, cfg, p := q.loop, s.cfg, s.patterns[q]
	q.link = newLink(loop, q.options, time.Duration(q.cfg.NodeTimeout)/4)
	maxTTL, drift := cfg.MaxTTL(q.name)
	settings := voting.Settings{
		Name: q.name, Servers: q.names, Persistence: PersistenceOf(q.cfg), Nodes: q.cfg.SetHash(), Hash: sharedSettings(cfg, q.name),
		MaxTTL: time.Duration(maxTTL), Drift: cmp.Or(drift, defaultDrift), Timeout: time.Duration(q.cfg.NodeTimeout),
		Clock: &clock{world: all.World, loop: loop, began: all.World.Now()}, Link: q.link, AtEnd: loop.AtEnd, LearnIdleTimeout: q.link.learnIdleTimeout, Random: all.random64, Log: log,
		Redial: q.link.redial,
	}
	if q.embedded == nil {
		settings.Terms, settings.ClientKey, settings.Proxy = cfg.Shared(q.name).Text, clientKey, all.proxyName()
		settings.Claims, settings.KeysAreNew = func(c voting.Claim) { all.noteClaim(q, c) }, all.noteNewKeys
	}
	q.set = voting.New(settings)
	q.link.set = q.set
	var fences lock.Fences
	if q.set.Persistent() {
		q.counters = counter.New(counter.Settings{Patterns: p.counters, FenceDeadline: fenceDeadline(settings.Timeout), TextDeadline: all.textDeadline(q.name), NodeTimeout: settings.Timeout, AtEnd: loop.AtEnd},
			q.set, settings.Clock, all.newRand(), all.incarnation())
		fences = q.counters
		q.setRepair(cfg.Repairs(q.name))
	}
	q.locks = lock.New(lock.Settings{NodeTimeout: settings.Timeout, Patterns: p.locks}, q.set, settings.Clock, all.newRand(), fences)
	for _, other := range all.loops {
		if other != loop {
			q.mailboxes = append(q.mailboxes, &mailbox{from: other, to: loop, clock: settings.Clock})
		}
	}
	q.link.open()
	q.set.Start()
}

// proxyName returns the name under which other proxies report this one.
func (all *Quorums) proxyName() string {
	host, _ := os.Hostname() // the name of its connections is enough to find it
	return strings.TrimSpace(host + " " + all.ClientName)
}

// sharedSettings returns the hash of the settings that all proxies of a quorum must share. If the servers are embedded,
// no other proxy uses them. In this case, the result is always the same, so a reload can change all settings.
func sharedSettings(cfg *config.Config, quorum string) string {
	if cfg.Quorums[quorum].Embedded > 0 {
		return "embedded"
	}
	return cfg.SettingsHash(quorum)
}

// StatsOn returns the statistics of the quorums that run on an event loop. It must be called on that loop, after Start.
func (all *Quorums) StatsOn(loop ioloop.Loop) (stats []api.QuorumStats) {
	current := all.current.Load()
	for _, q := range current.runners {
		if q.loop == loop {
			one := q.stats()
			one.Counters.HasNumbers = current.cfg.HasNumbers(q.name)
			stats = append(stats, one)
		}
	}
	return stats
}

// stats returns the state of the quorum's servers, and the statistics of its lock engine and counter engine.
func (q *runner) stats() api.QuorumStats {
	l := q.locks.Stats()
	stats := api.QuorumStats{Status: q.set.Status(), Locks: api.LockStats{
		Granted: l.Granted, Held: l.Held, Failed: l.Failed, Splits: l.Splits, Extended: l.Extended, Released: l.Released, Waiting: l.Waiting,
	}}
	if q.counters != nil {
		c := q.counters.Stats()
		stats.Counters = api.CounterStats{
			Commands: c.Commands, Rounds: c.Rounds, Conflicts: c.Conflicts, NoQuorum: c.NoQuorum, Uncertain: c.Uncertain, Waiting: c.Waiting,
			Epochs: c.Epochs, MaxKeys: q.counters.MaxKeys(),
		}
	}
	return stats
}

// defaultDrift is the value of voting.Settings.Drift for quorums without locks. For a quorum with locks, the value is the
// largest drift_factor of these locks.
const defaultDrift = 0.01
