package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/multi"
	"ringmain/proxy/scripts"
)

// errUnsealed is the error for a command that has waited for too long.
const errUnsealed = "CLUSTERDOWN keys are moving to other servers, and the switch has not finished: try again"

// waitsForSeal holds a command back while a fleet completes the copies of moving keys, if it can change keys that it does not name.
// done is as for Dispatch, and only counts if held is set.
func (s *Session) waitsForSeal(cmd *command.Command, args [][]byte) (held, done bool) {
	changesAny := scripts.Runs(cmd.ID()) || cmd.ID() == execID && s.Tx() != nil || cmd.Policy == command.PoolOK || cmd.Policy == command.PoolSame ||
		cmd.Policy == command.OnlyServer && cmd.MayWrite()
	if !changesAny {
		return false, false
	}
	server := s.core.Servers.Sealing(s.Scope())
	switch {
	case server == nil, s.isForQuorum(cmd, args):
		return false, false
	case server.Held():
		s.WaitFor(server)
		return true, false
	case s.Postpones(errUnsealed):
		return true, false
	}
	multi.Refuse(s.multi(), cmd, errUnsealed)
	return true, true
}

// isForQuorum reports whether a command, or the transaction that it executes, is about locks or counters. No pool gets it then.
func (s *Session) isForQuorum(cmd *command.Command, args [][]byte) bool {
	if s.core.QuorumKeys == nil {
		return false
	}
	if tx := s.tx(); cmd.ID() == execID {
		return tx.QuorumKeys != nil || tx.LockWatch != nil && len(tx.Queued) > 0
	}
	pattern, _, _ := s.Quorum().PatternFor(cmd, args)
	return pattern != nil
}

// waitsAsBusy holds a command or a transaction back while a move copies its busy keys, see servers.Busy. A transaction with a
// watch passes, because the switch would end the watch. The next ones wait at their WATCH.
func (s *Session) waitsAsBusy(cmd *command.Command, args [][]byte) bool {
	busy := s.IsBusy(cmd, args)
	if cmd.ID() == execID && s.InMulti() && s.tx().Dedicated == nil {
		s.tx().EachServerCommand(func(queued *command.Command, args [][]byte) { busy = busy || s.IsBusy(queued, args) })
	}
	if busy {
		s.WaitForMove(s.firstServer(cmd, args))
	}
	return busy
}

// firstServer returns the server of a command's first key, or the first server of the default pool if it has no key.
func (s *Session) firstServer(cmd *command.Command, args [][]byte) int32 {
	if cmd.ArityOK(len(args)) {
		if key := cmd.FirstKey(args); key != nil && !s.IsQuorumKey(key) {
			return s.Place(key).Server
		}
	}
	return s.core.Servers.Snapshot().AllPlaces(s.Scope()).First
}
