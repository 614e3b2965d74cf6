package session

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/ioloop"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/proxy/monitor"
	"ringmain/proxy/pause"
	"ringmain/proxy/scripts"
	"ringmain/proxy/servers"
)

// Peers are the loops of one process.
type Peers struct {
	mu      sync.Mutex
	loops   []*Loop
	scripts scripts.Shared
	// mixedKeys has the requests that strict_keys would refuse, and Unchecked the scripts and functions for which this is
	// not known.
	mixedKeys, Unchecked scripts.MixedList
	features             map[any]any // see Shared
	// Misfits has the commands that do not fit the patterns of locks and counters.
	Misfits misfit.Lists

	// intercepting counts the reasons why the Handler must check each command before it is executed: a CLIENT
	// PAUSE, and each client that has sent MONITOR. While intercepting is 0, commands need no such check.
	intercepting atomic.Int32
	pause        pause.Shared
	monitors     monitor.Shared
	recorded     servers.Recorded // the size of all loops' lists of keys that were used while their owner was out
	floods       fairness.Floods
	unsettled    unsettledKeys
}

// Shared returns the process's only value of the type T, in which a feature keeps what all loops share. It begins as the zero
// value. Any goroutine may call Shared.
func Shared[T any](p *Peers) *T {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := (*T)(nil)
	if p.features[key] == nil {
		if p.features == nil {
			p.features = map[any]any{}
		}
		p.features[key] = new(T)
	}
	return p.features[key].(*T)
}

// Intercepting reports whether there is a CLIENT PAUSE or a monitor. Any goroutine may call it.
func (p *Peers) Intercepting() bool { return p.intercepting.Load() != 0 }

// Join adds a loop.
func (p *Peers) Join(l *Loop) {
	l.mixedCounter = scripts.MixedCounter{List: &p.mixedKeys, Uses: &l.stats.MixedKeys, Scripts: &l.Scripts, Log: l.Log}
	l.Paused = pause.NewLoop(&p.pause, l.Events, &p.intercepting)
	l.monitors = monitor.NewLoop(&p.monitors, l.Events, l.RunOn, &p.intercepting)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loops = append(p.loops, l)
}

// Leave removes a loop that is being closed.
func (p *Peers) Leave(l *Loop) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loops = slices.DeleteFunc(p.loops, func(other *Loop) bool { return other == l })
}

// All returns all loops.
func (p *Peers) All() []*Loop {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.loops)
}

// Commands returns how many commands all loops have executed. Any goroutine may call it.
func (p *Peers) Commands() uint64 {
	var total uint64
	for _, c := range p.All() {
		total += c.commands.Load()
	}
	return total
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

// ErrLoopQuery is the reply if a loop could not be asked.
const ErrLoopQuery = "-ERR an event loop is too busy to answer; try again\r\n"

// QueryLoops opens a reply slot. On every loop, it calls question with this loop. When all loops have
// answered, it calls done on the session's own loop, with the number of the slot and the answers. lost is set if a
// loop could not be asked. done can be called before QueryLoops returns. If the session has ended, it is not called.
//
// The answers can be long, and each query costs all loops time. So each loop sends only one query at a time. If the
// loop's previous query is still pending, QueryLoops sends nothing and returns false. The session then resumes when
// the previous query has ended.
func QueryLoops[T any](s *Session, question func(*Loop) T, done func(seq uint64, answers []T, lost bool)) (sent bool) {
	l := s.Loop
	if l.querying {
		s.waits.add(forWritable)
		l.queryWaiters = append(l.queryWaiters, s)
		return false
	}
	l.querying = true
	peers := l.Peers.All()
	query := &loopQuery[T]{s: s, seq: s.OpenLocalSlot(), pending: len(peers), done: done}
	for _, peer := range peers {
		if peer == l {
			query.add(question(l))
			continue
		}
		asked := peer.Events.Post(func() {
			answer := question(peer)
			peer.RunOn(l.Events, func() { query.add(answer) })
		})
		if !asked { // the loop is stopping, or its queue is full
			query.lost = true
			query.loopDone()
		}
	}
	return true
}

// QueryCounts is QueryLoops for the statistics in INFO. done gets their sum.
func (s *Session) QueryCounts(done func(seq uint64, sum *local.Counts)) (sent bool) {
	return QueryLoops(s, (*Loop).InfoCounts, func(seq uint64, counts []*local.Counts, _ bool) {
		sum := &local.Counts{}
		for _, c := range counts {
			sum.Add(c)
		}
		done(seq, sum)
	})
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
	l := q.s.Loop
	if !q.s.gone {
		q.done(q.seq, q.answers, q.lost)
	}
	waiting := l.queryWaiters
	l.querying, l.queryWaiters = false, nil
	for _, s := range waiting {
		s.Writable()
	}
}

// If the queue of another loop is full, a loop waits for runOnRetry before it tries again.
const runOnRetry = 10 * time.Millisecond

// RunOn calls f on another loop. If the queue of that loop is full, RunOn tries again until it succeeds or
// l is closed.
func (l *Loop) RunOn(other ioloop.Loop, f func()) {
	if !other.Post(f) && !l.closed {
		l.After(runOnRetry, func() { l.RunOn(other, f) })
	}
}

// RunOnAll calls f for every loop, each time on that loop. For l itself, it calls f at once.
func (l *Loop) RunOnAll(f func(*Loop)) {
	for _, peer := range l.Peers.All() {
		if peer == l {
			f(l)
		} else {
			l.RunOn(peer.Events, func() { f(peer) })
		}
	}
}
