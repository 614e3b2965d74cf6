package session

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
)

// Monitor executes MONITOR. As in Redis, a client that has already sent MONITOR gets no reply.
func (s *Session) Monitor() {
	if s.monitoring {
		return
	}
	s.Answer(ReplyOK)
	s.monitoring = true
	s.Loop.monitors.Add(s)
}

// EndMonitor removes the client from the monitors.
func (s *Session) EndMonitor() {
	if !s.monitoring {
		return
	}
	s.monitoring = false
	s.Loop.monitors.Remove(s)
}

// ShowMonitors sends a line about a command to all monitors. Administrative commands are not shown.
func (s *Session) ShowMonitors(cmd *command.Command, args [][]byte) {
	l := s.Loop
	if !l.Peers.monitors.Any() || cmd.Flags&command.Admin != 0 || cmd.Policy == command.Refused {
		return
	}
	l.monitors.Show(l.Local.Now(), s.client.Database, s.conn.RemoteAddr(), local.Redacted(cmd, args))
}

// Monitoring reports whether the client has sent MONITOR.
func (s *Session) Monitoring() bool { return s.monitoring }
