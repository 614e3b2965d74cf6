package lock

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/tier"
)

// routine is an operator who works on a site, one job after the other, while a leader holds a lock and other clients count and compete.
// If that is all that happens, the leader must keep its lock and its number, and each INCR must succeed. With isRough, networks and proxies
// fail meanwhile, so the clients only have to be safe, and to succeed again at the end.
type routine struct {
	*site
	*checker
	isRough bool
	// serving has the proxies that get clients.
	serving []*sidecar
	// mayFail is set while commands may fail without isRough.
	mayFail, isOver bool
	// former has the server that each seat had before, or nil.
	former []*model
	// numbers has those that the counter has returned, highest the largest of them, and sent counts the commands.
	numbers       map[int64]bool
	highest, sent int64
	jobs          map[string]int
	trace         bool
}

var routineJobs = []struct {
	name string
	run  func(r *routine, seat int)
}{
	{"reboot", (*routine).reboot},
	{"reboot", (*routine).reboot},
	{"patterns", (*routine).changePatterns},
	{"replace", (*routine).replace},
	{"replace", (*routine).replace},
	{"wipe", func(r *routine, seat int) { r.file.servers[seat].wipe() }},
	{"volumes", (*routine).swapVolumes},
	{"volumes", (*routine).swapVolumes},
	{"volumes", (*routine).swapVolumes},
}

// Each seed is a site with a few jobs. RINGMAIN_TRACE_SEED=N prints the events of one seed.
func TestLocksAndCountersOutlastRoutineWork(t *testing.T) {
	first, seeds := tier.FirstSeed(t), tier.Seeds(200, 100_000)
	if one, err := strconv.ParseUint(os.Getenv("RINGMAIN_TRACE_SEED"), 10, 64); err == nil {
		first, seeds = one, 1
	}
	defer debug.SetGCPercent(debug.SetGCPercent(2000)) // collect garbage rarely, since the live heap is small
	var mu sync.Mutex
	var total checker
	numbers, jobs := 0, map[string]int{}
	forSeeds(first, seeds, func(seed uint64) {
		r := newRoutine(seed)
		r.run()
		mu.Lock()
		defer mu.Unlock()
		if len(r.found) > 0 {
			t.Errorf("seed %d: %s", seed, r.found[0])
		}
		total.grants, total.extended, numbers = total.grants+r.grants, total.extended+r.extended, numbers+len(r.numbers)
		for name, n := range r.jobs {
			jobs[name] += n
		}
	})
	t.Logf("%d seeds from %d: %d grants, %d extensions, %d numbers; jobs %v", seeds, first, total.grants, total.extended, numbers, jobs)
	if seeds > 1 && (total.grants < seeds || total.extended < 5*seeds || numbers < 5*seeds) {
		t.Error("too few commands have succeeded for a meaningful test")
	}
}

func newRoutine(seed uint64) *routine {
	persistence := []voting.Persistence{voting.FsyncAlways, voting.FsyncAlways, voting.FsyncAlways, voting.None}[seed/2%4]
	st := newSite(seed, []int{3, 3, 3, 3, 5}[seed%5], persistence)
	r := &routine{
		site: st, checker: &checker{w: st.world, locks: map[string]*lockState{}}, isRough: seed%2 == 1, former: make([]*model, len(st.servers)),
		numbers: map[int64]bool{}, jobs: map[string]int{}, trace: os.Getenv("RINGMAIN_TRACE_SEED") == fmt.Sprint(seed),
	}
	r.delay = func() time.Duration { return 50*time.Microsecond + r.upTo(400*time.Microsecond) }
	r.unordered = r.isRough
	if slowness := []time.Duration{0, 0, 0, 20, 80}[r.random.IntN(5)] * time.Millisecond; slowness > 0 {
		r.jobs["slow servers"]++
		for _, s := range r.servers {
			s.slowness = []time.Duration{slowness, slowness, 0}[r.random.IntN(3)]
		}
	}
	return r
}

func (r *routine) upTo(most time.Duration) time.Duration {
	return time.Duration(r.random.Int64N(int64(most)))
}

func (r *routine) log(format string, args ...any) {
	if r.trace {
		fmt.Printf("%v %s\n", r.now-chaosStart, fmt.Sprintf(format, args...))
	}
}

// await lets time pass until condition holds. It reports a lack of progress after a minute.
func (r *routine) await(what string, condition func() bool) {
	for end := r.now + time.Minute; !condition() && len(r.found) == 0; r.pass(50 * time.Millisecond) {
		if r.now > end {
			r.fail("still waiting for %s: %s", what, r.serving[0].set.Missing(voting.Vote))
		}
	}
}

