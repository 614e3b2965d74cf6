package proxy

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/mixed"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/scripts"
	"ringmain/proxy/servers"
	"ringmain/resp"
)

// Peers are the cores of one process, one for each event loop.
type Peers struct {
	mu      sync.Mutex
	cores   []*Core
	scripts scripts.Shared
	// mixedKeys has the requests that strict_keys would refuse, and unchecked the scripts and functions for which this is
	// not known.
	mixedKeys, unchecked mixed.List
	// subscriptionCounts counts the subscriptions of the clients of all loops.
	subscriptionCounts pubsub.Counts

	// intercepting counts the reasons why Session.intercept must check each command before it is executed: a CLIENT
	// PAUSE, and each client that has sent MONITOR. While intercepting is 0, commands need no such check.
	intercepting atomic.Int32
	pause        atomic.Pointer[pause] // changed with mu held
	// monitored has the cores with clients that have sent MONITOR. It is changed with mu held.
	monitored atomic.Pointer[[]*Core]
	recorded  servers.Recorded // the size of all loops' lists of keys that were written while their owner was out

	// floods is the number of clients that flood Ringmain, see long_pipelines.go. While there are such clients,
	// othersActiveAt is the time of the latest command from any other client, in Unix nanoseconds.
	floods         atomic.Int32
	othersActiveAt atomic.Int64
}

