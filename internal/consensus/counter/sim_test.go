package counter

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/countercheck"
	"ringmain/internal/testkit/registers"
)

// sim simulates a quorum and some proxies. The network loses, repeats, delays and reorders messages; servers pause,
// restart and lose their data; proxies are killed. Everything is a function of the seed.
type sim struct {
	rng    *rand.Rand
	mutant string
	trace  func(format string, args ...any)

	now    time.Duration
	events []event // a heap
	number uint64  // of the last event that was scheduled

	servers []*simServer
	proxies []*simProxy
	lastID  uint64 // last number given to a proxy, a repair, a server's identity or a text

	loss, double, slow float64 // shares of messages that are lost, arrive twice or are slow
	remember           int     // how many batches a register remembers
	mixed              bool    // all commands instead of only INCR and GET
	atEnd              bool    // rounds begin at the end of an iteration
	oneAtATime         bool    // only one register can have a round in progress
	crowded            bool    // up to ten proxies compete
	unequalClocks      bool    // the proxies' clocks have different speeds and times, and jump
	keys               []string
	left               int // commands still to be sent
	open               int // commands without a reply

	calls     []*clientCall
	log       *countercheck.Log // if mixed
	violation string

	epoch       uint64 // the latest one that a repair has begun
	settled     bool   // the faults have ended
	wipes       int    // servers that lost their data
	repaired    int    // servers that were repaired
	keysInTurn  bool   // clients use one key after the other
	mostlyWipes bool   // nearly all faults are losses of data
	checked     bool   // all commands were checked against a single integer

	revisions map[int]uint64   // the revision that each client knows, if any
	texts     map[int64]string // by revision
}

type event struct {
	at     time.Duration
	number uint64 // events at the same time keep their order
	f      func()
}

func (e event) before(o event) bool { return e.at < o.at || e.at == o.at && e.number < o.number }

// in schedules a call of f after the duration d.
func (s *sim) in(d time.Duration, f func()) {
	s.number++
	e := event{s.now + d, s.number, f}
	h := append(s.events, e)
	i := len(h) - 1
	for i > 0 && e.before(h[(i-1)/2]) {
		h[i] = h[(i-1)/2]
		i = (i - 1) / 2
	}
	h[i] = e
	s.events = h
}

// next removes the earliest event and returns it. The events are a binary heap: the last one takes the place of the first,
// and sinks until no event below it is earlier.
func (s *sim) next() event {
	h := s.events
	first, e := h[0], h[len(h)-1]
	h[len(h)-1] = event{}
	h = h[:len(h)-1]
	for i := 0; len(h) > 0; {
		c := 2*i + 1
		if c+1 < len(h) && h[c+1].before(h[c]) {
			c++
		}
		if c >= len(h) || !h[c].before(e) {
			h[i] = e
			break
		}
		h[i] = h[c]
		i = c
	}
	s.events = h
	return first
}

// simServer is an acceptor that can fail.
type simServer struct {
	*registers.Acceptor
	index       int
	identity    int  // a new number after each repair, or 0 if the server has lost its data and must not vote
	down        bool // messages to it are lost
	paused      bool // messages to it wait in kept
	kept        []func()
	mark        string        // identifies the repair in progress; "" if there is none
	markExpires time.Duration // after this time, another proxy may begin a new repair
}

// simProxy is a proxy: an Engine, and what it knows about the servers.
type simProxy struct {
	s      *sim
	name   uint64
	engine *Engine
	dead   bool
	known  []int // identity of each server when the proxy last heard of it
	refill *Refill

	// The proxy's clocks run at the given speed, in per cent. Its wall clock is also ahead by wallOffset, which can jump.
	speed      time.Duration
	wallOffset time.Duration
}

const simTimeout = 20 * time.Millisecond

var simPatterns = []Pattern{{Name: `counters[0], "counter:*"`, Deadline: 120 * time.Millisecond, MaxBatch: 5}}

