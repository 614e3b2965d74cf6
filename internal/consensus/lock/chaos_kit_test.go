package lock

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"ringmain/internal/consensus/voting"
)

// chaos is a quorum with random faults: servers that lose their data (at most a minority at a time, until they
// have recovered), pauses, partitions, clocks that drift or are set, and proxies that crash. Its clients compete
// for a few locks.
type chaos struct {
	*network
	*checker
	mutant  string
	proxies []*proxy
	clients []*client
	locks   []string
	// lossy and stepped have the times until which each server counts as faulty: lossy because it has lost locks,
	// stepped because its clock was set.
	lossy, stepped []time.Duration
	dumps          []map[string]entry
	spike          float64       // share of messages that are slow
	pace           time.Duration // factor for the pauses of clients and between faults
	end            time.Duration
	faults         map[string]int
	trace          bool
}

const (
	chaosMaxTTL = 2 * time.Second
	// recovery is how long a server counts as faulty after it has lost locks. By then, every proxy has ended its
	// quarantine.
	recovery = 7 * time.Second
	// chaosStart is the simulated time at the beginning. It is large, so that no clock can be set to a negative time.
	chaosStart = 400_000 * time.Hour
	// clientTimeout is how long a client waits for a reply.
	clientTimeout = 3 * time.Second
	// fastest is the highest speed of a clock. The slowest is 1, so all are within the drift factor.
	fastest = 1.0099
)

// newChaos returns the simulation of a seed. mutant names a fault of the algorithm (see mutants), or is "".
func newChaos(seed uint64, mutant string) *chaos {
	w := &world{now: chaosStart}
	random := rand.New(rand.NewPCG(seed, 8))
	pattern := defaultPattern()
	pattern.MaxTTL = chaosMaxTTL
	pattern.NodeTimeoutFactor = []float64{0.05, 0.005}[random.IntN(2)]
	n := &network{
		world: w, random: random, maxTTL: chaosMaxTTL, fences: &counterFences{w: w},
		persistence: []voting.Persistence{voting.None, voting.FsyncAlways}[random.IntN(2)],
		settings:    Settings{NodeTimeout: 50 * time.Millisecond, Patterns: []Pattern{pattern}},
	}
	c := &chaos{network: n, mutant: mutant, checker: &checker{w: w, locks: map[string]*lockState{}}, faults: map[string]int{},
		trace: os.Getenv("RINGMAIN_TRACE_SEED") == fmt.Sprint(seed)}
	n.delay = c.messageDelay
	n.unordered = seed%3 == 0
	n.impatient = seed%2 == 0
	if seed%5 < 2 {
		n.iteration = 3 * time.Millisecond
	}
	if seed%4 == 1 {
		n.window = 1
	}
	if seed%11 >= 7 && seed%11 <= 9 { // late majorities get further rounds
		n.settings.NodeTimeout, n.settings.Patterns[0].NodeTimeoutFactor = 400*time.Millisecond, 0.25
	}
	c.pace = []time.Duration{1, 4, 16}[random.IntN(3)]
	switch mutant {
	case "no quarantine":
		n.maxTTL = 0
	case "no drift allowance":
		n.settings.Patterns[0].DriftFactor = 0
	}
	c.addServers([]int{3, 3, 3, 5}[random.IntN(4)])
	w.pass(time.Minute)
	for range 2 + random.IntN(2) {
		c.proxies = append(c.proxies, nil)
		c.launch(len(c.proxies) - 1)
	}
	if n.persistence == voting.FsyncAlways {
		n.identify(c.proxies[0].set)
	}
	w.pass(15 * time.Second)
	for i := range 1 + random.IntN(3) {
		c.locks = append(c.locks, fmt.Sprintf("lock:%d", i))
	}
	for i := range 3 + random.IntN(4) {
		c.clients = append(c.clients, &client{chaos: c, index: i, rate: c.rate(), reuses: random.IntN(2) == 0})
	}
	return c
}

func (c *chaos) addServers(count int) {
	for i := range count {
		s := newModel(newMachine(c.world, c.rate(), c.now+time.Duration(c.random.Int64N(int64(time.Hour)))), i)
		s.plainDelete = c.mutant == "release by plain DEL"
		s.noGrant = c.mutant == "rollback of votes that were not created"
		s.noOps = c.mutant == "late deletes that do not look at the op"
		c.servers = append(c.servers, s)
	}
	c.lossy = make([]time.Duration, count)
	c.stepped = make([]time.Duration, count)
	c.dumps = make([]map[string]entry, count)
}