func (r *routine) run() {
	r.serving = []*sidecar{r.startSidecar(r.file), r.startSidecar(r.file)}
	r.await("the start", r.allVote)
	(&applicant{routine: r, id: &client{}, key: "lock:leader", keeps: true}).acquire()
	r.await("the leader", func() bool { return r.extended > 0 && r.isWhole() })
	(&applicant{routine: r, id: &client{index: 1}, key: "lock:leader"}).acquire()
	r.count()
	if r.isRough {
		r.count()
		(&applicant{routine: r, id: &client{index: 2}, key: "job:a"}).acquire()
		(&applicant{routine: r, id: &client{index: 3}, key: "job:a"}).acquire()
		r.disturb()
	}
	for range 2 {
		job, seat := routineJobs[r.random.IntN(len(routineJobs))], r.random.IntN(len(r.file.servers))
		r.log("JOB %s, seat %d", job.name, seat)
		r.jobs[job.name]++
		job.run(r, seat)
		r.pass(100 * time.Millisecond)
		r.await("all servers to vote", r.isWhole)
	}
	r.isOver = true
	extended, counted := r.extended, len(r.numbers)
	r.await("the clients", func() bool {
		return r.extended > extended && (len(r.numbers) > counted || r.persistence == voting.None)
	})
}

// allVote reports whether all servers vote for all proxies that serve.
func (r *routine) allVote() bool {
	for seat, s := range r.file.servers {
		isBarred := func(p *sidecar) bool { return p.set.Barred(seat, voting.Vote) != "" }
		// A new proxy only knows the uptime to within two seconds.
		mayLackLocks := r.persistence == voting.None && s.Now().Wall-s.started < r.shared(r.file).LockLife+2*time.Second
		if mayLackLocks || s.value(voting.IdentityKey) == "" || s.value(voting.QuarantineKey) != "" || slices.ContainsFunc(r.serving, isBarred) {
			return false
		}
	}
	return true
}

// isWhole is what `ringmain status --wait` waits for.
func (r *routine) isWhole() bool {
	first := parseCompanion(r.file.servers[0].value(companionPrefix + "lock:leader"))
	lacksLock := func(s *model) bool {
		own := parseCompanion(s.value(companionPrefix + "lock:leader"))
		endsEarly := (time.Duration(r.file.servers[0].pttl("lock:leader")-s.pttl("lock:leader")) * time.Millisecond).Abs() > siteTTL/5
		return own.grant == "" || own.grant != first.grant || own.fence != first.fence || endsEarly
	}
	return r.allVote() && (r.isRough || r.mayFail || !slices.ContainsFunc(r.file.servers, lacksLock))
}

func (r *routine) reboot(seat int) {
	s := r.file.servers[seat]
	r.stopServer(s)
	r.pass(100*time.Millisecond + r.upTo(2*siteTTL))
	r.startServer(s)
}

func (r *routine) changePatterns(int) {
	next := r.file
	if next.jobTTL = []time.Duration{0, siteTTL, 2 * siteTTL}[r.random.IntN(3)]; next.jobTTL == r.file.jobTTL {
		next.hasSerials = !next.hasSerials
	}
	r.mayFail = r.mayFail || (voting.Change{From: r.shared(r.file), To: r.shared(next)}).Pause() > 0
	r.deploy(next)
}

// replace gives a seat a new server, or its former one. The replaced server runs on, is dead, or returns with its data.
func (r *routine) replace(seat int) {
	old, next := r.file.servers[seat], r.former[seat]
	if next == nil {
		next = r.newServer(seat)
		next.slowness = old.slowness
	}
	if r.random.IntN(3) > 0 {
		r.stopServer(old)
		r.after(r.upTo(4*time.Second), func() { r.startServer(old) })
	}
	isFormer := next == r.former[seat]
	r.former[seat] = old
	r.deploy(r.file.with(seat, next))
	if isFormer { // as the status advises, but not at once
		r.jobs["change back"]++
		r.pass(r.upTo(time.Second))
		next.wipe()
	}
}

// deploy changes the servers and the proxies. Each proxy may follow as soon as it reaches one server with the change.
func (r *routine) deploy(next siteFile) {
	from, isStaggered := r.file, r.random.IntN(2) == 0
	r.file = next
	waiting := slices.Clone(r.serving)
	for seat, s := range next.servers {
		if s != from.servers[seat] {
			continue
		}
		if err := r.change(s, from, next); err != nil && !errors.Is(err, voting.ErrNoIdentity) {
			r.fail("server %d cannot be changed: %v", seat, err)
		}
		r.log("server %d is changed", seat)
		r.pass(r.upTo(2 * time.Millisecond))
		if isStaggered && len(waiting) > 1 {
			r.reload(waiting[0])
			waiting = waiting[1:]
		}
	}
	for _, p := range waiting {
		r.pass(r.upTo(time.Second))
		r.reload(p)
	}
}

