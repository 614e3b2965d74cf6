package lock

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// Fences allocates fencing numbers. With these numbers, the resource that a lock protects can refuse writes from
// earlier holders of the lock.
type Fences interface {
	// Next allocates a fencing number. register is from 0 to FenceRegisters-1. The number is larger than all numbers
	// that this register has allocated before. done is called exactly once, on the event loop. The text of err can be
	// sent to the client as an error reply.
	Next(register int, done func(n int64, err error))
}

// FenceRegisters is the number of registers that allocate fencing numbers. All locks share these registers (see
// fence.go).
const FenceRegisters = 16

// Servers is what an Engine needs from its quorum. *voting.Set implements it.
type Servers interface {
	voting.Servers
	// Refusal returns the error reply that clients get if no majority can execute scripts of this kind. The error is
	// NOQUORUM with the reason, or LOCKSET if the proxies have different configurations.
	Refusal(kind voting.Kind) string
	// Dispute returns the error reply for a command if most servers have other settings for one of its keys, and otherwise "".
	Dispute(c *voting.Command) string
}

// Engine executes operations on the locks of one quorum. It must only be used on one event loop.
type Engine struct {
	settings Settings
	servers  Servers
	clock    voting.Clock
	random   *rand.Rand
	fences   Fences // nil if locks have no fencing numbers
	majority int    // the number of servers that a majority needs

	gate     gate
	cache    map[string]*cachedLock // by key
	sweeping bool                   // a sweep of the cache is scheduled
	waiters  map[string]*waitQueue  // by key
	waiting  int                    // number of clients that wait for a lock
	pending  int                    // number of releases that continue in the background
	// waitingBytes and pendingBytes are the estimated memory that these clients and releases need.
	waitingBytes, pendingBytes int
	pace                       pace
	started                    time.Duration // monotonic
	stats                      Stats
	listing                    bool // a List is in progress
}

// New returns an Engine. random must produce different numbers in every proxy, because ops and grants must be unique.
// If fences is nil, locks have no fencing numbers.
func New(s Settings, servers Servers, clock voting.Clock, random *rand.Rand, fences Fences) *Engine {
	e := &Engine{
		started: clock.Now().Monotonic, settings: s, servers: servers, clock: clock, random: random, fences: fences, majority: servers.Len()/2 + 1,
		cache: map[string]*cachedLock{}, waiters: map[string]*waitQueue{},
	}
	e.gate = gate{queues: map[string][]*task{}, capacity: newCapacity(clock, func() bool { return e.hasMajority(voting.Vote) })}
	return e
}

// Use replaces the settings of the patterns. Operations that are already in progress can still use the old settings.
func (e *Engine) Use(patterns []Pattern) { e.settings.Patterns = patterns }

// Request is an operation on one or several locks.
type Request struct {
	// Pattern is the index of the keys' pattern in Settings.Patterns.
	Pattern int
	Keys    []string
	Token   string
	// TTL is a whole number of milliseconds. Settings.terms calculates from it how long the servers keep the lock.
	TTL time.Duration
	// If Add is set, Extend adds the TTL to the remaining time. Otherwise, the TTL replaces the remaining time.
	Add bool
	// AcquireOrExtend compares the token of a lock with the token of the request, to find out whether the client
	// already holds the lock. If Prefix is 0, the two tokens must be equal. If Prefix is larger, only this number of
	// bytes at the beginning must be equal, and the lock then gets the token of the request.
	Prefix int
}

// Verdict says whether an operation has succeeded.
type Verdict uint8

const (
	// Yes means that the operation has succeeded.
	Yes Verdict = iota
	// No means that the operation was refused. An acquisition is refused if another token holds one of the locks. All
	// other operations are refused if the request's token does not hold the lock.
	No
	// Failed means that there is an error, in Result.Err.
	Failed
)

// Result is the result of an operation.
type Result struct {
	Verdict Verdict
	// Err is the error reply if the Verdict is Failed. Its code is NOQUORUM, LOCKSET, UNCERTAIN, TRYAGAIN or ERR.
	Err *misfit.Error
	// If the Verdict is Yes, Validity is how much longer the client can rely on the lock.
	Validity time.Duration
	// If the Verdict is No, Left is how much longer another token holds the lock, according to the servers' answers.
	Left time.Duration
	// Count is the number of keys that Release or Force has released.
	Count int
	// Extended is set if AcquireOrExtend found that the token already held the locks.
	Extended bool
	// Fence is the fencing number, if the operation was AcquireFenced or Fence.
	Fence int64
	// takenOp is the op of the locks that the operation has taken. If the client has disconnected, the engine releases
	// the locks with this op. If the operation was also allowed to extend locks, takenOp is "": the token may have held
	// the locks before, so the engine must not release them.
	takenOp string
	// If the Verdict is Yes, latest is the latest time at which the reply may be sent. After that, the client would rely
	// on the lock for too long.
	latest voting.Instant
	// lease is what the servers have stored. It is set together with latest.
	lease *lease
	// overtaken is true if a fencing number was not stored because the lock already has a larger number.
	overtaken bool
}