// rate returns a random speed for a clock, often the lowest or highest that is allowed.
func (c *chaos) rate() float64 {
	return []float64{1, fastest, 1 + (fastest-1)*c.random.Float64()}[c.random.IntN(3)]
}

func (c *chaos) messageDelay() time.Duration {
	if c.random.Float64() < c.spike {
		return time.Duration(c.random.Int64N(int64(70 * time.Millisecond)))
	}
	return time.Duration(50+c.random.Int64N(400)) * time.Microsecond
}

func (c *chaos) log(format string, args ...any) {
	if c.trace {
		fmt.Printf("%v ", c.now-chaosStart)
		fmt.Printf(format+"\n", args...)
	}
}

// launch starts proxy i on a new machine.
func (c *chaos) launch(i int) {
	m := newMachine(c.world, c.rate(), c.now+time.Duration(c.random.Int64N(int64(time.Second))))
	p := c.start(m)
	switch c.mutant {
	case "votes that come late count":
		p.engine.clock = stoppedClock{p}
	case "time while a machine is suspended does not count":
		p.engine.clock = monotonicClock{p}
	case "numbers drawn in advance":
		p.engine.fences = &advanceFences{fences: c.fences}
	}
	c.proxies[i] = p
}

// stoppedClock is the fault of a mutant: it always shows the same time, so no operation seems to take long.
type stoppedClock struct{ voting.Clock }

func (s stoppedClock) Now() voting.Instant { return voting.Instant{} }

// monotonicClock is the fault of a mutant: it has no wall clock, so the proxy cannot notice that its machine was
// suspended.
type monotonicClock struct{ voting.Clock }

func (m monotonicClock) Now() voting.Instant {
	return voting.Instant{Monotonic: m.Clock.Now().Monotonic}
}

// advanceFences is the fault of a mutant: it allocates fencing numbers in pairs, and keeps the second one for a later
// lock.
type advanceFences struct {
	fences Fences
	kept   [FenceRegisters]int64
}

func (f *advanceFences) Next(register int, done func(int64, error)) {
	if n := f.kept[register]; n != 0 {
		f.kept[register] = 0
		done(n, nil)
		return
	}
	f.fences.Next(register, func(n int64, err error) {
		f.fences.Next(register, func(later int64, _ error) { f.kept[register] = later })
		done(n, err)
	})
}

// acceptLiveMajority is the fault of a mutant: the engine accepts a majority of the servers that can vote now, instead
// of a majority of all servers.
func (p *proxy) acceptLiveMajority() {
	able := 0
	for i := range p.n.servers {
		if p.set.Barred(i, voting.Vote) == "" {
			able++
		}
	}
	p.engine.majority = able/2 + 1
}

// begin starts clients and faults, for a duration of d.
func (c *chaos) begin(d time.Duration) {
	c.end = c.now + d
	for _, client := range c.clients {
		client.idle()
	}
	c.scheduleFaults()
}

// run simulates clients and faults for d, then ends all faults and lets everything settle.
func (c *chaos) run(d time.Duration) {
	c.begin(d)
	c.pass(d)
	c.spike, c.hangs = 0, nil
	for _, p := range c.proxies {
		if p.paused {
			p.resume()
		}
		for _, w := range p.wires {
			w.cut = false
		}
	}
	for _, s := range c.servers {
		if s.paused {
			s.resume()
		}
	}
	c.pass(30 * time.Second)
}

// scheduleFaults injects faults until the end.
func (c *chaos) scheduleFaults() {
	if c.now >= c.end {
		return
	}
	c.after(time.Duration(c.random.Int64N(int64(c.pace*2*time.Second))), func() {
		c.fault()
		c.scheduleFaults()
	})
}

// mayLose reports whether a server may lose its locks now. Together with this server, the faulty ones must still be a
// minority.
func (c *chaos) mayLose(server int) bool {
	faulty := 1
	for i := range c.servers {
		if i != server && max(c.lossy[i], c.stepped[i]) > c.now {
			faulty++
		}
	}
	return faulty <= len(c.servers)/2
}

// suspend pauses a proxy. Sometimes its monotonic clock stops too, as when a machine is suspended.
func (c *chaos) suspend(p *proxy, d time.Duration) {
	if p.paused || p.crashed {
		return
	}
	p.pause()
	suspended := c.random.IntN(3) == 0
	c.after(d, func() {
		if suspended {
			p.suspended(d)
		}
		if p.paused {
			p.resume()
		}
	})
}

