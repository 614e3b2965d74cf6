package proxy

import (
	"slices"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/resp"
)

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
