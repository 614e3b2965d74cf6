package simtest

import (
	"fmt"
	"slices"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
)

// mishap is a fault around a server. It returns the function that ends it.
type mishap struct {
	name  string
	begin func(r *failoverRun, s *groupServer) (end func())
}

var (
	crash       = mishap{"crash", (*failoverRun).crash}
	crashAtOnce = mishap{"restart at once", func(r *failoverRun, s *groupServer) func() {
		r.chaos.After(r.between(0, 20*time.Millisecond), r.crash(s))
		return func() {}
	}}
	crashAhead = mishap{"crash while the replicas lag", func(r *failoverRun, s *groupServer) func() {
		lag := r.between(50*time.Millisecond, 500*time.Millisecond)
		heal := r.cutOff([]string{s.Address()}, addressesOf(s.group.others()))
		restart := func() {}
		timer := r.chaos.After(lag, func() {
			restart = r.crash(s)
			r.chaos.After(lag, heal)
		})
		return func() {
			timer.Stop()
			heal()
			restart()
		}
	}}
	hang = mishap{"hang", func(_ *failoverRun, s *groupServer) func() {
		s.Loop.Pause()
		return s.Loop.Resume
	}}
	isolate = mishap{"cut off", func(r *failoverRun, s *groupServer) func() {
		return r.cutOff([]string{s.Address()}, r.hostsBut(s.Address()))
	}}
	// strand leaves the first process with the server, which may be a member.
	strand = mishap{"cut off with a proxy", func(r *failoverRun, s *groupServer) func() {
		p := r.processes[0]
		p.storeCuts++
		heal := r.cutOff([]string{s.Address(), p.host}, r.hostsBut(s.Address(), p.host))
		return func() {
			p.storeCuts--
			heal()
		}
	}}
	// hide leaves the first process with all servers.
	hide = mishap{"cut off from the last proxies", func(r *failoverRun, s *groupServer) func() {
		var hosts []string
		for _, p := range r.processes[min(1, len(r.processes)-1):] {
			hosts = append(hosts, p.host)
		}
		return r.cutOff([]string{s.Address()}, hosts)
	}}
	cutLink = mishap{"cut off from its node", func(r *failoverRun, s *groupServer) func() {
		return r.cutOff([]string{s.Address()}, addressesOf(s.group.servers))
	}}
	resetLink = mishap{"reset links", func(r *failoverRun, s *groupServer) func() {
		for _, other := range s.group.servers {
			r.w.Reset(s.Address(), other.Address())
			if r.w.Rand().IntN(2) == 0 {
				other.DropBacklog()
			}
		}
		return func() {}
	}}
	lag = mishap{"lag", func(r *failoverRun, s *groupServer) func() {
		s.Lag(r.between(0, 3*time.Second))
		return func() {}
	}}
	crashAll = mishap{"all servers crash", func(r *failoverRun, s *groupServer) func() {
		for _, each := range s.group.listed {
			r.faults++
			restart := r.crash(each)
			r.chaos.After(r.between(0, time.Second), func() {
				restart()
				r.faults--
			})
		}
		return func() {}
	}}
	evictNotice = mishap{"evict the notice", func(_ *failoverRun, s *groupServer) func() {
		if !s.down {
			s.Remove(0, state.NoticeKey)
		}
		return func() {}
	}}
	save = mishap{"save", func(_ *failoverRun, s *groupServer) func() {
		if !s.down {
			s.saved = s.Snapshot()
			s.savedInMove = false
		}
		return func() {}
	}}

	killDecider = mishap{"kill the coordinator", func(r *failoverRun, _ *groupServer) func() {
		p := r.decider()
		if !p.runs {
			return func() {}
		}
		if !r.shared {
			r.forget()
		}
		p.kill()
		return p.start
	}}
	killProxies = mishap{"kill all proxies", func(r *failoverRun, _ *groupServer) func() {
		for _, p := range r.processes {
			r.restart(p, r.between(0, 2*time.Second))
		}
		return func() {}
	}}
	hangDecider = mishap{"the coordinator hangs", func(r *failoverRun, _ *groupServer) func() { return hangProcess(r.decider()) }}
	hangProxy   = mishap{"a proxy hangs", func(r *failoverRun, _ *groupServer) func() { return hangProcess(r.processes[0]) }}
	deafen      = mishap{"a proxy stops asking", func(r *failoverRun, _ *groupServer) func() {
		r.processes[0].control.Pause()
		return r.processes[0].control.Resume
	}}
	cutProxy = mishap{"cut off from a proxy", func(r *failoverRun, s *groupServer) func() {
		return r.cutOff([]string{s.Address()}, []string{oneOf(r, r.processes...).host})
	}}
	resetWire = mishap{"reset a connection", func(r *failoverRun, s *groupServer) func() {
		r.w.ResetOne(oneOf(r, r.processes...).host, s.Address())
		return func() {}
	}}
	stallWires = mishap{"delay requests", func(r *failoverRun, s *groupServer) func() {
		lasts := oneOf(r, 150*time.Millisecond, time.Second, 6*time.Second)
		for _, c := range r.wires {
			if c.to == s && r.w.Rand().IntN(3) == 0 {
				r.stall(r.between(0, lasts), func(other *wire, _ []byte) bool { return other == c })
			}
		}
		return func() {}
	}}
	storeDown = mishap{"the store is down", func(r *failoverRun, _ *groupServer) func() {
		r.store.down++
		return func() { r.store.down-- }
	}}
	storeLost = mishap{"the store is lost", func(r *failoverRun, _ *groupServer) func() {
		r.forget()
		clear(r.store.texts)
		for name := range r.store.revisions {
			r.store.revisions[name] += 1000
		}
		return func() {}
	}}

	switchOver = mishap{"planned failover", func(r *failoverRun, s *groupServer) func() {
		r.order(s.group, state.Failover{}, nil)
		return func() {}
	}}
	editReplicas = mishap{"reload of replicas", func(r *failoverRun, s *groupServer) func() {
		g := s.group
		spare := g.servers[len(g.servers)-1]
		if len(g.listed) != r.replicas+1 || slices.Contains(g.listed, spare) { // a server that has left would have to be emptied
			return func() {}
		}
		adds, removes := r.w.Rand().IntN(3) > 0, r.w.Rand().IntN(3) > 0
		g.listed = slices.Clone(g.listed)
		if adds {
			g.listed = append(g.listed, spare)
		}
		if removes && len(g.listed) > r.minCopies {
			g.listed = slices.DeleteFunc(g.listed, func(other *groupServer) bool { return other == s })
		}
		r.reloadAll()
		return func() {}
	}}
	editPolicy = mishap{"reload of reads and min_copies", func(r *failoverRun, _ *groupServer) func() {
		r.reads = oneOf(r, "primary", "replica", "any")
		r.minCopies = oneOf(r, 1, 2)
		r.readsLast = false
		if !r.shared { // it may get another controller
			r.forget()
		}
		r.reloadAll()
		return func() {}
	}}
	editNodes = mishap{"move", func(r *failoverRun, s *groupServer) func() {
		if r.moves {
			return func() {}
		}
		r.moves = true
		if next := r.groups[r.nodes]; r.nodes == 1 || r.w.Rand().IntN(2) == 0 {
			next.listed = next.servers[:r.replicas+1]
		} else {
			s.group.listed = nil
		}
		r.reloadAll()
		r.watchMove()
		return func() {}
	}}
)

