package lock

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
)

// stage is a site for a scripted test. Its servers are A, B and C.
type stage struct {
	*site
	t       *testing.T
	a, b, c *model
}

func newStage(t *testing.T, persistence voting.Persistence) *stage {
	st := newSite(1, 3, persistence)
	return &stage{st, t, st.servers[0], st.servers[1], st.servers[2]}
}

// proxyWith starts a proxy, and gives it time to examine the servers.
func (s *stage) proxyWith(f siteFile) *sidecar {
	p := s.startSidecar(f)
	s.pass(10 * time.Millisecond)
	return p
}

func (s *stage) changeAll(from, to siteFile, servers ...*model) {
	s.t.Helper()
	for _, server := range servers {
		if err := s.change(server, from, to); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *stage) expect(what string, p *sidecar, line, want string) {
	s.t.Helper()
	got := ""
	p.do(func() { p.send(line, func(reply string) { got = reply }) })
	if s.until(func() bool { return got != "" }); !strings.HasPrefix(got, want) {
		s.t.Errorf("%s: %s gets %q, want %q", what, line, got, want)
	}
}

func (s *stage) cut(p *sidecar, server *model) {
	w := p.wires[server.index]
	w.cut = true
	w.lose(w.connection)
}

// replaceC returns the file in which a new server has the seat of C. Its repair alone would bar C, and so hide faults of the change.
func (s *stage) replaceC() (next siteFile, d *model) {
	d = s.newServer(2)
	for _, server := range s.servers {
		server.hidesRepairs = true
	}
	return s.file.with(2, d), d
}

// settle outlasts a repair and its quarantine.
func (s *stage) settle() { s.pass(8 * time.Second) }

func TestChangeOnlyCostsTheKeysThatItConcerns(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	withJobs := s.file
	withJobs.jobTTL, withJobs.hasSerials = siteTTL, true
	old, early := s.proxyWith(s.file), s.proxyWith(withJobs)
	s.pass(2 * time.Second)
	s.expect("before the change", early, "SET job:a t NX PX 500", "-LOCKSET")
	s.expect("before the change", early, "INCR serial:a", "-LOCKSET")
	s.expect("before the change", early, "INCR n:a", ":1")
	if s.pass(2 * time.Second); early.set.Status().Difference != voting.OtherPatterns || early.set.Usable() || old.set.Status().Dissenter != early.set.Proxy {
		t.Errorf("the proxies report the difference %q, and the dissenter %q", early.set.Status().Difference, old.set.Status().Dissenter)
	}

	s.changeAll(s.file, withJobs, s.a, s.b, s.c)
	s.expect("at once after it", old, "SET lock:a t NX PX 500", "+OK")
	s.expect("at once after it", old, "INCR n:a", ":2")
	s.pass(time.Second)
	s.expect("while the others read it", early, "SET job:a t NX PX 500", "-LOCKSET this key is new")
	s.expect("while the others read it", early, "SET lock:b t NX PX 500", "+OK")
	s.pass(voting.ReadingTime)
	s.expect("after it", early, "SET job:a t NX PX 500", "+OK")

	s.changeAll(withJobs, s.file, s.a, s.b, s.c)
	s.expect("a removed counter", early, "INCR serial:a", "-")
	s.expect("a removed lock", early, "SET job:b t NX PX 500", "-")
	s.expect("after the removal", early, "INCR n:a", ":3")
	if s.stopSidecar(early); !s.until(func() bool { return old.set.Status().Dissenter == "" }) {
		t.Error("a proxy that has stopped is still reported")
	}
}

func TestShorterMaxTTLWaitsForTheLongerLocks(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	long, short := s.file, s.file
	long.jobTTL, short.jobTTL = 30*time.Second, siteTTL
	s.changeAll(s.file, long, s.a, s.b, s.c)
	holder := s.proxyWith(long)
	s.cut(holder, s.c)
	s.expect("the holder", holder, "SET job:a t NX PX 30000", "+OK")
	s.changeAll(long, short, s.a, s.b, s.c)
	s.a.wipe()
	rival := s.proxyWith(short)
	s.settle()
	s.expect("the rival", rival, "SET job:a u NX PX 500", "-NOQUORUM")
}

// With its short quarantine, the repaired server would vote too early once it has got the change, too.
func TestOnlyAProxyWithTheSettingsOfTheMajorityRepairs(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	long := s.file
	long.jobTTL = 30 * time.Second
	s.proxyWith(s.file)
	s.changeAll(s.file, long, s.a, s.b, s.c)
	s.a.wipe()
	if s.settle(); s.a.value(voting.IdentityKey) != "" {
		t.Error("the proxy with the old file has repaired the server")
	}
}

func TestRepairEndsIfTheSettingsChangeMeanwhile(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	long := s.file
	long.jobTTL = 30 * time.Second
	s.proxyWith(s.file)
	s.a.wipe()
	s.until(func() bool { return s.a.value(voting.RepairKey) != "" })
	s.changeAll(s.file, long, s.b, s.c)
	if s.settle(); s.a.value(voting.IdentityKey) != "" {
		t.Error("the server has got the old settings")
	}
}

func TestOutvotedProxyInitialisesNoServer(t *testing.T) {
	s := newStage(t, voting.None)
	long := s.file
	long.jobTTL = 30 * time.Second
	s.proxyWith(s.file)
	s.changeAll(s.file, long, s.a, s.b, s.c)
	s.pass(time.Second)
	s.a.wipe()
	if s.settle(); s.a.value(voting.IdentityKey) != "" {
		t.Error("the server has got the old settings")
	}
}

func TestReplacedServerIsNeverCountedAgain(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	old := s.proxyWith(s.file)
	s.expect("before the change", old, "INCR n:a", ":1")
	next, d := s.replaceC()
	s.changeAll(s.file, next, s.a, s.b)
	s.expect("the old file, at once", old, "SET lock:b t NX PX 1000", "+OK")
	s.expect("the old file", old, "INCR n:a", ":2")
	if old.set.Status().Difference != voting.OtherList {
		t.Errorf("the old proxy reports the difference %q", old.set.Status().Difference)
	}
	current := s.proxyWith(next)
	s.settle()
	s.cut(current, s.a)
	s.cut(old, s.b)
	s.expect("B and D", current, "SET lock:a t NX PX 1000", "+OK")
	s.expect("A and C", old, "SET lock:a u NX PX 1000", "-")
	s.expect("B and D", current, "INCR n:a", ":3")

	s.changeAll(next, s.file, s.a, s.b)
	s.stopServer(d)
	back := s.proxyWith(s.file)
	s.settle()
	s.cut(back, s.b)
	s.expect("A and C, listed again", back, "INCR n:a", "-")
	back.wires[1].cut = false
	s.c.wipe()
	s.settle()
	s.cut(back, s.b)
	s.expect("A and the repaired C", back, "INCR n:a", ":4")
}

// The proxy has missed the change. C gives its vote before A tells it.
func TestVotesOfTwoErasAreNotCounted(t *testing.T) {
	for line, taken := range map[string]string{"SET lock:a u NX PX 1000": "SET lock:a t NX PX 1000", "INCR n:a": "INCR n:a"} {
		for _, changesBack := range []bool{false, true} {
			s := newStage(t, voting.FsyncAlways)
			old := s.proxyWith(s.file)
			s.cut(old, s.b)
			s.expect("its scripts are loaded", old, "SET lock:b u NX PX 1000", "+OK")
			old.pause()
			next, _ := s.replaceC()
			s.changeAll(s.file, next, s.a, s.b)
			current := s.proxyWith(next)
			s.settle()
			s.cut(current, s.a)
			s.expect("B and D", current, taken, "")
			if changesBack {
				s.changeAll(next, s.file, s.a, s.b)
			}
			s.a.slowness, old.paused, old.deferred = time.Millisecond, false, nil // so it has no time for an examination
			s.expect("A and C", old, line, "-")
		}
	}
}

// A read asks two servers first, which depend on the key. If these are C and the hanging B, it asks A after another command has told the proxy.
func TestReadOfACounterStaysInItsEra(t *testing.T) {
	for _, key := range []string{"n:a", "n:b", "n:c", "n:d", "n:e", "n:f"} {
		s := newStage(t, voting.FsyncAlways)
		old := s.proxyWith(s.file)
		old.pause()
		next, _ := s.replaceC()
		s.changeAll(s.file, next, s.a, s.b)
		current := s.proxyWith(next)
		s.settle()
		s.cut(current, s.a)
		s.expect("B and D", current, "INCR "+key, ":1")
		s.b.pause()
		old.paused, old.deferred = false, nil
		old.send("GET lock:a", func(string) {})
		s.expect("A and C", old, "GET "+key, "-")
	}
}

// D and E still have the old list, so a proxy with that list can count them with the replaced server.
func TestNewServerWaitsUntilAMajorityKnowsItsTurn(t *testing.T) {
	st := newSite(1, 5, voting.FsyncAlways)
	s := &stage{site: st, t: t}
	fresh := s.newServer(0)
	next := s.file.with(0, fresh)
	s.changeAll(s.file, next, s.servers[1], s.servers[2])
	p := s.proxyWith(next)
	s.expect("the servers that both lists have", p, "INCR n:a", ":1")
	if s.settle(); fresh.value(voting.IdentityKey) != "" {
		t.Error("the new server is repaired too early")
	}
	s.changeAll(s.file, next, s.servers[3])
	if s.settle(); p.set.Barred(0, voting.Vote) != "" || len(p.set.Status().Lagging) != 1 {
		t.Errorf("the new server %s, and %q lag", p.set.Barred(0, voting.Vote), p.set.Status().Lagging)
	}
}

func TestServerThatInitialisesItselfWaitsForTheLocksOfTheReplacedOne(t *testing.T) {
	s := newStage(t, voting.None)
	old := s.proxyWith(s.file)
	s.cut(old, s.b)
	next, _ := s.replaceC()
	s.changeAll(s.file, next, s.b)
	current := s.proxyWith(next)
	s.settle()
	s.expect("A and C", old, "SET lock:a t NX PX 1000", "+OK")
	s.expect("B and D", current, "SET lock:a u NX PX 1000", "$-1")

	s.pass(2 * time.Second)
	s.expect("A and C", old, "SET lock:a t NX PX 1000", "+OK")
	s.changeAll(s.file, next, s.a)
	if s.pass(2 * time.Second); current.set.Barred(2, voting.Vote) == "" {
		t.Error("D votes without a quarantine")
	}
	if s.settle(); current.set.Barred(2, voting.Vote) != "" {
		t.Errorf("D %s", current.set.Barred(2, voting.Vote))
	}
}

func TestExtensionWaitsForAMajorityThatIsJustBeingExamined(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	s.expect("the first proxy", s.proxyWith(s.file), "SET lock:a t NX PX 1000", "+OK")
	s.expect("a new proxy", s.startSidecar(s.file), "RINGMAIN.EXTEND lock:a t PX 1000", ":1")
}

func TestExtensionOfANewProxyWaitsForTheSlowServerThatHasTheLock(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	first := s.proxyWith(s.file)
	s.cut(first, s.c)
	s.expect("A and B", first, "SET lock:a t NX PX 1000", "+OK")
	s.b.slowness = 80 * time.Millisecond
	s.expect("a proxy that has only examined A and C", s.proxyWith(s.file), "RINGMAIN.EXTEND lock:a t PX 1000", ":1")
}

func TestHeldLockOutlastsTheNewsOfAReplacedServer(t *testing.T) {
	for line, want := range map[string]string{"RINGMAIN.EXTEND lock:a t PX 1000": ":1", "GET lock:a": "$1\r\nt", "DELIFEQ lock:a t": ":1"} {
		s := newStage(t, voting.FsyncAlways)
		old := s.proxyWith(s.file)
		s.expect("before the change", old, "SET lock:a t NX PX 1000", "+OK")
		next, _ := s.replaceC()
		s.changeAll(s.file, next, s.a, s.b)
		s.expect("at once after it", old, line, want)
	}
}

// Changes only reach a majority, so one of the other two servers answers a read with an old value.
func TestCountersDoNotWaitForAHangingServer(t *testing.T) {
	for seat := range 3 {
		s := newStage(t, voting.FsyncAlways)
		s.iteration = 0 // only the waits for servers count
		p := s.proxyWith(s.file)
		s.expect("all servers", p, "INCR n:a", ":1")
		s.servers[seat].pause()
		began := s.now
		if s.expect("two servers", p, "GET n:a", "$1\r\n1"); s.now-began > 100*time.Millisecond {
			t.Errorf("while server %d hangs, a read takes %v", seat, s.now-began)
		}
	}
}

func TestExtensionTurnsToAServerThatHasJustReturned(t *testing.T) {
	s := newStage(t, voting.FsyncAlways)
	p := s.proxyWith(s.file)
	s.pass(voting.ReconnectTime)
	s.expect("all servers", p, "SET lock:a t NX PX 1000", "+OK")
	s.pass(time.Millisecond)
	s.stopServer(s.c)
	s.pass(time.Millisecond)
	s.b.pause()
	s.startServer(s.c)
	s.expect("while C returns and B hangs", p, "RINGMAIN.EXTEND lock:a t PX 1000", ":1")
}

func TestProxiesShareACounterOnUnequalServers(t *testing.T) {
	for lead := range 16 {
		s := newStage(t, voting.FsyncAlways)
		first, second := s.proxyWith(s.file), s.proxyWith(s.file)
		s.stopServer(s.c)
		s.b.slowness = 160 * time.Millisecond
		other := ""
		first.send("INCR n:a", func(reply string) { other = reply })
		s.pass(time.Duration(lead) * 20 * time.Millisecond)
		s.expect("two at once", second, "INCR n:a", ":")
		if s.until(func() bool { return other != "" }); other[0] != ':' {
			t.Errorf("two at once: the first gets %q", other)
		}
	}
}