func (s *sim) newProxy() *simProxy {
	s.lastID++
	p := &simProxy{s: s, name: s.lastID, known: make([]int, len(s.servers))}
	for i, server := range s.servers {
		p.known[i] = server.identity
	}
	p.speed = 100
	if s.unequalClocks {
		p.speed, p.wallOffset = time.Duration(50+s.rng.IntN(150)), s.wrongTime()
	}
	incarnation := s.rng.Uint64() | 1
	if s.mutant == "one incarnation for all" {
		incarnation = 1
	}
	patterns := simPatterns
	if s.rng.IntN(3) == 0 {
		patterns = []Pattern{patterns[0]}
		patterns[0].ReadsLikeChanges = true
	}
	settings := Settings{Patterns: patterns, FenceDeadline: 100 * time.Millisecond, TextDeadline: 100 * time.Millisecond}
	if s.atEnd {
		settings.AtEnd = func(f func()) { p.After(0, f) }
	}
	p.engine = New(settings, p, p,
		rand.New(rand.NewPCG(s.rng.Uint64(), 1)), incarnation)
	p.engine.maxBatches = s.remember
	if s.oneAtATime {
		p.engine.window.Window = voting.NewWindow(1)
	}
	p.engine.minExpected, p.engine.refillPause = 2, 3*time.Millisecond
	if s.mutant == "less than a majority" {
		p.engine.majority--
	}
	return p
}

// Now and After implement voting.Clock.
func (p *simProxy) Now() voting.Instant {
	now := p.s.now * p.speed / 100
	return voting.Instant{Monotonic: now, Wall: now + p.wallOffset}
}

// wrongTime returns the error of a wall clock, from milliseconds to decades in either direction.
func (s *sim) wrongTime() time.Duration {
	return time.Duration(s.rng.Int64N(1<<61)-1<<60) >> s.rng.IntN(40)
}

func (p *simProxy) After(d time.Duration, f func()) voting.Timer {
	timer := &manualTimer{}
	p.s.in((d*100+p.speed-1)/p.speed, func() {
		if !p.dead && !timer.done {
			timer.done = true
			f()
		}
	})
	return timer
}

// Len and the others implement voting.Servers.
func (p *simProxy) Len() int                                       { return len(p.s.servers) }
func (p *simProxy) StragglerWait(took time.Duration) time.Duration { return 3*took + time.Millisecond }

func (p *simProxy) Supersede(server, _ int, done func([]int, error)) { done(otherVoters(p, server)) }

func (p *simProxy) Era() uint64 { return 1 }

func (p *simProxy) Persistent() bool           { return true }
func (p *simProxy) Missing(voting.Kind) string { return "too few servers" }

func (p *simProxy) Barred(server int, _ voting.Kind) string {
	if p.known[server] == 0 && p.s.servers[server].identity > 0 && p.s.rng.IntN(8) == 0 {
		p.known[server] = p.s.servers[server].identity // the proxy has examined it
	}
	if p.known[server] == 0 && p.s.mutant != "an empty server votes" {
		return "has no identity"
	}
	return ""
}

// delay returns the time that the next message takes.
func (s *sim) delay() time.Duration {
	if s.slow > 0 && s.rng.Float64() < s.slow {
		return time.Duration(s.rng.Int64N(int64(150 * time.Millisecond)))
	}
	return time.Duration(50+s.rng.IntN(1000)) * time.Microsecond
}

func (s *sim) chance(share float64) bool { return share > 0 && s.rng.Float64() < share }

// Call implements voting.Servers. Requests and answers take some time, and may get lost. Some requests arrive twice.
func (p *simProxy) Call(c voting.Call, done func(voting.Answer)) {
	s := p.s
	if s.mutant == "a read asks one server" && c.Script == readScript {
		c.Server = 0
	}
	if why := p.Barred(c.Server, c.Script.Kind); why != "" && c.Script.Kind == voting.Register {
		done(voting.Answer{Outcome: voting.NotDone, Reason: why})
		return
	}
	answered := false
	answer := func(a voting.Answer) {
		if answered || p.dead {
			return
		}
		answered = true
		s.mutateAnswer(c, &a)
		done(a)
		s.mutateProposers(p)
	}
	s.in(simTimeout, func() { answer(voting.Answer{Outcome: voting.Unknown, Reason: "did not answer within 20ms"}) })
	if s.chance(s.loss) {
		return
	}
	server, identity := s.servers[c.Server], p.known[c.Server]
	execute := func() {
		a := server.execute(p, identity, c)
		if s.chance(s.loss) {
			return
		}
		s.in(s.delay(), func() {
			p.known[c.Server] = server.identity
			answer(a)
		})
	}
	s.in(s.delay(), func() { server.receive(execute) })
	if s.chance(s.double) { // the request arrives again later, and the second answer is lost
		s.in(s.delay()*3, func() {
			server.receive(func() { server.execute(p, identity, c) })
		})
	}
}

// receive runs f when the server gets a message.
func (v *simServer) receive(f func()) {
	switch {
	case v.down:
	case v.paused:
		v.kept = append(v.kept, f)
	default:
		f()
	}
}

