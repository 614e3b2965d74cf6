package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
)

// pauseClients executes CLIENT PAUSE. It never makes an existing pause shorter or weaker.
func (s *Session) pauseClients(args [][]byte) {
	duration, all, text := local.ParsePause(args)
	if text != "" {
		s.Fail(text)
		return
	}
	s.core.Paused.Begin(duration, all)
	s.Answer(session.ReplyOK)
}

// unpauseClients executes CLIENT UNPAUSE.
func (s *Session) unpauseClients() {
	s.core.Paused.End()
	s.Answer(session.ReplyOK)
	s.core.RunOnAll(func(l *session.Loop) { l.Paused.Release() })
}

// paused reports whether a command must wait because of CLIENT PAUSE. If so, the session tries the command again when
// the pause ends. Clients that have sent MONITOR never wait.
func (s *Session) paused(cmd *command.Command, args [][]byte) bool {
	if s.Monitoring() {
		return false
	}
	writes := s.replicated(cmd)
	if writes && s.core.Paused.OnlyWrites() {
		reads, waits := s.callsReadOnlyScripts(cmd, args)
		if waits {
			return true
		}
		writes = !reads
	}
	if !s.HeldByPause(writes) {
		return false
	}
	s.function = scripts.Call{} // a function may have other flags after the pause
	return true
}

// replicated reports whether a server would send the effects of the command to its replicas. After CLIENT PAUSE WRITE,
// only such commands wait.
func (s *Session) replicated(cmd *command.Command) bool {
	return cmd.Replicated() || cmd.ID() == execID && s.InMulti() && s.tx().Writes
}

// callsReadOnlyScripts reports whether all that could write in a request, or in the transaction of an EXEC, is scripts and functions
// with the flag no-writes. If waits is true, the session resumes with the same request when a server has told.
func (s *Session) callsReadOnlyScripts(cmd *command.Command, args [][]byte) (reads, waits bool) {
	if cmd.ID() != execID {
		return s.core.guards.OnlyReads(&s.Session, &s.function, cmd, args)
	}
	for i := range s.tx().Queued {
		q := &s.tx().Queued[i]
		if !q.Cmd.MayWrite() {
			continue
		}
		if !scripts.Runs(q.Cmd.ID()) {
			return false, false
		}
		called := command.ArgumentsOf(nil, s.tx().Request(q))
		copy(called, q.Called)
		reads, waits = s.core.guards.OnlyReads(&s.Session, &s.function, q.Cmd, called)
		if !reads {
			return false, waits
		}
	}
	return true, false
}