func addressesOf(servers []*groupServer) (addresses []string) {
	for _, s := range servers {
		addresses = append(addresses, s.Address())
	}
	return addresses
}

// hostsBut returns the hosts of all other servers and processes.
func (r *failoverRun) hostsBut(these ...string) (hosts []string) {
	for _, g := range r.groups {
		hosts = append(hosts, addressesOf(g.servers)...)
	}
	for _, p := range r.processes {
		hosts = append(hosts, p.host)
	}
	return slices.DeleteFunc(hosts, func(host string) bool { return slices.Contains(these, host) })
}

// cutOff interrupts the network between two sets of hosts.
func (r *failoverRun) cutOff(these, those []string) (heal func()) {
	set := func(on bool) {
		for _, a := range these {
			for _, b := range those {
				r.w.Partition(a, b, on)
				r.w.Partition(b, a, on)
			}
		}
	}
	set(true)
	return func() { set(false) }
}

func hangProcess(p *process) (resume func()) {
	for _, loop := range p.allLoops() {
		loop.Pause()
	}
	return func() {
		for _, loop := range p.allLoops() {
			loop.Resume()
		}
	}
}

// decider returns the coordinator, or else the last process.
func (r *failoverRun) decider() *process {
	for _, p := range r.processes {
		if r.shared && p.runs && p.rerouter != nil && p.rerouter.View().Decides {
			return p
		}
	}
	return r.processes[len(r.processes)-1]
}