// execute runs a script. A script of a repair is refused if the repair's mark is gone or has expired. Other scripts are
// refused if the server has no identity, or a different one from the one that the proxy knows.
func (v *simServer) execute(p *simProxy, identity int, c voting.Call) voting.Answer {
	s := p.s
	args := c.Args
	if c.Script.Kind == voting.Refill {
		mark := args[len(args)-1]
		if v.mark != mark || s.now > v.markExpires {
			return voting.Answer{Outcome: voting.NotDone, Reason: voting.RepairLost}
		}
		v.markExpires = s.now + time.Second
		args = args[:len(args)-1]
	} else if (v.identity == 0 || v.identity != identity) && s.mutant != "an empty server votes" {
		return voting.Answer{Outcome: voting.NotDone, Reason: "has another identity"}
	}
	var before map[string]string
	if s.mutant == "copied without a promise" {
		before = maps.Clone(v.Keys)
	}
	a := voting.Answer{Values: v.Run(c.Script, c.Keys, args)}
	s.checkBallots(c, a)
	switch {
	case s.mutant == "the next ballot is not promised" && c.Script == acceptScript && a.Values[0].Int == succeeded:
		v.Keys[c.Keys[0]] = args[0][ballotLen:2*ballotLen] + args[0][ballotLen:]
	case before != nil && p.refill != nil && (c.Script == prepareScript || c.Script == promiseScript):
		v.Keys = before
	}
	return a
}

// repair lets a proxy copy the data back to a server that has lost it, and so has no identity. It does nothing if another
// proxy is already repairing the server.
func (s *sim) repair(p *simProxy, v *simServer) {
	if p.refill != nil || p.dead {
		return
	}
	s.lastID++
	mark := strconv.FormatUint(s.lastID, 10)
	s.in(s.delay(), func() {
		v.receive(func() { s.beginRepair(p, v, mark) })
	})
}

// beginRepair marks the server as under repair by a proxy, which then copies the data.
func (s *sim) beginRepair(p *simProxy, v *simServer, mark string) {
	underRepair := v.mark != "" && s.now <= v.markExpires
	if v.identity > 0 || underRepair || p.dead {
		return
	}
	s.trace("proxy %d repairs server %d", p.name, v.index)
	v.mark, v.markExpires = mark, s.now+time.Second
	p.refill = p.engine.Refill(v.index, mark, func(err error) {
		p.refill = nil
		s.trace("proxy %d has filled server %d: %v", p.name, v.index, err)
		if err == nil {
			s.in(s.delay(), func() { v.receive(func() { s.finishRepair(v, mark) }) })
		}
	})
}

// finishRepair gives a repaired server a new identity, so that it can vote again. It does nothing if the repair's mark is
// gone or has expired, because then another proxy may have begun a new repair.
func (s *sim) finishRepair(v *simServer, mark string) {
	if v.mark != mark || s.now > v.markExpires {
		return
	}
	s.repaired++
	s.lastID++
	v.mark, v.identity = "", int(s.lastID)
	s.trace("server %d is whole again", v.index)
}

// mutateAnswer falsifies a server's answer if the mutant requires it.
func (s *sim) mutateAnswer(c voting.Call, a *voting.Answer) {
	switch {
	case s.mutant == "a known text is never read again" && c.Script == textScript && len(a.Values) > 1 && c.Args[0] != noBallot:
		a.Values[1].Text = c.Args[0]
	case s.mutant == "a repair skips texts" && c.Script == scanScript:
		a.Values = slices.DeleteFunc(a.Values, func(v voting.Value) bool { return strings.HasPrefix(v.Text, textRegister) })
	}
	if s.mutant == "the state of whoever answers" && c.Script == prepareScript && len(a.Values) > 1 && a.Values[0].Int == succeeded && a.Values[1].Text != "" {
		s.lastID++ // so that each answer seems older than the one before
		register := a.Values[1].Text
		a.Values[1].Text = register[:ballotLen] + ballot{1<<40 - s.lastID, 1}.String() + register[2*ballotLen:]
	}
}

// mutateProposers falsifies the state of a proxy's proposers if the mutant requires it.
func (s *sim) mutateProposers(p *simProxy) {
	if s.mutant == "" {
		return
	}
	if s.mutant == "registers of one server" && p.refill != nil && len(p.refill.sources) > 1 {
		p.refill.sources = p.refill.sources[:1]
	}
	for _, name := range s.keys {
		if q := p.engine.proposers[name]; q != nil && q.outcomeUnknown {
			s.mutateUnknownOutcome(p.engine, q)
		}
	}
}