// repair gives a server that has lost its data a new identity and a quarantine, as a real repair does.
func (c *chaos) repair(s *model) {
	if _, ok := s.get(voting.IdentityKey); ok {
		return
	}
	set := c.proxies[0].set
	id := voting.Identity{Set: "set-1", Index: s.index, Nodes: set.Nodes, Generation: fmt.Sprint("g-", c.random.Uint64())}
	s.keys[voting.IdentityKey] = entry{value: id.String()}
	s.keys[voting.SettingsKey] = entry{value: set.Hash}
	if c.mutant != "no quarantine" {
		s.set(voting.QuarantineKey, "1", chaosMaxTTL+chaosMaxTTL/100+time.Second)
	}
}

// client takes, extends and releases locks at random.
type client struct {
	*chaos
	index  int
	rate   float64 // of its clock
	reuses bool    // it has one token for all locks
	tokens int
	token  string
	key    string
	held   *claim // nil without a lock
	begun  int    // increased for each lock, to ignore late replies
}

func (c *client) upTo(most time.Duration) time.Duration {
	return time.Duration(c.random.Int64N(int64(most)))
}

// budget is the longest time that a reply may take so that the client can count the TTL from its arrival.
func (c *client) budget(ttl time.Duration) time.Duration {
	return c.settings.terms(&c.settings.Patterns[0], ttl, 0).budget
}

// idle waits, sometimes until just before somebody else's lock ends, and then takes another lock.
func (c *client) idle() {
	if c.now >= c.end {
		return
	}
	c.begun++
	c.held = nil
	c.key = c.locks[c.random.IntN(len(c.locks))]
	pause := c.upTo(c.pace * 400 * time.Millisecond)
	if l := c.checker.locks[c.key]; l != nil && len(l.holds) > 0 && c.random.IntN(2) == 0 {
		pause = l.holds[len(l.holds)-1].until - c.now - c.upTo(40*time.Millisecond) + 5*time.Millisecond
	}
	c.after(pause, c.acquire)
}

// send sends a command to a random proxy. reply gets the reply and the time at which the proxy sent it, or "-gone"
// after the client's timeout. reply is not called if the client has begun something else in the meantime.
func (c *client) send(line string, reply func(r string, decided time.Duration)) {
	p, begun := c.proxies[c.random.IntN(len(c.proxies))], c.begun
	answered := false
	awaitsReply := func() bool { return c.begun == begun && !answered }
	sendBack := func(r string) {
		decided := c.now
		c.after(c.delay(), func() {
			if awaitsReply() && !p.crashed {
				answered = true
				c.log("client %d at %d: %s: %q", c.index, begun, line, r)
				reply(r, decided)
			}
		})
	}
	c.after(c.delay(), func() {
		p.do(func() { c.execute(p, line, sendBack) })
	})
	c.after(clientTimeout, func() {
		if !awaitsReply() {
			return
		}
		answered = true
		if strings.HasPrefix(line, "DELIFEQ") {
			c.token = "" // the late deletion could hit the client's next lock with the same token
		}
		reply("-gone", c.now)
	})
}

// execute lets a proxy execute a command. The line `again TTL` stands for a script that takes the client's lock, or
// extends it if the client already has it.
func (c *client) execute(p *proxy, line string, reply func(r string)) {
	if c.mutant == "a majority of the live servers" {
		p.acceptLiveMajority()
	}
	ttl, isAgain := strings.CutPrefix(line, "again ")
	if !isAgain && c.settings.NodeTimeout > shortBudget { // late replies get further rounds
		p.remotely(line, func(arrive func()) { p.After(3*c.delay(), arrive) }, reply)
		return
	}
	if !isAgain {
		p.command(line, reply)
		return
	}
	r := Request{Keys: []string{c.key}, Token: c.token, TTL: time.Duration(parseInt(":"+ttl)) * time.Millisecond}
	p.engine.AcquireOrExtend(r, func(result Result) {
		reply(map[Verdict]string{Yes: "+OK", No: "$-1", Failed: fmt.Sprint("-", result.Err)}[result.Verdict])
	})
}

// randomTTL returns a TTL that the pattern allows.
func (c *client) randomTTL() time.Duration {
	return 100*time.Millisecond + c.upTo(chaosMaxTTL-100*time.Millisecond).Truncate(time.Millisecond)
}

func (c *client) acquire() {
	ttl := c.randomTTL()
	if !c.reuses || c.token == "" {
		c.tokens++
		c.token = fmt.Sprintf("t%d-%d", c.index, c.tokens)
	}
	c.try(ttl, 0)
}

