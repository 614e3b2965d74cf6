package counter

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// Settings are the settings of an Engine.
type Settings struct {
	// Patterns has the settings of the configured patterns. The field Pattern of a voting.Command is an index in this
	// list.
	Patterns []Pattern
	// FenceDeadline is the maximum duration of the method Next. TextDeadline is the maximum duration of the methods Load
	// and Swap, which read and replace texts.
	FenceDeadline, TextDeadline time.Duration
	// NodeTimeout is the maximum time to wait for one server's answer.
	NodeTimeout time.Duration
	// The Engine calls AtEnd(f) to make the event loop call f at the end of its current iteration. Rounds only begin
	// at the end of an iteration, so that all commands of the iteration share a round. If AtEnd is nil, rounds begin
	// at once.
	AtEnd func(func())
}

// Pattern has the settings of the keys that match one pattern.
type Pattern struct {
	// Name identifies the pattern in messages: `counters[0], "counter:*"`.
	Name string
	// Deadline is the maximum duration of a command. After this time, the client gets an error: NOQUORUM if the
	// command was not executed, or UNCERTAIN if it may have been executed.
	Deadline time.Duration
	// MaxBatch is the maximum number of commands on one key that share a round. It is at least one.
	MaxBatch int
	// MaxKeys is the maximum number of keys of any kind on a server. If a server has that many keys, it refuses new
	// counters. If MaxKeys is zero, there is no limit.
	MaxKeys int
	// ReadsLikeChanges is set for `read: identity` in the configuration. Each read is then executed like a change that
	// leaves the value as it is. This takes longer, because the servers must write. If ReadsLikeChanges is not set, a
	// read only asks the servers for their states, and is complete if a majority has the same state.
	ReadsLikeChanges bool
	// Ordinary is nil if no pool can have these keys.
	Ordinary Ordinary
}

const (
	// maxWaiting is the maximum number of commands without a reply, on all keys together.
	maxWaiting = 1 << 17
	// maxIdle is the maximum number of unused registers whose state the Engine remembers. If it remembers the state,
	// the next change of the register takes one round trip, and otherwise two.
	maxIdle = 1 << 14
	// maxKeyLen is the maximum length of a key in bytes. It is short, because the servers keep the keys forever.
	maxKeyLen = 1024

	// maxFreeQueues is the maximum number of queues that the Engine keeps for reuse. It does not keep queues with a
	// capacity of more than maxFreeQueueCap operations.
	maxFreeQueues, maxFreeQueueCap = 64, 8192

	// sweepEvery is the time between two checks of the deadlines.
	sweepEvery = 20 * time.Millisecond
)

// Engine executes commands on counters. It must only be used on one event loop.
type Engine struct {
	patterns    []Pattern
	fences      Pattern // settings of the method Next, for fencing numbers
	texts       Pattern // settings of the methods Load and Swap, which read and replace texts (see texts.go)
	refills     Pattern // settings of the method Refill, for repairs of servers
	servers     voting.Servers
	clock       voting.Clock
	rng         *rand.Rand
	incarnation uint64
	majority    int

	proposers   map[string]*proposer // the key is the name of the register
	active      list                 // proposers with commands or a round in progress
	idle        list                 // all other proposers, the least recently used first
	window      window
	timeout     time.Duration // Settings.NodeTimeout
	thrifty     thrifty
	waiting     int    // commands without a reply
	seq         uint64 // the last number that this Engine has given to a batch
	minExpected int    // the constant minExpected, except in tests
	// refillPause is the constant refillPause, except in tests.
	refillPause   time.Duration
	maxBatches    int    // the constant maxBatches, except in tests
	highestBallot uint64 // highest ballot number that was used or received for any register

	sweeping    bool        // sweep will run soon, because there are active proposers
	sweepBuffer []*proposer // buffer for sweep
	outage      voting.Outage

	atEnd          func(func())
	inIteration    bool           // endIteration will run at the end of this iteration
	now            voting.Instant // result of iterationTime
	due, dueBuffer []*proposer    // proposers that can begin a round, and a buffer for endIteration
	name           []byte         // buffer for the name of a register
	freeQueues     [][]operation  // queues for reuse

	listing bool // List is in progress

	stats Stats
}

// Stats are the counters of an Engine.
type Stats struct {
	Commands  uint64 // operations on one key
	Rounds    uint64 // requests to several servers
	Conflicts uint64 // rounds that failed because another proxy changed the same register
	NoQuorum  uint64 // commands that were not executed
	Uncertain uint64 // commands that may have been executed
	Waiting   int    // commands without a reply
	Proposers int    // registers that are in use, or whose state the Engine remembers
	Epochs    int    // epochs that repairs have used, as far as the Engine has seen them in ballots
}

