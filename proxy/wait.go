package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/wait"
	"ringmain/router"
)

// rememberWrite is called when a command is sent to p. Published messages do not count as writes.
func (s *Session) rememberWrite(cmd *command.Command, p router.Place) {
	if !s.written.Recorded(p.Server) && cmd.Replicated() && cmd.Policy != command.Publish {
		s.recordServer(p)
	}
}

// recordServer notes that a write is sent to p.
func (s *Session) recordServer(p router.Place) {
	s.written.Record(p.Server, s.sharedConn(p), s.core.Backends[p.Server].Facts)
}

// Writes implements wait.Session.
func (h *host) Writes() *wait.Writes { return &h.written }