// try requests the client's lock in one of several ways, and perhaps again after a refusal.
func (c *client) try(ttl time.Duration, tries int) {
	line := fmt.Sprintf("SET %s %s NX PX %s", c.key, c.token, millis(ttl))
	switch c.random.IntN(4) {
	case 0:
		line = fmt.Sprintf("RINGMAIN.LOCK %s %s PX %s WAIT %d", c.key, c.token, millis(ttl), c.random.IntN(1000))
	case 1:
		line = "again " + millis(ttl)
	}
	sent := c.now
	if c.random.IntN(100) == 0 { // the worst moment for a pause of the proxy
		p := c.proxies[c.random.IntN(len(c.proxies))]
		c.after(c.upTo(time.Millisecond), func() { c.suspend(p, c.upTo(2*time.Second)) })
	}
	c.send(line, func(r string, decided time.Duration) {
		validity, fence := ttl, int64(0)
		switch {
		case strings.HasPrefix(r, "+OK"):
		case strings.HasPrefix(r, "*3\r\n:1\r\n"): // RINGMAIN.LOCK replies with 1, the fencing number and the validity
			parts := strings.Split(r, "\r\n")
			fence, validity = parseInt(parts[2]), time.Duration(parseInt(parts[3]))*time.Millisecond
		default:
			c.continueWithoutLock(ttl, tries)
			return
		}
		c.held = c.granted(c, c.key, c.until(sent, decided, validity))
		if fence > 0 {
			c.numbered(c.held, fence)
		}
		c.use()
	})
}

// continueWithoutLock is what a client does when it was refused the lock: it tries again, releases the lock to be on
// the safe side, or gives up.
func (c *client) continueWithoutLock(ttl time.Duration, tries int) {
	switch {
	case tries < 2 && c.random.IntN(3) == 0:
		c.try(ttl, tries+1)
	case c.random.IntN(2) == 0:
		c.send(fmt.Sprintf("DELIFEQ %s %s", c.key, c.token), func(string, time.Duration) { c.idle() })
	default:
		c.idle()
	}
}

// until returns the time until which the client relies on a lock. The TTL begins when the proxy decided or, if the
// reply was fast enough, when it arrived.
func (c *client) until(sent, decided, ttl time.Duration) time.Duration {
	return max(decided, min(c.now, sent+c.budget(ttl))) + time.Duration(float64(ttl)/c.rate)
}

// use keeps a lock for a while, and then extends or releases it.
func (c *client) use() {
	left := max(c.held.until-c.now, 0)
	switch c.random.IntN(8) {
	case 0: // never released
		c.after(left, c.idle)
	case 1, 2:
		c.after(c.upTo(left+1), c.extend)
	case 3:
		c.after(c.upTo(left+1), c.requestFence)
	default:
		c.after(c.upTo(left+10*time.Millisecond), c.release)
	}
}

// requestFence requests a fencing number for the client's lock.
func (c *client) requestFence() {
	held := c.held
	c.send(fmt.Sprintf("RINGMAIN.FENCE %s %s", c.key, c.token), func(r string, _ time.Duration) {
		if r[0] == ':' {
			c.numbered(held, parseInt(r))
		}
		c.use()
	})
}

// extend requests a new TTL for the client's lock. The script that "again" stands for may also take the lock if it
// has expired.
func (c *client) extend() {
	held, ttl, sent := c.held, c.randomTTL(), c.now
	line := fmt.Sprintf("RINGMAIN.EXTEND %s %s PX %s", c.key, c.token, millis(ttl))
	untilBefore := held.until
	if c.random.IntN(3) == 0 {
		line = "again " + millis(ttl)
	} else {
		// From now on, the client must expect that the extension has shortened the lock.
		held.until = min(held.until, sent+time.Duration(float64(ttl)/c.rate))
	}
	c.send(line, func(r string, decided time.Duration) {
		extended := strings.HasPrefix(r, ":1")
		extendedOrTaken := strings.HasPrefix(r, "+OK")
		switch {
		case strings.HasPrefix(r, "-NOQUORUM"):
			held.until = untilBefore // nothing has changed
		case (extended || extendedOrTaken) && held.valid(c.now):
			c.extended++
			held.until = max(held.until, c.until(sent, decided, ttl))
		case extendedOrTaken:
			c.held = c.granted(c, c.key, c.until(sent, decided, ttl))
		}
		c.use()
	})
}

func (c *client) release() {
	c.held.until = min(c.held.until, c.now)
	c.send(fmt.Sprintf("DELIFEQ %s %s", c.key, c.token), func(string, time.Duration) { c.idle() })
}