// New returns an Engine. The Engine takes over rng, so nobody else may use it afterwards. incarnation is a random
// number other than zero. Every Engine needs a different one, also after a restart: two Engines with the same
// incarnation could undo each other's changes.
func New(s Settings, servers voting.Servers, clock voting.Clock, rng *rand.Rand, incarnation uint64) *Engine {
	e := &Engine{patterns: s.Patterns, servers: servers, clock: clock, rng: rng, incarnation: incarnation,
		atEnd: s.AtEnd, timeout: s.NodeTimeout, majority: servers.Len()/2 + 1, proposers: map[string]*proposer{}, maxBatches: maxBatches, minExpected: minExpected, refillPause: refillPause,
		fences:  Pattern{Name: "fences", Deadline: s.FenceDeadline, MaxBatch: 4096},
		texts:   Pattern{Name: "texts", Deadline: s.TextDeadline, MaxBatch: 4096},
		refills: Pattern{Name: "refill", Deadline: refillDeadline, MaxBatch: 4096}}
	e.window.Window = voting.NewWindow(voting.InitialWindow)
	e.active.init()
	e.idle.init()
	return e
}

// Use replaces the settings of the patterns. The old settings still apply to a register until its next command
// arrives.
func (e *Engine) Use(patterns []Pattern) { e.patterns = patterns }

// MaxKeys returns the lowest limit of the patterns, or 0 if there is none.
func (e *Engine) MaxKeys() (lowest int) {
	for _, p := range e.patterns {
		if p.MaxKeys > 0 && (lowest == 0 || p.MaxKeys < lowest) {
			lowest = p.MaxKeys
		}
	}
	return lowest
}

// Stats returns the current values.
func (e *Engine) Stats() Stats {
	s := e.stats
	s.Waiting, s.Proposers = e.waiting, len(e.proposers)
	s.Epochs = max(s.Epochs, int(e.highestBallot>>epochBits))
	return s
}

// Next allocates a fencing number. There are 16 registers for fencing numbers, 0 to 15. The new number is larger than
// all numbers that the given register has allocated before the call. done is called exactly once, on the event loop,
// perhaps before Next returns. The text of err can be sent to the client as an error reply. If an allocation fails, no
// later call returns its number.
func (e *Engine) Next(register int, done func(n int64, err error)) {
	e.submit([]byte(fenceRegister+strconv.Itoa(register)), &e.fences, operation{op: opAdd, arg: 1, onResult: func(r result) {
		if r.kind == isError {
			done(0, r.err())
			return
		}
		done(r.n, nil)
	}})
}

// submit adds an operation to the queue of a register. It uses the slice with the register's name only during the
// call.
func (e *Engine) submit(register []byte, pattern *Pattern, o operation) {
	switch {
	case !e.servers.Persistent():
		o.reply(nil, failure("NOQUORUM counters need a quorum with persistence: fsync_always"))
		return
	case e.waiting >= maxWaiting:
		o.reply(nil, refusal(misfit.Overload, "TRYAGAIN too many commands wait for counters"))
		return
	}
	e.waiting++
	e.stats.Commands++
	o.since = e.iterationTime()
	p := e.activeProposer(register, pattern)
	if o.op != opCopy { // a repair does not change the settings for clients' commands
		p.pattern, p.repairOnly = pattern, false
	}
	if p.queue == nil {
		p.queue = e.newQueue()
	}
	p.queue = append(p.queue, o)
	p.batchWait.arrived(o.since)
	e.scheduleSweep()
	if p.phase == ready {
		e.schedule(p)
	}
}

// activeProposer returns the proposer of a register, and makes it active. If the register has no proposer yet,
// activeProposer creates one with the given pattern.
func (e *Engine) activeProposer(register []byte, pattern *Pattern) *proposer {
	p := e.proposers[string(register)]
	switch {
	case p == nil:
		p = &proposer{
			e: e, register: []string{string(register)}, firstServer: e.firstServer(register), pattern: pattern, repairOnly: true,
			hasText: bytes.HasPrefix(register, []byte(textRegister)),
		}
		e.proposers[p.register[0]] = p
	case p.active:
		return p
	default:
		e.idle.remove(p)
	}
	p.active = true
	e.active.push(p)
	return p
}

// iterationTime returns the time of the event loop's current iteration: all calls within one iteration return the same
// time. It also makes sure that endIteration is called at the end of the iteration.
func (e *Engine) iterationTime() voting.Instant {
	if e.atEnd == nil {
		return e.clock.Now()
	}
	if !e.inIteration {
		e.inIteration, e.now = true, e.clock.Now()
		e.atEnd(e.endIteration)
	}
	return e.now
}

