package lock

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ringmain/internal/consensus/counter"
	"ringmain/internal/consensus/misfit"
	common "ringmain/internal/consensus/terms"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/registers"
)

// site is a quorum whose proxies can have different files. They run locks, counters and repairs.
type site struct {
	*network
	// file is the one that the servers have got last.
	file siteFile
	// sidecars has all proxies that run, also those that no longer get clients.
	sidecars []*sidecar
}

// siteFile is the configuration of a proxy. It is immutable.
type siteFile struct {
	servers []*model
	// jobTTL is the max_ttl of the pattern job:*, or 0 without it. hasSerials adds the counters serial:*.
	jobTTL     time.Duration
	hasSerials bool
}

// siteTTL is the max_ttl of the pattern lock:*.
const siteTTL = time.Second

func (f siteFile) lockPatterns() []Pattern {
	pattern := defaultPattern()
	pattern.MaxTTL, pattern.NodeTimeoutFactor = siteTTL, 0.25
	jobs := pattern
	jobs.MaxTTL = f.jobTTL
	return []Pattern{pattern, jobs}
}

func (f siteFile) with(seat int, s *model) siteFile {
	f.servers = slices.Clone(f.servers)
	f.servers[seat] = s
	return f
}

func (st *site) shared(f siteFile) (shared common.Shared) {
	t := common.Terms{Persistent: st.persistence == voting.FsyncAlways}
	add := func(keys string, rule common.Rule) {
		t.Patterns = append(t.Patterns, common.Pattern{Keys: keys, Rule: rule})
	}
	add("lock:*", common.Rule{Kind: common.Lock, MaxTTL: siteTTL, Drift: 0.01})
	if f.jobTTL > 0 {
		add("job:*", common.Rule{Kind: common.Lock, MaxTTL: f.jobTTL, Drift: 0.01})
	}
	add("n:*", common.Rule{Kind: common.Counter})
	if f.hasSerials {
		add("serial:*", common.Rule{Kind: common.Counter})
	}
	for _, s := range f.servers {
		shared.Addresses = append(shared.Addresses, s.address)
	}
	shared.Nodes, shared.Text = strings.Join(shared.Addresses, "+"), t.String()
	shared.Hash, shared.LockLife = common.Hash(shared.Text), common.LockLife(max(siteTTL, f.jobTTL), 0.01)
	return shared
}

// newSite returns an initialised quorum without proxies. A message takes 100 µs.
func newSite(seed uint64, servers int, persistence voting.Persistence) *site {
	st := &site{network: &network{
		world: &world{now: chaosStart}, random: rand.New(rand.NewPCG(seed, 88)), persistence: persistence,
		settings: Settings{NodeTimeout: 400 * time.Millisecond}, delay: func() time.Duration { return 100 * time.Microsecond },
		iteration: time.Duration(seed%2) * time.Millisecond,
	}}
	for seat := range servers {
		st.file.servers = append(st.file.servers, st.newServer(seat))
	}
	shared := st.shared(st.file)
	for seat, s := range st.file.servers {
		id := voting.Identity{Set: "set-1", Index: seat, Nodes: shared.Nodes, Generation: "g-" + s.runID}
		if persistence == voting.None {
			id.Set = id.Nodes
		}
		s.store(voting.IdentityKey, id.String(), voting.SettingsKey, shared.Hash)
	}
	st.pass(time.Minute)
	return st
}

// clockRate returns a random speed for a clock, within the drift factor.
func (st *site) clockRate() float64 { return 1 + (fastest-1)*st.random.Float64() }

func (st *site) newServer(seat int) *model {
	s := newModel(newMachine(st.world, st.clockRate(), st.now+time.Duration(st.random.Int64N(int64(time.Hour)))), seat)
	s.address = fmt.Sprint("s", len(st.servers))
	st.servers = append(st.servers, s)
	return s
}

// sidecar is a proxy with counters.
type sidecar struct {
	*proxy
	file     siteFile
	counters *counter.Engine
}

