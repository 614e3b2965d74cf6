package lock

import (
	"maps"
	"slices"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

// twinOf returns an empty server for the same address. No proxy reaches it yet.
func (st *site) twinOf(s *model) *model {
	twin := st.newServer(s.index)
	twin.address, twin.slowness, twin.runs = s.address, s.slowness, 1000*len(st.servers) // no two processes share a run id
	twin.start(nil)
	return twin
}

// redirect lets a proxy find another server behind an address. It does nothing if the proxy does not list that address.
func (st *site) redirect(p *sidecar, to *model) {
	if w := p.wires[to.index]; w.server != to && w.server.address == to.address {
		w.server = to
		c := w.connection
		st.after(st.delay(), func() { p.do(func() { w.lose(c) }) })
	}
}

// isSuperseded reports whether the status of a proxy advises to empty a server.
func isSuperseded(p *sidecar, s *model) bool {
	return p.wires[s.index].server == s && p.set.Barred(s.index, voting.Register) == voting.Superseded
}

// swapVolumes lets an empty server appear at an address, and often the one before it again, at any moment of the repair. Either the machine
// boots with another volume, or the name moves, and some proxies stay with the server that they know. New proxies keep replacing the others.
func (r *routine) swapVolumes(seat int) {
	if r.persistence == voting.None {
		r.reboot(seat)
		return
	}
	nameMoves := r.random.IntN(2) == 0
	all := []*model{r.file.servers[seat]}
	for step := range 1 + r.random.IntN(3) {
		old := r.file.servers[seat]
		var next *model
		if step > 0 && r.random.IntN(4) > 0 {
			r.jobs["earlier volume"]++
			next = all[step-1]
		} else {
			next = r.twinOf(old)
		}
		all = append(all, next)
		r.swap(old, next, nameMoves)
		r.useSeat(next, all)
	}
	r.keepOnly(r.file.servers[seat], all)
}

func (r *routine) swap(old, next *model, nameMoves bool) {
	r.log("the address of server %d goes from %s to %s", old.index, old.runID, next.runID)
	if nameMoves {
		r.jobs["moved name"]++
	} else {
		r.stopServer(old)
	}
	if next.isStopped {
		r.startServer(next)
	}
	r.file = r.file.with(old.index, next)
	stays := r.serving[r.random.IntN(len(r.serving))]
	for _, p := range r.sidecars {
		if !nameMoves || p != stays {
			r.redirect(p, next)
		}
	}
}

// useSeat lets a repair begin or end, and starts proxies that know nothing of it. With isRough, other servers reboot meanwhile, so that the
// seat's vote matters.
func (r *routine) useSeat(s *model, all []*model) {
	if r.random.IntN(3) == 0 {
		for end := r.now + time.Second; s.value(voting.RepairKey) == "" && r.now < end; {
			r.pass(time.Millisecond)
		}
		r.pass(r.upTo(4*time.Millisecond + 8*s.slowness))
		return
	}
	r.pass(r.upTo(time.Second))
	for _, p := range slices.Clone(r.serving) {
		if r.random.IntN(3) > 0 {
			r.jobs["new proxy"]++
			r.reload(p)
		}
	}
	r.await("the other servers", func() bool { // a new proxy may have begun with the seat's server and one more
		return !slices.ContainsFunc(r.serving, func(p *sidecar) bool {
			return slices.ContainsFunc(r.file.servers, func(other *model) bool { return other != s && p.set.Barred(other.index, voting.Vote) != "" })
		})
	})
	if stale := all[r.random.IntN(len(all))]; !stale.isStopped { // a name server has kept an earlier answer
		r.redirect(r.sidecars[len(r.sidecars)-1], stale)
	}
	if r.isRough {
		r.reboot((s.index + 1 + r.random.IntN(len(r.file.servers)-1)) % len(r.file.servers))
	}
}

// keepOnly stops the other servers of a seat. If the status says so, it empties the one that stays, but never the latest.
func (r *routine) keepOnly(kept *model, all []*model) {
	for _, s := range all {
		if s != kept && !s.isStopped {
			r.stopServer(s)
		}
	}
	for _, p := range r.sidecars {
		r.redirect(p, kept)
	}
	isBusy := func(p *sidecar) bool { // with the repair of another server, or with the news of it
		return p.paused || slices.ContainsFunc(p.set.Status().Servers, func(s voting.ServerStatus) bool { return s.State == voting.StateRepair })
	}
	r.await("the end of all repairs", func() bool { return !slices.ContainsFunc(r.sidecars, isBusy) })
	r.pass(time.Second)
	isBarred := func() bool {
		return slices.ContainsFunc(r.serving, func(p *sidecar) bool { return isSuperseded(p, kept) })
	}
	r.await("the seat's vote", func() bool { return isBarred() || r.allVote() })
	if isBarred() && slices.ContainsFunc(all, func(s *model) bool { return s.value(voting.FloorKey) > kept.value(voting.FloorKey) }) {
		r.jobs["emptied as advised"]++
		kept.wipe()
	}
}

// repairedTwin has an empty server repaired in the place of C, which runs on. It returns the proxy that did it.
func (s *stage) repairedTwin() (*sidecar, *model) {
	d := s.twinOf(s.c)
	p := s.proxyWith(s.file.with(2, d))
	s.settle()
	return p, d
}

func TestNewProxyDoesNotCountASupersededServer(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	current, _ := s.repairedTwin()
	s.cut(current, s.a)
	s.expect("B and D", current, "INCR n:a", ":1")
	s.expect("B and D", current, "SET lock:a t NX PX 1000", "+OK")
	s.stopSidecar(current)
	s.stopServer(s.b)

	identity := s.c.value(voting.IdentityKey)
	fresh := s.proxyWith(s.file)
	s.expect("A and C", fresh, "SET lock:a u NX PX 1000", "-NOQUORUM")
	s.expect("A and C", fresh, "INCR n:a", "-NOQUORUM")
	s.startServer(s.b)
	if s.settle(); !isSuperseded(fresh, s.c) || s.c.value(voting.IdentityKey) != identity {
		t.Errorf("C has the identity %q, and %s", s.c.value(voting.IdentityKey), fresh.set.Barred(2, voting.Register))
	}

	s.c.wipe()
	s.settle()
	s.cut(fresh, s.b)
	s.expect("A and the repaired C", fresh, "INCR n:a", ":2")
}

// The proxy has missed the repair. C gives its vote before A tells it.
func TestVoteOfASupersededServerIsNotCounted(t *testing.T) {
	for line, taken := range map[string]string{"SET lock:a u NX PX 1000": "SET lock:a t NX PX 1000", "INCR n:a": "INCR n:a"} {
		s := newStage(t, voting.FsyncAlways)
		old := s.proxyWith(s.file)
		s.cut(old, s.b)
		s.expect("its scripts are loaded", old, "SET lock:b u NX PX 1000", "+OK")
		old.pause()
		current, _ := s.repairedTwin()
		s.cut(current, s.a)
		s.expect("B and D", current, taken, "")
		s.a.slowness, old.paused, old.deferred = time.Millisecond, false, nil // so it has no time for an examination
		s.expect("A and C", old, line, "-")
	}
}

// Another proxy goes on counting on A and C. Whatever it gets until A is told, the copy must have.
func TestRepairShutsOutTheEarlierServerBeforeItCopies(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	old := s.proxyWith(s.file)
	s.cut(old, s.b)
	s.expect("before the repair", old, "INCR n:a", ":1")
	s.unordered = true
	s.holdsBack = func(args []string) time.Duration {
		if slices.Contains(args, voting.RepairsScript.Text) || slices.Contains(args, voting.RepairsScript.SHA) {
			return 300 * time.Millisecond
		}
		return 0
	}
	d := s.twinOf(s.c)
	current := s.proxyWith(s.file.with(2, d))
	s.until(func() bool { return d.value(voting.FloorKey) != "" })
	s.pass(100 * time.Millisecond)
	s.expect("before the copy", old, "INCR n:a", ":2")
	s.until(func() bool { return d.registers.Keys["__ringmain:c:n:a"] != "" })
	current.pause()
	s.expect("after the copy", old, "INCR n:a", "-")
	current.resume()
	s.pass(voting.RepairHold)
	s.settle()
	s.cut(current, s.a)
	s.expect("B and D", current, "GET n:a", "$1\r\n2")
}

// D is half repaired when E takes its place. E votes, and is lost. What D has copied is outdated by then.
func TestRepairBeginsAnewAfterAnotherServerHadTheSeat(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	d := s.twinOf(s.c)
	first := s.proxyWith(s.file.with(2, d))
	s.expect("before the repair", first, "INCR n:a", ":1")
	for d.registers.Keys["__ringmain:c:n:a"] == "" {
		s.pass(50 * time.Microsecond)
	}
	s.stopSidecar(first)

	second, _ := s.repairedTwin()
	s.cut(second, s.a)
	s.expect("B and E", second, "INCR n:a", ":2")
	s.stopSidecar(second)

	third := s.proxyWith(s.file.with(2, d))
	s.settle()
	s.cut(third, s.b)
	s.expect("A and D", third, "INCR n:a", ":3")
}

// Earlier releases leave a repair's number on the repaired server only.
func TestRepairByAnEarlierReleaseCounts(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	first, d := s.repairedTwin()
	s.stopSidecar(first)
	known := map[*model]map[string]entry{s.a: maps.Clone(s.a.keys), s.b: maps.Clone(s.b.keys)}
	second, e := s.repairedTwin()
	s.stopSidecar(second)
	s.a.keys, s.b.keys = known[s.a], known[s.b]
	delete(e.keys, voting.RepairsKey)

	current := s.proxyWith(s.file.with(2, e))
	s.cut(current, s.a)
	s.expect("B and E", current, "INCR n:a", ":1")
	current.wires[0].cut = false
	s.settle()
	s.stopServer(s.b)
	s.expect("A and D", s.proxyWith(s.file.with(2, d)), "INCR n:a", "-NOQUORUM")
}

// A is repaired, too, and no proxy has had the time to tell it more.
func TestRepairedServerKnowsOfEarlierRepairs(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	current, _ := s.repairedTwin()
	s.a.wipe()
	s.until(func() bool { return s.a.value(voting.IdentityKey) != "" })
	s.stopSidecar(current)
	s.stopServer(s.b)
	s.expect("A and C", s.proxyWith(s.file), "INCR n:a", "-NOQUORUM")
}