// mutateUnknownOutcome falsifies the state of a proposer whose batch has an unknown outcome.
func (s *sim) mutateUnknownOutcome(e *Engine, p *proposer) {
	switch s.mutant {
	case "a text in doubt is replaced again":
		for i := range p.batch {
			p.batch[i].arg = p.state.value.n
		}
		e.seq++
		p.seq = e.seq
	case "ballot kept after no answer":
		if p.phase == pausing && p.round.question == accepting && p.round.no == 0 {
			p.abandon("no answer")
			p.forget()
			p.hasPromise, p.ballot = true, ballot{p.round.next.n - 1, p.round.next.by}
		}
	case "applied again without looking":
		e.seq++
		p.seq = e.seq
	case "what was forgotten is applied again":
		p.lowestBase = 1 << 60
	case "a batch in doubt grows":
		p.batch, p.unanswered = append(p.batch, p.queue...), p.unanswered+len(p.queue)
		clear(p.queue)
		p.queue = p.queue[:0]
	case "UNCERTAIN said NOQUORUM":
		p.sent = false
	}
}

// newSim returns the simulation of a seed.
func newSim(seed uint64, mutant string) *sim {
	s := &sim{rng: rand.New(rand.NewPCG(seed, 77)), mutant: mutant, trace: func(string, ...any) {}}
	n := 3
	if seed%8 == 5 {
		n = 5
	}
	for i := range n {
		s.servers = append(s.servers, &simServer{Acceptor: registers.New(), index: i, identity: 1})
		s.servers[i].NoPromises = mutant == "promises are not kept"
	}
	shares := []float64{0, 0, 0.02, 0.1, 0.25}
	s.loss, s.double, s.slow = shares[s.rng.IntN(5)], shares[s.rng.IntN(4)], shares[s.rng.IntN(5)]
	s.mixed = seed%8 == 3 && seed < textSeeds
	s.atEnd = seed%2 == 1
	s.oneAtATime = seed%5 == 4
	s.remember = []int{2, 3, maxBatches}[seed%3]
	s.crowded, s.unequalClocks = seed%7 < 2 && !s.mixed, seed%11 < 4
	s.left = 50
	s.keysInTurn = s.rng.IntN(2) == 0
	if s.mostlyWipes = seed%4 == 1; s.mostlyWipes {
		s.loss, s.double, s.slow = 0, 0.05, []float64{0.03, 0.1, 0.3}[s.rng.IntN(3)]
	}
	s.keys = []string{clientRegister + "counter:0", clientRegister + "counter:1", fenceRegister + "3"}[:1+s.rng.IntN(3)]
	if seed >= textSeeds {
		s.keys, s.revisions, s.texts = []string{textRegister + "plan"}, map[int]uint64{}, map[int64]string{}
	}
	if s.mixed {
		s.log, s.left = countercheck.New(), 24
		s.keys = s.keys[:1]
	}
	proxies, clients := 1+s.rng.IntN(3), 2+s.rng.IntN(4)
	if s.crowded {
		proxies, clients = 4+s.rng.IntN(7), 6+s.rng.IntN(10)
	}
	for range proxies {
		s.proxies = append(s.proxies, s.newProxy())
	}
	for i := range clients {
		s.in(s.pause(), func() { s.client(i) })
	}
	s.in(s.pause(), s.injectFaults)
	s.in(s.pause(), s.repairs)
	return s
}

// pause returns a random time between two actions.
func (s *sim) pause() time.Duration {
	d := time.Duration(s.rng.Int64N(int64(8 * time.Millisecond)))
	if s.rng.IntN(10) == 0 {
		d *= 20
	}
	return d
}

// clientCall is a client's command with its outcome.
type clientCall struct {
	key         string
	read        bool
	sent, ended time.Duration
	over        bool  // it has a reply, or its proxy was killed
	n           int64 // the number in the reply
	from        int64 // the revision that a swap expects
	text        string
	lost        bool // a swap that found another revision
	answered    bool // the reply is not an error
	refused     bool // it was certainly not executed
	logged      *countercheck.Call
	line        string // for the trace
}

// client sends one or several commands, waits for all replies, and then continues.
func (s *sim) client(id int) {
	p := s.proxies[s.rng.IntN(len(s.proxies))]
	key := s.keys[s.rng.IntN(len(s.keys))]
	if s.keysInTurn {
		key = s.keys[int(s.now/(60*time.Millisecond))%len(s.keys)]
	}
	burst := 1
	if s.rng.IntN(4) == 0 {
		burst = 1 + s.rng.IntN(6)
	}
	awaited := 0 // replies
	for range burst {
		if s.left == 0 {
			return
		}
		s.left--
		awaited++
		s.open++
		s.command(p, id, key, func() {
			s.open--
			if awaited--; awaited == 0 {
				s.in(s.pause(), func() { s.client(id) })
			}
		})
	}
}