// join adds the core of a loop.
func (p *Peers) join(c *Core) {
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
		s.waitsForWritable = true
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
			peer.runOn(c, func() { query.add(answer) })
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

// runOn calls f on the loop of another core. If the queue of that loop is full, runOn tries again until it succeeds or
// c is closed.
func (c *Core) runOn(other *Core, f func()) {
	if !other.loop.Post(f) && !c.closed {
		c.loop.After(runOnRetry, func() { c.runOn(other, f) })
	}
}

// runOnAll calls f for every core, each time on the core's own loop. For c itself, it calls f at once.
func (c *Core) runOnAll(f func(*Core)) {
	for _, peer := range c.Peers.all() {
		if peer == c {
			f(c)
		} else {
			c.runOn(peer, func() { f(peer) })
		}
	}
}

// A client that has sent MONITOR is a monitor: it gets a line about each command of all clients, on every event loop.
// Each loop sends the lines about its clients' commands to its own monitors at once. For the monitors of other loops,
// it collects the lines of an iteration, and sends them together.

// monitorState has the monitors of a loop, and the lines for the monitors of other loops.
type monitorState struct {
	monitors      []*Session
	monitorQueues map[*Core]*monitorQueue // for the monitors of other loops
	line          []byte                  // a buffer for the line about the current command
}

// monitor executes MONITOR. As in Redis, a client that has already sent MONITOR gets no reply.
func (s *Session) monitor() {
	if s.monitoring {
		return
	}
	s.answer(replyOK)
	s.monitoring = true
	c := s.core
	c.monitors = append(c.monitors, s)
	c.Peers.changeMonitors(c, 1)
}

// endMonitor removes the client from the monitors.
func (s *Session) endMonitor() {
	if !s.monitoring {
		return
	}
	s.monitoring = false
	c := s.core
	c.monitors = slices.DeleteFunc(c.monitors, func(other *Session) bool { return other == s })
	c.Peers.changeMonitors(c, -1)
}

// changeMonitors updates the list of loops that have monitors. change is 1 if the loop of c has a new monitor, and -1
// if it has lost a monitor.
func (p *Peers) changeMonitors(c *Core, change int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var next []*Core
	if old := p.monitored.Load(); old != nil {
		next = slices.Clone(*old)
	}
	switch {
	case change < 0 && len(c.monitors) == 0:
		next = slices.DeleteFunc(next, func(other *Core) bool { return other == c })
	case !slices.Contains(next, c):
		next = append(next, c)
	}
	p.monitored.Store(&next)
	p.intercepting.Add(int32(change))
}

// errKeyspace is the error if a monitor sends a command with keys. The text is from Redis, which treats monitors as
// replicas.
const errKeyspace = "ERR Replica can't interact with the keyspace"

// intercept is called before each command while there is a CLIENT PAUSE or a monitor. If handled is set, the command
// must not be executed now. If waits is also set, the session must try the command again later.
func (s *Session) intercept(cmd *command.Command) (handled, waits bool) {
	if s.monitoring && (cmd.Replicated() || cmd.Flags&command.ReadOnly != 0) {
		s.abortTransaction()
		s.fail(errKeyspace)
		return true, false
	}
	waits = s.paused(cmd)
	return waits, waits
}

// showMonitors sends a line about a command to all monitors. Administrative commands are not shown.
func (s *Session) showMonitors(cmd *command.Command, args [][]byte) {
	c := s.core
	cores := c.Peers.monitored.Load()
	if cores == nil || len(*cores) == 0 || cmd.Flags&command.Admin != 0 || cmd.Policy == command.Refused {
		return
	}
	c.line = local.AppendMonitorLine(c.line[:0], c.Local.Now(), s.client.Database, s.conn.RemoteAddr(), local.Redacted(cmd, args))
	for _, peer := range *cores {
		if peer == c {
			c.writeMonitors(c.line)
		} else {
			c.monitorQueueFor(peer).add(c.line)
		}
	}
	if cap(c.line) > maxScratch {
		c.line = nil
	}
}

// writeMonitors sends lines to the loop's monitors.
func (c *Core) writeMonitors(lines []byte) {
	for _, m := range slices.Clone(c.monitors) { // use a copy, because push can disconnect a monitor and so remove it from c.monitors
		if !m.client.ReplyOff {
			m.push(lines)
		}
	}
}

// showQueuedCommands sends lines about the commands of a transaction to all monitors. The transaction is about to be
// executed.
func (s *Session) showQueuedCommands(tx *transaction) {
	if s.core.Peers.intercepting.Load() == 0 {
		return
	}
	for _, q := range tx.queued {
		if q.local() {
			s.showMonitors(q.cmd, q.args)
			continue
		}
		var p resp.Parser
		var r resp.Request
		if n, err := p.Next(tx.raw[q.start:q.end], &s.core.Limits.Request, &r); err == nil && n > 0 {
			copy(r.Args, q.called)
			s.showMonitors(q.cmd, r.Args)
		}
	}
}

// monitorQueue has the lines for the monitors of another loop. It sends the lines in batches, and each batch only when
// the other loop has processed the previous one. So if the other loop is busy, only one batch waits there, and at most
// maxMonitorQueue bytes wait here.
type monitorQueue struct {
	from, to  *Core
	lines     []byte
	overflow  bool // lines were dropped
	scheduled bool // the method send will be called at the end of the iteration
	sending   bool // the other loop has not processed the latest batch yet
}

const maxMonitorQueue = 8 << 20

// monitorQueueFor returns the queue for the monitors of another loop. peer is the core of that loop.
func (c *Core) monitorQueueFor(peer *Core) *monitorQueue {
	q := c.monitorQueues[peer]
	if q == nil {
		q = &monitorQueue{from: c, to: peer}
		if c.monitorQueues == nil {
			c.monitorQueues = map[*Core]*monitorQueue{}
		}
		c.monitorQueues[peer] = q
	}
	return q
}

// add adds a line to the queue. The line is sent at the end of the iteration, or when the other loop has processed the
// previous batch. If the queue is full, add drops the line.
func (q *monitorQueue) add(line []byte) {
	if len(q.lines)+len(line) > maxMonitorQueue {
		q.overflow = true
		return
	}
	q.lines = append(q.lines, line...)
	if !q.scheduled && !q.sending {
		q.scheduled = true
		q.from.loop.AtEnd(q.send)
	}
}

// send passes the collected lines to the other loop. If lines were dropped, that loop disconnects its
// monitors instead.
func (q *monitorQueue) send() {
	q.scheduled = false
	if q.sending || len(q.lines) == 0 {
		return
	}
	q.sending = true
	lines, lost := q.lines, q.overflow
	q.lines, q.overflow = nil, false
	q.from.runOn(q.to, func() {
		if lost {
			q.to.cutMonitors()
		} else {
			q.to.writeMonitors(lines)
		}
		q.to.runOn(q.from, func() {
			q.sending = false
			q.send()
		})
	})
}

// cutMonitors disconnects all monitors of the loop, because they have missed lines.
func (c *Core) cutMonitors() {
	for _, m := range slices.Clone(c.monitors) {
		m.cut(metric.CutOutput, "its event loop is too busy to show it all commands (MONITOR)")
	}
}