// failed is for errors without a declared cause, such as NOQUORUM.
func failed(text string) Result { return failedWith(misfit.Failure(text)) }

func failedWith(err *misfit.Error) Result { return Result{Verdict: Failed, Err: err} }

// overloaded is the result of a request that finds a queue full.
func (e *Engine) overloaded(r Request) Result {
	return failedWith(misfit.Overload.Errorf("too many commands wait for locks of %s", e.pattern(r).Name))
}

// spare returns how many servers can fail while the others are still a majority.
func (e *Engine) spare() int { return e.servers.Len() - e.majority }

// operation sends requests to the servers, and calls done with the result. The gate (gate.go) decides when the
// operation starts.
type operation func(done func(Result))

// acrossEras runs an operation, and repeats it if it has failed while a server was replaced.
func (e *Engine) acrossEras(operate operation, done func(Result)) {
	era := e.servers.Era()
	operate(func(result Result) {
		if result.Verdict == Failed && era != e.servers.Era() {
			e.acrossEras(operate, done)
			return
		}
		done(result)
	})
}

// schedule puts an operation into the queues of its keys. The operation starts when no other operation of this proxy
// works on these keys, and the servers have capacity. done gets the result. cancel removes the operation from the
// queues if it has not started yet. If the operation has already ended when schedule returns, cancel is nil.
func (e *Engine) schedule(r Request, done func(Result), operate operation) (cancel func()) {
	return e.enqueue(e.task(r, done, operate), r, done)
}

// scheduleUrgent is like schedule, but the operation does not wait for capacity. This is for releases, and for
// operations on locks that the client already holds: these locks could expire during the wait.
func (e *Engine) scheduleUrgent(r Request, done func(Result), operate operation) (cancel func()) {
	t := e.task(r, done, operate)
	t.urgent = true
	return e.enqueue(t, r, done)
}

// enqueue adds a task to the gate. If too many tasks are waiting there, the operation fails at once.
func (e *Engine) enqueue(t *task, r Request, done func(Result)) (cancel func()) {
	if !e.gate.enter(t) {
		done(e.overloaded(r))
		return nil
	}
	return e.canceller(t, done)
}

// scheduleAcquire schedules an operation that takes locks. If the token may already hold one of these locks, the
// operation does not wait for capacity. cancel also releases the locks that the operation has taken, even if the
// operation has already ended.
func (e *Engine) scheduleAcquire(r Request, done func(Result), operate operation) (cancel func()) {
	d := &delivery{e: e, r: r, done: done}
	schedule := e.schedule
	if e.mayHold(r.Keys, r.Token) {
		schedule = e.scheduleUrgent
	}
	cancelTask := schedule(r, d.finish, operate)
	return func() {
		d.cancel()
		if cancelTask != nil {
			cancelTask()
		}
	}
}

// delivery passes the result of an acquisition to the client, and releases the locks if the client
// has disconnected.
type delivery struct {
	e    *Engine
	r    Request
	done func(Result)
	// madeOp is the op of the locks that the acquisition has taken. It is "" if there is nothing to release.
	madeOp    string
	cancelled bool // the client has disconnected
}

// finish handles the result of the acquisition. If the client has disconnected, finish releases the locks.
func (d *delivery) finish(result Result) {
	d.madeOp = result.takenOp
	if d.cancelled {
		d.release()
		result = failedWith(errGone)
	}
	d.done(result)
}

// cancel is called when the client has disconnected. It releases the locks that the acquisition has taken. If the
// acquisition is still in progress, finish releases them when it ends.
func (d *delivery) cancel() {
	d.cancelled = true
	d.release()
}

// release schedules the release of the locks that the acquisition has taken, if there are any.
func (d *delivery) release() {
	if op := d.madeOp; op != "" {
		d.madeOp = ""
		d.e.scheduleUrgent(d.r, func(Result) {}, func(done func(Result)) { d.e.releaseOp(d.r, op, done) })
	}
}

// task returns a task for the gate. When it is the task's turn, the gate calls the task's function run to start the
// operation. If the task has waited for too long, the gate calls the task's function refuse instead.
func (e *Engine) task(r Request, done func(Result), operate operation) *task {
	keys := slices.Clone(r.Keys)
	slices.Sort(keys)
	t := &task{keys: slices.Compact(keys), size: len(r.Token) + 256}
	for _, k := range t.keys {
		t.size += len(k) + 64
	}
	t.run = func() {
		operate(func(result Result) {
			done(result)
			e.gate.leave(t)
		})
	}
	t.refuse = func() {
		text := e.majorityError(voting.Vote)
		if text == "" {
			text = "NOQUORUM the servers are overloaded"
		}
		t.refused = true
		e.gate.leave(t)
		done(failed(text))
	}
	return t
}

