package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
)

// pauseClients executes CLIENT PAUSE. It never makes an existing pause shorter or weaker.
func (s *Session) pauseClients(args [][]byte) {
	duration, all, text := local.ParsePause(args)
	if text != "" {
		s.fail(text)
		return
	}
	s.core.paused.Begin(duration, all)
	s.answer(session.ReplyOK)
}

// unpauseClients executes CLIENT UNPAUSE.
func (s *Session) unpauseClients() {
	s.core.paused.End()
	s.answer(session.ReplyOK)
	s.core.runOnAll(func(c *Core) { c.paused.Release() })
}

// paused reports whether a command must wait because of CLIENT PAUSE. If so, the session tries the command again when
// the pause ends. Clients that have sent MONITOR never wait.
func (s *Session) paused(cmd *command.Command) bool {
	if s.monitoring || !s.core.paused.Holds(s.host(), s.replicated(cmd)) {
		return false
	}
	s.waits.add(forWritable | inClientPause)
	return true
}

// replicated reports whether a server would send the effects of the command to its replicas. After CLIENT PAUSE WRITE,
// only such commands wait.
func (s *Session) replicated(cmd *command.Command) bool {
	return cmd.Replicated() || cmd.ID() == execID && s.tx.Queueing() && s.tx.Writes
}

// Unpause implements pause.Session.
func (h *host) Unpause() {
	h.waits.remove(inClientPause)
	h.session().Writable()
}