// mixedCommands are the commands that clients send if sim.mixed is set.
var mixedCommands = []string{"incr", "incr", "decr", "get", "get", "set", "del", "exists", "incrby"}

// command sends a command and records its outcome. done is called once, even if the proxy is killed.
func (s *sim) command(p *simProxy, id int, key string, done func()) {
	c := &clientCall{key: key, sent: s.now, read: s.rng.IntN(4) == 0}
	s.calls = append(s.calls, c)
	end := func() {
		if c.over {
			return
		}
		c.over, c.ended = true, s.now
		s.trace("%d by proxy %d: %s %s: %d answered %v refused %v, sent %v", id, p.name, c.line, key, c.n, c.answered, c.refused, c.sent)
		done()
	}
	s.in(time.Second, func() {
		if c.over {
			return
		}
		if !p.dead {
			s.fail("a command was not answered in time")
		}
		if c.logged != nil {
			c.logged.Unknown(s.now)
		}
		end()
	})
	switch {
	case strings.HasPrefix(key, textRegister):
		s.textCommand(p, id, strings.TrimPrefix(key, textRegister), c, end)
	case strings.HasPrefix(key, fenceRegister):
		s.nextNumber(p, key, c, end)
	default:
		s.counterCommand(p, id, key, c, end)
	}
}

// nextNumber allocates a fencing number. end is called after the reply.
func (s *sim) nextNumber(p *simProxy, key string, c *clientCall, end func()) {
	c.read, c.line = false, "next"
	register, _ := strconv.Atoi(strings.TrimPrefix(key, fenceRegister))
	p.engine.Next(register, func(n int64, err error) {
		if c.over {
			return
		}
		c.n, c.answered = n, err == nil
		c.refused = err != nil && err.Error()[0] == 'N' // NOQUORUM, not UNCERTAIN
		end()
	})
}

// counterCommand sends GET, INCR or, if sim.mixed is set, any command. end is called after the reply.
func (s *sim) counterCommand(p *simProxy, id int, key string, c *clientCall, end func()) {
	verb, number := "incr", int64(0)
	if c.read {
		verb = "get"
	}
	if s.mixed {
		verb = mixedCommands[s.rng.IntN(len(mixedCommands))]
		number = s.rng.Int64N(100)
	}
	s.execute(p, id, verb, key, number, c, end)
}

// execute sends a command on a counter. The number is the last argument of SET and INCRBY. end is called after the reply.
func (s *sim) execute(p *simProxy, id int, verb, key string, number int64, c *clientCall, end func()) {
	name := strings.TrimPrefix(key, clientRegister)
	if s.mixed {
		c.logged = s.log.Send(s.now, id, verb, name, number)
	}
	c.line = verb
	args := [][]byte{[]byte(verb), []byte(name)}
	if verb == "set" || verb == "incrby" {
		args = append(args, strconv.AppendInt(nil, number, 10))
	}
	p.engine.Do(voting.Command{Name: verb, Args: args, Keys: []int{1}, Protocol: 2}, func(reply []byte, _ *misfit.Error) {
		if !c.over {
			s.replied(c, string(reply))
			end()
		}
	})
}

// replied records a reply.
func (s *sim) replied(c *clientCall, reply string) {
	var value any
	switch reply[0] {
	case ':':
		n, _ := strconv.ParseInt(reply[1:len(reply)-2], 10, 64)
		c.n, value = n, n
	case '+':
		value = reply[1 : len(reply)-2]
	case '$':
		if reply != "$-1\r\n" {
			var length int
			var n int64
			fmt.Sscanf(reply, "$%d\r\n%d", &length, &n)
			c.n, value = n, strconv.FormatInt(n, 10)
		}
	case '-':
		c.refused = reply[1] == 'N' // NOQUORUM, not UNCERTAIN
		if c.logged != nil && c.refused {
			c.logged.Refused(s.now)
		} else if c.logged != nil {
			c.logged.Unknown(s.now)
		}
		return
	}
	c.answered = true
	if c.logged != nil {
		c.logged.Replied(s.now, value)
	}
}

func (s *sim) fail(format string, args ...any) {
	if s.violation == "" {
		s.violation = fmt.Sprintf(format, args...)
		s.trace("%s", s.violation)
	}
}