// reload replaces a proxy by one with the latest file. With isRough, the old one may keep some clients for a long time.
func (r *routine) reload(old *sidecar) {
	p := r.startSidecar(r.file)
	r.await("a new proxy", p.set.Works)
	r.log("a proxy is reloaded")
	r.serving[slices.Index(r.serving, old)] = p
	lingers := time.Second
	if r.isRough {
		lingers = r.upTo(8 * time.Second)
	}
	r.after(lingers, func() {
		old.set.Refill = nil // the mark of a repair would outlast its proxy by ten seconds
		r.stopWhenIdle(old)
	})
}

func (r *routine) stopWhenIdle(p *sidecar) {
	if slices.ContainsFunc(p.set.Status().Servers, func(s voting.ServerStatus) bool { return s.State == voting.StateRepair }) ||
		p.engine.Stats().InProgress+p.counters.Stats().Waiting > 0 {
		r.after(100*time.Millisecond, func() { r.stopWhenIdle(p) })
		return
	}
	r.stopSidecar(p)
}

// disturb cuts links and pauses proxies, until the end.
func (r *routine) disturb() {
	if r.isOver {
		return
	}
	r.after(r.upTo(time.Second), r.disturb)
	p, lasts := r.sidecars[r.random.IntN(len(r.sidecars))], r.upTo(time.Second)
	if !slices.Contains(r.serving, p) {
		lasts *= 5
	}
	switch w := p.wires[r.random.IntN(len(p.wires))]; {
	case r.random.IntN(4) == 0 && !p.paused:
		p.pause()
		r.after(lasts, p.resume)
	case !w.cut:
		w.cut = true
		r.after(lasts, func() {
			w.cut = false
			p.do(func() { w.lose(w.connection) })
		})
	}
}

// send passes a command to a proxy. reply gets "-gone" if there is none in time.
func (r *routine) send(p *sidecar, line string, reply func(text string)) {
	answered := false
	answer := func(text string) {
		if !answered {
			answered = true
			r.log("%s: %q", line, text)
			reply(text)
		}
	}
	p.do(func() { p.send(line, answer) })
	if r.isRough {
		r.after(clientTimeout, func() { answer("-gone") })
	}
}

func (r *routine) anyProxy() *sidecar {
	if r.isRough {
		return r.sidecars[r.random.IntN(len(r.sidecars))]
	}
	return r.serving[r.random.IntN(len(r.serving))]
}

// count draws numbers, each of which must exceed all that were returned before its command.
func (r *routine) count() {
	if r.persistence == voting.None {
		return
	}
	before := r.highest
	r.sent++
	r.send(r.anyProxy(), "INCR n:a", func(text string) {
		r.after(r.upTo(800*time.Millisecond), r.count)
		if text[0] != ':' {
			if !r.isRough {
				r.fail("INCR fails: %s", text)
			}
			return
		}
		n := parseInt(text)
		if r.numbers[n] || n <= before || n > r.sent {
			r.fail("INCR returns %d, after %d and %d commands", n, before, r.sent)
		}
		r.numbers[n], r.highest = true, max(r.highest, n)
	})
}

// applicant takes a lock for as long as its proxy allows. With keeps, it extends it for ever.
type applicant struct {
	*routine
	id    *client
	key   string
	keeps bool

	tokens int
	held   *claim
}

func (a *applicant) token() string { return fmt.Sprint("t", a.id.index, "-", a.tokens) }

func (a *applicant) acquire() {
	p, ttl := a.anyProxy(), siteTTL
	if a.key == "job:a" {
		ttl = p.file.jobTTL
	}
	if ttl == 0 {
		a.after(time.Second, a.acquire)
		return
	}
	a.tokens++
	a.send(p, fmt.Sprintf("RINGMAIN.LOCK %s %s PX %s", a.key, a.token(), millis(ttl)), func(text string) {
		if !strings.HasPrefix(text, "*3\r\n:1\r\n") {
			a.after(a.upTo(time.Second), a.acquire)
			return
		}
		parts := strings.Split(text, "\r\n")
		validity := time.Duration(parseInt(parts[3])) * time.Millisecond
		a.held = a.granted(a.id, a.key, a.now+validity)
		if fence := parseInt(parts[2]); fence > 0 {
			a.numbered(a.held, fence)
		}
		if a.keeps {
			a.extend()
		} else {
			a.after(validity+a.upTo(2*time.Second), a.acquire)
		}
	})
}

func (a *applicant) extend() {
	a.send(a.anyProxy(), fmt.Sprintf("RINGMAIN.EXTEND %s %s PX %s", a.key, a.token(), millis(siteTTL)), func(text string) {
		isExtended := strings.HasPrefix(text, ":1") && a.held.valid(a.now)
		if isExtended {
			a.extended++
			a.held = a.granted(a.id, a.key, a.now+siteTTL)
			a.grants--
		}
		switch {
		case !isExtended && !a.isRough && !a.mayFail:
			a.fail("the leader's extension gets %s", text)
		case !a.held.valid(a.now):
			a.acquire()
		default:
			a.after(siteTTL/3, a.extend)
		}
	})
}