// crash ends a server's process. The next one loads all data, older data or none, from a dump or from an append-only file.
func (r *failoverRun) crash(s *groupServer) (restart func()) {
	if s.down {
		return func() {}
	}
	kind := r.w.Rand().IntN(3)
	data := []simredis.Snapshot{s.Snapshot(), s.saved, {}}[kind]
	s.savedInMove = s.savedInMove && kind == 1
	s.group.loadsOldCopies = s.group.loadsOldCopies || s.savedInMove
	if r.w.Rand().IntN(2) == 0 {
		data = data.AppendOnly()
	}
	return r.crashTo(s, data, kind > 0)
}

// crashTo is crash for a server that runs. loses is set unless data has all its writes.
func (r *failoverRun) crashTo(s *groupServer, data simredis.Snapshot, loses bool) (restart func()) {
	r.w.Logf(s.Address(), "crashes, and loses data: %v", loses)
	if r.savesUsers {
		s.SaveUsers()
	}
	s.ended = append(s.ended, s.RunID())
	for _, runID := range s.ended { // a record can still name an earlier one
		r.lostData[runID] = r.lostData[runID] || loses
	}
	s.Crash()
	s.down = true
	r.reviewCrash(s)
	return func() {
		r.w.Logf(s.Address(), "restarts")
		r.reviewRestart(s)
		s.Restart(data)
		if _, hasData := s.Get(0, state.MarkerKey); !hasData {
			s.ForgetSkips()
		}
		if r.hasSlowDisks {
			s.Load(r.between(0, oneOf(r, 0, 100*time.Millisecond, 2*time.Second)))
		}
		s.saved = data
		s.down = false
		s.promoted = false
		s.controller = 0
	}
}

// reloadAll gives each process the file with the listed servers.
func (r *failoverRun) reloadAll() {
	file := r.file()
	for _, p := range r.processes {
		p.file = file
		p.reload()
	}
}

// begin begins a mishap, and returns the function that ends it.
func (r *failoverRun) begin(m mishap, s *groupServer) (end func()) {
	r.w.Logf("chaos", "%s: %s", m.name, s.Address())
	r.counts["fault: "+m.name]++
	r.hurry(200 * time.Millisecond)
	r.faults++
	undo := m.begin(r, s)
	return func() {
		r.w.Logf("chaos", "ends %s: %s", m.name, s.Address())
		undo()
		r.faults--
	}
}

// inflict begins a mishap that ends by itself.
func (r *failoverRun) inflict(m mishap, s *groupServer) {
	longest := oneOf(r, 100*time.Millisecond, time.Second, 3*time.Second)
	if r.shared {
		longest *= 2
	}
	r.chaos.After(r.between(0, longest), r.begin(m, s))
}

// snare is a mishap that waits for a step of the controller.
type snare struct {
	step  string // a command, PROMOTE, or PLAN
	skips int
	does  mishap
}

// spring is called when a step is about to reach a server. A mishap strikes there or in its node, before the step or shortly after it.
func (r *failoverRun) spring(step string, s *groupServer) {
	k := slices.IndexFunc(r.snares, func(n *snare) bool { return n.step == step })
	if k < 0 {
		return
	}
	n := r.snares[k]
	if n.skips--; n.skips >= 0 {
		return
	}
	r.snares = slices.Delete(r.snares, k, k+1)
	r.counts["faults within a step"]++
	target := oneOf(r, s, s, s.group.primary(), oneOf(r, s.group.servers[:r.replicas+1]...))
	if r.w.Rand().IntN(2) == 0 {
		r.inflict(n.does, target)
		return
	}
	r.faults++
	r.chaos.After(r.between(0, 3*time.Millisecond), func() {
		r.faults--
		r.inflict(n.does, target)
	})
}

// anyMishap returns a mishap that this kind of pool can have.
func (r *failoverRun) anyMishap() mishap {
	all := []mishap{
		crash, crash, crashAtOnce, crashAtOnce, crashAhead, crashAll, hang, hang, isolate, hide, cutLink, resetLink, lag, lag, save, save,
		killDecider, killDecider, hangDecider, cutProxy, resetWire, stallWires, stallWires, switchOver, switchOver,
	}
	if r.shared {
		all = append(all, strand, strand, hide, evictNotice, evictNotice, hangProxy, deafen, killProxies, storeDown, storeLost)
	} else {
		all = append(all, killDecider)
	}
	if r.unequal {
		all = append(all, skip, skip, skip, skip, skip, skip, resetStats)
	}
	return oneOf(r, all...)
}

// anyServer returns a server in use, mostly of the victim, and often a primary.
func (r *failoverRun) anyServer() *groupServer {
	g := oneOf(r, r.victim, r.victim, r.groups[r.w.Rand().IntN(r.nodes)])
	return oneOf(r, g.primary(), oneOf(r, g.servers[:r.replicas+1]...))
}