// startSidecar starts a proxy, which needs a moment to examine its servers.
func (st *site) startSidecar(f siteFile) *sidecar {
	p := &sidecar{proxy: &proxy{machine: newMachine(st.world, st.clockRate(), st.now), n: st.network}, file: f}
	shared := st.shared(f)
	p.set = voting.New(voting.Settings{
		Name: "safe", Servers: shared.Addresses, Persistence: st.persistence, Nodes: shared.Nodes, Hash: shared.Hash, Terms: shared.Text,
		MaxTTL: max(siteTTL, f.jobTTL), Drift: 0.01, Timeout: st.settings.NodeTimeout, Clock: p, Link: p.proxy, AtEnd: p.atEnd,
		Log:    slog.New(slog.DiscardHandler),
		Random: func() string { return fmt.Sprintf("%016x", st.random.Uint64()) }, Proxy: fmt.Sprint("proxy-", st.random.Uint32()),
		ClientKey: func(name string) (string, bool) {
			key := strings.TrimPrefix(name, counter.KeyPrefix)
			return key, !strings.HasPrefix(key, "__ringmain:")
		},
	})
	newRand := func() *rand.Rand { return rand.New(rand.NewPCG(st.random.Uint64(), st.random.Uint64())) }
	p.counters = counter.New(counter.Settings{
		Patterns: []counter.Pattern{{Name: "counters", Deadline: 2 * time.Second, MaxBatch: 100}}, FenceDeadline: 2 * time.Second,
		NodeTimeout: st.settings.NodeTimeout,
	}, introducing{p.set}, p, newRand(), st.random.Uint64()|1)
	p.set.Refill = func(server int, mark string, done func(error)) voting.RefillTask {
		return p.counters.Refill(server, mark, done)
	}
	p.engine = New(Settings{NodeTimeout: st.settings.NodeTimeout, Patterns: f.lockPatterns()}, p.set, p, newRand(), p.counters)
	for _, s := range f.servers {
		p.wires = append(p.wires, &wire{p: p.proxy, server: s, down: connecting})
	}
	p.set.Start()
	for _, w := range p.wires {
		w.connect()
	}
	st.sidecars = append(st.sidecars, p)
	return p
}

// introducing tells the models about the scripts of package counter.
type introducing struct{ *voting.Set }

func (i introducing) Call(c voting.Call, done func(voting.Answer)) {
	if _, isKnown := otherScripts.Load(c.Script.SHA); !isKnown {
		if batch := c.Script.Batch; batch != nil {
			otherScripts.Store(batch.SHA, batch)
			batchedScripts.Store(batch, c.Script)
		}
		otherScripts.Store(c.Script.SHA, c.Script)
	}
	i.Set.Call(c, done)
}

func (st *site) stopSidecar(p *sidecar) {
	p.crash()
	st.sidecars = slices.DeleteFunc(st.sidecars, func(other *sidecar) bool { return other == p })
}

// send executes a command with one key, as package quorums does.
func (p *sidecar) send(line string, done func(reply string)) {
	c := voting.Command{Keys: []int{1}, Protocol: 2}
	for word := range strings.FieldsSeq(line) {
		c.Args = append(c.Args, []byte(word))
	}
	c.Name = strings.ToLower(string(c.Args[0]))
	var engine voting.Engine = p.counters
	switch prefix, _, _ := strings.Cut(string(c.Args[1]), ":"); prefix {
	case "lock":
		engine = p.engine
	case "job":
		engine, c.Pattern = p.engine, 1
	}
	if text := p.set.Dispute(&c); text != "" {
		done("-" + text)
		return
	}
	engine.Do(c, func(reply []byte, _ *misfit.Error) { done(string(reply)) })
}

// eachWire calls f for the wire of each proxy that lists a server.
func (st *site) eachWire(s *model, f func(w *wire)) {
	for _, p := range st.sidecars {
		if w := p.wires[s.index]; w.server == s {
			f(w)
		}
	}
}

// stopServer ends a server's process. Without persistence, it loses its data.
func (st *site) stopServer(s *model) {
	s.isStopped = true
	if st.persistence == voting.None {
		s.wipe()
	}
	s.runs++
	st.eachWire(s, func(w *wire) { st.after(st.delay(), func() { w.p.do(func() { w.lose(w.connection) }) }) })
}

func (st *site) startServer(s *model) {
	s.isStopped = false
	s.start(s.keys)
}

func (s *model) wipe() { s.keys, s.registers = map[string]entry{}, registers.New() }

// change does for one server what `ringmain quorum change` does.
func (st *site) change(s *model, from, to siteFile) error {
	_, _, err := voting.Change{From: st.shared(from), To: st.shared(to)}.Apply(s.ask, s.index)
	return err
}