// canceller returns a function that removes a task from the gate, unless the task is already running. If the task has
// already ended, canceller returns nil.
func (e *Engine) canceller(t *task, done func(Result)) (cancel func()) {
	if t.ended {
		return nil
	}
	return func() {
		if t.running || t.ended {
			return
		}
		e.gate.leave(t)
		done(failedWith(errGone))
	}
}

// errGone is the error of an operation whose client has disconnected. It is never sent.
var errGone = misfit.None.Errorf("the client has disconnected")

func (e *Engine) pattern(r Request) *Pattern { return &e.settings.Patterns[r.Pattern] }

func (e *Engine) terms(r Request, expected time.Duration) terms {
	return e.settings.terms(e.pattern(r), r.TTL, expected)
}

// longest returns the longest lease that a lock of the request's pattern can have.
func (e *Engine) longest(r Request) time.Duration {
	p := e.pattern(r)
	return e.settings.terms(p, p.MaxTTL, e.settings.NodeTimeout).lease
}

// newOp returns a random op. Every acquisition and every extension stores a new op with the locks.
func (e *Engine) newOp() string { return fmt.Sprintf("%016x", e.random.Uint64()) }

// newGrant returns a new grant: the current time in seconds, followed by random digits.
func (e *Engine) newGrant() string {
	return fmt.Sprintf("%08x%08x", uint32(e.clock.Now().Wall/time.Second), e.random.Uint32())
}

// oldestGrant subtracts max_hold from the current time, and returns the result in the format of the first half of a
// grant. Locks that were taken before this time can no longer be extended. If there is no max_hold, oldestGrant returns
// "".
func (e *Engine) oldestGrant(p *Pattern) string {
	if p.MaxHold <= 0 {
		return ""
	}
	return fmt.Sprintf("%08x", uint32(max(e.clock.Now().Wall-p.MaxHold, 0)/time.Second))
}

// onAnswer handles the answer of one server.
type onAnswer func(server int, a voting.Answer)

// callAll runs a script on all servers that may execute it at the moment. After it has sent all requests, it calls
// answered once for every server. If a server was not asked, the Outcome of its answer is NotDone. timeout is the
// maximum time to wait for each answer.
func (e *Engine) callAll(script *voting.Script, keys []string, timeout time.Duration, args func(server int) []string, answered onAnswer) {
	var early []func() // functions that handle the answers that arrive while requests are still being sent
	sending := true
	receive := e.measured(timeout, func(server int, a voting.Answer) {
		if sending {
			early = append(early, func() { answered(server, a) })
			return
		}
		answered(server, a)
	})
	keys = scriptKeys(keys)
	for i := range e.servers.Len() {
		if why := e.servers.Barred(i, script.Kind); why != "" {
			receive(i, voting.Answer{Outcome: voting.NotDone, Reason: why})
			continue
		}
		call := voting.Call{Server: i, Script: script, Keys: keys, Args: args(i), Within: timeout}
		e.servers.Call(call, func(a voting.Answer) { receive(i, a) })
	}
	sending = false
	for _, handle := range early {
		handle()
	}
}

// measured returns a function that passes each answer on to the given function, and also measures how long a majority
// takes to answer. The engine uses these times to adjust how many operations may be in progress.
func (e *Engine) measured(timeout time.Duration, next onAnswer) onAnswer {
	began := e.clock.Now()
	answers, done := 0, 0
	timedOut := false // at least one server has not answered in time
	return func(server int, a voting.Answer) {
		answers++
		timedOut = timedOut || a.Outcome == voting.Unknown
		if a.Outcome == voting.Done {
			done++
		}
		switch {
		case a.Outcome == voting.Done && done == e.majority:
			e.gate.capacity.observe(e.clock.Now().Since(began), timeout)
		case answers == e.servers.Len() && done < e.majority && timedOut:
			e.gate.capacity.observe(timeout, timeout)
		}
		next(server, a)
	}
}

// If no majority of the servers may execute scripts of this kind at the moment, majorityError returns the error reply.
// Otherwise, it returns "".
func (e *Engine) majorityError(kind voting.Kind) string {
	if e.hasMajority(kind) {
		return ""
	}
	return e.servers.Refusal(kind)
}

// refusalOf returns the error reply if too few servers have voted on these keys. Their pattern may have changed meanwhile.
func (e *Engine) refusalOf(keys []string) string {
	var c voting.Command
	for i, key := range keys {
		c.Args, c.Keys = append(c.Args, []byte(key)), append(c.Keys, i)
	}
	if text := e.servers.Dispute(&c); text != "" {
		return text
	}
	return e.servers.Refusal(voting.Vote)
}

// hasMajority reports whether a majority of the servers may execute scripts of this kind at the moment.
func (e *Engine) hasMajority(kind voting.Kind) bool {
	able := 0
	for i := range e.servers.Len() {
		if e.servers.Barred(i, kind) == "" {
			able++
		}
	}
	return able >= e.majority
}

func (e *Engine) mayVote(server int) bool { return e.servers.Barred(server, voting.Vote) == "" }
