package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// monitor executes MONITOR. As in Redis, a client that has already sent MONITOR gets no reply.
func (s *Session) monitor() {
	if s.monitoring {
		return
	}
	s.answer(session.ReplyOK)
	s.monitoring = true
	s.core.monitors.Add(s.host())
}

// endMonitor removes the client from the monitors.
func (s *Session) endMonitor() {
	if !s.monitoring {
		return
	}
	s.monitoring = false
	s.core.monitors.Remove(s.host())
}

// showMonitors sends a line about a command to all monitors. Administrative commands are not shown.
func (s *Session) showMonitors(cmd *command.Command, args [][]byte) {
	c := s.core
	if !c.Peers.monitors.Any() || cmd.Flags&command.Admin != 0 || cmd.Policy == command.Refused {
		return
	}
	c.monitors.Show(c.Local.Now(), s.client.Database, s.conn.RemoteAddr(), local.Redacted(cmd, args))
}

// ShowQueued implements multi.ExecSession. It sends lines about the commands of a transaction to all monitors. The transaction is about to be
// executed.
func (h *host) ShowQueued(tx *multi.Transaction) {
	s := h.session()
	if s.core.Peers.intercepting.Load() == 0 {
		return
	}
	for i := range tx.Queued {
		q := &tx.Queued[i]
		if q.Local() {
			s.showMonitors(q.Cmd, q.Args)
			continue
		}
		var p resp.Parser
		var r resp.Request
		if n, err := p.Next(tx.Request(q), &s.core.Limits.Request, &r); err == nil && n > 0 {
			copy(r.Args, q.Called)
			s.showMonitors(q.Cmd, r.Args)
		}
	}
}