// storm plays faults that overlap.
func (r *failoverRun) storm() error {
	rng := r.w.Rand()
	for _, s := range r.victim.listed {
		save.begin(r, s)
	}
	for range rng.IntN(3) {
		step := oneOf(r, "PROMOTE", "PROMOTE", "REPLICAOF", "ACL", "SET", "SET", "PLAN")
		r.snares = append(r.snares, &snare{step: step, skips: oneOf(r, 0, 0, rng.IntN(5)), does: r.anyMishap()})
	}
	for range 2 + rng.IntN(5) {
		r.pause(r.between(0, oneOf(r, 50*time.Millisecond, r.slowness()*400*time.Millisecond)))
		r.inflict(r.anyMishap(), r.anyServer())
	}
	r.pause(r.slowness() * 300 * time.Millisecond)
	return nil
}

// stormWith returns a storm during an edit of the file.
func stormWith(edit mishap) func(*failoverRun) error {
	return func(r *failoverRun) error {
		r.begin(edit, r.anyServer())()
		for range 1 + r.w.Rand().IntN(2) {
			step := oneOf(r, "RESTORE", "RESTORE", "UNLINK", "SET", "SET", "PROMOTE", "REPLICAOF")
			r.snares = append(r.snares, &snare{step: step, skips: oneOf(r, 0, r.w.Rand().IntN(8)), does: r.anyMishap()})
		}
		for range r.w.Rand().IntN(3) {
			r.pause(r.between(0, r.slowness()*r.slowness()*300*time.Millisecond))
			r.inflict(r.anyMishap(), r.anyServer())
		}
		r.soon(r.slowness()*3*time.Second, r.isWhole)
		return nil
	}
}

// patience is how long the pool may need to get over a single fault.
const patience = 12 * time.Second

// lastingFaults plays one fault after the other. Each lasts until the pool serves in spite of it.
func (r *failoverRun) lastingFaults() error {
	for range 1 + r.w.Rand().IntN(2) {
		g := r.victim
		s := oneOf(r, g.primary(), g.primary(), oneOf(r, g.others()...))
		choice := []mishap{crash, crashAtOnce, hang, isolate, cutLink, switchOver}
		if s == g.primary() {
			choice = append(choice, crashAhead, crashAhead)
		}
		if r.shared {
			choice = append(choice, strand, strand)
		}
		m := oneOf(r, choice...)
		play := func() error { return r.outlast(m, s) }
		if m.name == switchOver.name {
			play = r.switchUnnoticed
		}
		if err := play(); err != nil {
			return err
		}
		if err := r.recover(); err != nil {
			return err
		}
		r.pause(r.slowness() * 300 * time.Millisecond) // until all processes know
	}
	return nil
}

// outlast lets a mishap last until the pool serves in spite of it.
func (r *failoverRun) outlast(m mishap, s *groupServer) error {
	witnesses := r.processes
	if m.name == strand.name {
		witnesses = witnesses[1:]
	}
	end := r.begin(m, s)
	defer end()
	r.pause(r.between(0, 600*time.Millisecond))
	if !r.serves(patience, witnesses...) {
		return fmt.Errorf("%w after %s of %s: %s", errNoProgress, m.name, s.Address(), r.describe())
	}
	r.counts["lasting faults"]++
	r.hurry(200 * time.Millisecond)
	r.pause(200 * time.Millisecond)
	return nil
}

// switchUnnoticed plays a planned failover, which must fail no command.
func (r *failoverRun) switchUnnoticed() error {
	failed := func() int { return r.counts["uncertain writes"] + r.counts["refused commands"] }
	if !r.serves(patience, r.processes...) {
		return fmt.Errorf("%w before a planned failover: %s", errNoProgress, r.describe())
	}
	before, former := failed(), r.victim.primary()
	answer := errNoProgress
	r.hurry(200 * time.Millisecond)
	r.order(r.victim, state.Failover{From: former.Address()}, func(err error) { answer = err })
	r.soon(patience, func() bool { return answer != errNoProgress })
	switch {
	case answer != nil:
		return fmt.Errorf("a planned failover fails: %w: %s", answer, r.describe())
	case !r.serves(patience, r.processes...) || r.victim.primary() == former:
		return fmt.Errorf("%w after a planned failover: %s", errNoProgress, r.describe())
	case failed() > before && !tooFewCopies.when(r.minCopies > 1):
		return fmt.Errorf("%d commands fail in a planned failover", failed()-before)
	}
	r.counts["unnoticed failovers"]++
	return nil
}
