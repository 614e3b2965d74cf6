package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/cluster"
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/proxy/settings"
)

// changesServers reports whether a request is a CONFIG SET for the servers, and the client's default pool allows that.
func (s *Session) changesServers(cmd *command.Command, args [][]byte) bool {
	return local.SetsOnServers(cmd, args) && s.core.AllowConfigSet[s.core.Servers.Snapshot().AllPlaces(s.scope).Pool]
}

// changeServers executes such a request. Ringmain's own parameters in it only change once all servers have agreed.
func (s *Session) changeServers(cmd *command.Command, args [][]byte) (done bool) {
	if s.tx.Queueing() {
		s.tx.Abort()
		s.unsupported(session.NotSupported(cmd, "not within MULTI, because it also concerns other servers"))
		return true
	}
	if !s.caughtUp() {
		return false
	}
	if ok, done := cluster.KnowsAllNodes(s.host()); !ok {
		return done
	}
	core := s.core
	pairs, apply, failure := core.Local.PlanConfigSet(&local.Call{Args: args, Session: s.host(), Settings: core.settings.Current})
	if failure != nil {
		s.answer(failure)
		return true
	}
	seq := s.openLocalSlot()
	s.suspend()
	settings.Change(s.host(), pairs, func(failure []byte) {
		if failure != nil {
			s.Reply(seq, failure, true)
			return
		}
		apply()
		core.runOnAll((*Core).watchIdle)
		s.Reply(seq, session.ReplyOK, true)
	})
	return true
}