// schedule makes sure that the proposer's method advance is called at the end of the event loop's current iteration.
func (e *Engine) schedule(p *proposer) {
	switch {
	case e.atEnd == nil:
		p.advance()
	case !p.due:
		p.due = true
		e.due = append(e.due, p)
		e.iterationTime()
	}
}

// endIteration is called at the end of an iteration of the event loop. The proposers in e.due then begin their next
// rounds, unless they wait for more commands.
func (e *Engine) endIteration() {
	e.inIteration = false
	e.due, e.dueBuffer = e.dueBuffer[:0], e.due // use a copy, because callbacks can add proposers to e.due
	for _, p := range e.dueBuffer {
		p.due = false
		if p.slot == slotReserved || !p.waitsForMore() { // if the proposer has a reserved slot in the window, do not wait for more commands: other proposers need the slot
			p.advance()
		}
	}
	clear(e.dueBuffer)
}

// idleProposer is called when a proposer has no more work. If clients have used the proposer, and it has a promise, a
// text or rivals, the Engine keeps it, because the next round is then faster. Otherwise, idleProposer deletes the proposer. If
// there are too many idle proposers, idleProposer deletes the one that was not used for the longest time.
func (e *Engine) idleProposer(p *proposer) {
	e.active.remove(p)
	p.active = false
	e.recycle(p.queue)
	e.recycle(p.batch)
	p.queue, p.batch, p.round = nil, nil, nil
	isUseful := (p.hasPromise || p.hasText || p.wasRefused || p.rivals.isContested()) && !p.repairOnly
	if !isUseful {
		delete(e.proposers, p.register[0])
		return
	}
	e.idle.push(p)
	if e.idle.n > maxIdle {
		oldest := e.idle.first()
		e.idle.remove(oldest)
		delete(e.proposers, oldest.register[0])
	}
}

// newQueue returns a free queue, or nil if there is none.
func (e *Engine) newQueue() []operation {
	n := len(e.freeQueues)
	if n == 0 {
		return nil
	}
	q := e.freeQueues[n-1]
	e.freeQueues = e.freeQueues[:n-1]
	return q
}

// recycle keeps a queue, so that newQueue can return it again. The caller must have cleared the queue's elements.
func (e *Engine) recycle(q []operation) {
	if cap(q) > 0 && cap(q) <= maxFreeQueueCap && len(e.freeQueues) < maxFreeQueues {
		e.freeQueues = append(e.freeQueues, q[:0])
	}
}

// noMajority reports whether too few servers can vote at the moment, so that a majority is impossible. It also updates
// e.outage, which measures for how long this has been the case.
func (e *Engine) noMajority() bool {
	able := 0
	for i := range e.servers.Len() {
		if e.servers.Barred(i, voting.Register) == "" {
			able++
		}
	}
	e.outage.Update(able >= e.majority, e.clock.Now())
	return e.outage.On()
}

// noMajorityForLong reports whether a majority has been impossible for at least voting.ReconnectTime. After that time,
// commands no longer wait for a majority, but get an error. Call noMajority first, because it updates e.outage.
func (e *Engine) noMajorityForLong(now voting.Instant) bool {
	return e.outage.LongerThan(voting.ReconnectTime, now)
}

// scheduleSweep makes sure that sweep is called within sweepEvery.
func (e *Engine) scheduleSweep() {
	if !e.sweeping {
		e.sweeping = true
		e.clock.After(sweepEvery, e.sweep)
	}
}

// sweep is called regularly while there are active proposers. If the deadline of a command has passed, sweep replies
// with an error. If a proposer waits for a majority, sweep lets it continue when a majority is possible again, or when
// the outage has lasted for too long. A single timer for all commands is cheaper than a timer for each command.
func (e *Engine) sweep() {
	e.sweeping = false
	now := e.clock.Now()
	noMajority := e.noMajority()
	e.sweepBuffer = e.sweepBuffer[:0]
	for p := e.active.first(); p != nil; p = e.active.after(p) {
		e.sweepBuffer = append(e.sweepBuffer, p)
	}
	for _, p := range e.sweepBuffer { // use a copy, because callbacks can change the list e.active
		if !p.active {
			continue
		}
		p.expire(now)
		if p.phase == awaitingMajority && (!noMajority || e.noMajorityForLong(now)) {
			p.phase = ready
		}
		p.advance()
	}
	clear(e.sweepBuffer)
	if e.active.n > 0 {
		e.scheduleSweep()
	}
}
