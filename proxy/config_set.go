package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/proxy/settings"
)

// changesServers reports whether a request is a CONFIG SET for the servers, and the client's default pool allows that.
func (s *Session) changesServers(cmd *command.Command, args [][]byte) bool {
	return local.SetsOnServers(cmd, args) && s.core.AllowConfigSet[s.core.Servers.Snapshot().AllPlaces(s.Scope()).Pool]
}

// changeServers executes such a request. Ringmain's own parameters in it only change once all servers have agreed.
func (s *Session) changeServers(cmd *command.Command, args [][]byte) (done bool) {
	if s.InMulti() {
		s.AbortTransaction()
		s.Unsupported(session.NotSupported(cmd, "not within MULTI, because the proxy reads the settings before and after the change"))
		return true
	}
	if !s.CaughtUp() {
		return false
	}
	if ok, done := s.Redirects().KnowsAllNodes(); !ok {
		return done
	}
	core := s.core
	pairs, apply, failure := core.Local.PlanConfigSet(&local.Call{Args: args, Session: s, Settings: core.settings.Current})
	if failure != nil {
		s.Answer(failure)
		return true
	}
	seq := s.OpenLocalSlot()
	s.Suspend()
	settings.Change(&s.Session, pairs, func(failure []byte) {
		if failure != nil {
			s.Reply(seq, failure, true)
			return
		}
		apply()
		core.RunOnAll((*session.Loop).WatchIdle)
		s.Reply(seq, session.ReplyOK, true)
	})
	return true
}
