package proxy

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/proxy/fairness"
	"ringmain/proxy/monitor"
	"ringmain/proxy/pause"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/scripts"
	"ringmain/proxy/servers"
)

// Peers are the cores of one process, one for each event loop.
type Peers struct {
	mu      sync.Mutex
	cores   []*Core
	scripts scripts.Shared
	// mixedKeys has the requests that strict_keys would refuse, and unchecked the scripts and functions for which this is
	// not known.
	mixedKeys, unchecked scripts.MixedList
	// subscriptionCounts counts the subscriptions of the clients of all loops.
	subscriptionCounts pubsub.Counts

	// intercepting counts the reasons why Session.intercept must check each command before it is executed: a CLIENT
	// PAUSE, and each client that has sent MONITOR. While intercepting is 0, commands need no such check.
	intercepting atomic.Int32
	pause        pause.Shared
	monitors     monitor.Shared
	recorded     servers.Recorded // the size of all loops' lists of keys that were written while their owner was out
	floods       fairness.Floods
}

// join adds the core of a loop.
func (p *Peers) join(c *Core) {
	c.mixedCounter = scripts.MixedCounter{List: &p.mixedKeys, Uses: &c.stats.MixedKeys, Scripts: &c.scripts, Log: c.Log}
	c.paused = pause.NewLoop(&p.pause, c.loop, &p.intercepting)
	c.monitors = monitor.NewLoop(&p.monitors, c.loop, c.runOn, &p.intercepting)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cores = append(p.cores, c)
}

// leave removes a core that is being closed.
func (p *Peers) leave(c *Core) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cores = slices.DeleteFunc(p.cores, func(other *Core) bool { return other == c })
}

// all returns the cores of all loops.
func (p *Peers) all() []*Core {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.cores)
}

// Commands returns how many commands all loops have executed. Any goroutine may call it.
func (p *Peers) Commands() uint64 {
	var total uint64
	for _, c := range p.all() {
		total += c.commands.Load()
	}
	return total
}

// addSession adds a session to c.sessions, the list of all open sessions.
func (c *Core) addSession(s *Session) {
	s.index = int32(len(c.sessions))
	c.sessions = append(c.sessions, s)
}

// removeSession removes a session from c.sessions. The last session of this list moves to the free index.
func (c *Core) removeSession(s *Session) {
	last := len(c.sessions) - 1
	moved := c.sessions[last]
	c.sessions[s.index] = moved
	moved.index = s.index
	c.sessions[last] = nil
	c.sessions = c.sessions[:last]
	c.reportDrained()
}

// For commands such as CLIENT LIST, a loop sends a query to all loops, one query at a time. loopQueries says whether
// such a query is pending, and which sessions wait for its end.
type loopQueries struct {
	querying     bool
	queryWaiters []*Session
}

// loopQuery collects the answers of all loops to a query. It is only used on the loop that has sent the query.
type loopQuery[T any] struct {
	s       *Session
	seq     uint64 // the slot of the reply
	answers []T
	pending int  // loops that have not answered
	lost    bool // at least one loop could not be asked
	done    func(seq uint64, answers []T, lost bool)
}

// errLoopQuery is the reply if a loop could not be asked.
const errLoopQuery = "-ERR an event loop is too busy to answer; try again\r\n"

// queryLoops opens a reply slot. On every loop, it calls question with the core of this loop. When all loops have
// answered, it calls done on the session's own loop, with the number of the slot and the answers. lost is set if a
// loop could not be asked. done can be called before queryLoops returns. If the session has ended, it is not called.
//
// The answers can be long, and each query costs all loops time. So each loop sends only one query at a time. If the
// loop's previous query is still pending, queryLoops sends nothing and returns false. The session then resumes when
// the previous query has ended.
func queryLoops[T any](s *Session, question func(*Core) T, done func(seq uint64, answers []T, lost bool)) (sent bool) {
	c := s.core
	if c.querying {
		s.waits.add(forWritable)
		c.queryWaiters = append(c.queryWaiters, s)
		return false
	}
	c.querying = true
	peers := c.Peers.all()
	query := &loopQuery[T]{s: s, seq: s.openLocalSlot(), pending: len(peers), done: done}
	for _, peer := range peers {
		if peer == c {
			query.add(question(c))
			continue
		}
		asked := peer.loop.Post(func() {
			answer := question(peer)
			peer.runOn(c.loop, func() { query.add(answer) })
		})
		if !asked { // the loop is stopping, or its queue is full
			query.lost = true
			query.loopDone()
		}
	}
	return true
}

// openLocalSlot opens the slot of a reply that comes from Ringmain itself.
func (s *Session) openLocalSlot() uint64 {
	seq := s.openSlot(0)
	s.replies.at(seq).local = true
	return seq
}

// add adds the answer of a loop.
func (q *loopQuery[T]) add(answer T) {
	q.answers = append(q.answers, answer)
	q.loopDone()
}

// loopDone is called when a loop has answered, or could not be asked. After the last loop, it calls q.done. Then the
// sessions that wait to send a query try again.
func (q *loopQuery[T]) loopDone() {
	if q.pending--; q.pending > 0 {
		return
	}
	c := q.s.core
	if !q.s.gone {
		q.done(q.seq, q.answers, q.lost)
	}
	waiting := c.queryWaiters
	c.querying, c.queryWaiters = false, nil
	for _, s := range waiting {
		s.Writable()
	}
}

// If the queue of another loop is full, a loop waits for runOnRetry before it tries again.
const runOnRetry = 10 * time.Millisecond

// runOn calls f on another loop. If the queue of that loop is full, runOn tries again until it succeeds or
// c is closed.
func (c *Core) runOn(other ioloop.Loop, f func()) {
	if !other.Post(f) && !c.closed {
		c.loop.After(runOnRetry, func() { c.runOn(other, f) })
	}
}

// runOnAll calls f for every core, each time on the core's own loop. For c itself, it calls f at once.
func (c *Core) runOnAll(f func(*Core)) {
	for _, peer := range c.Peers.all() {
		if peer == c {
			f(c)
		} else {
			c.runOn(peer.loop, func() { f(peer) })
		}
	}
}
