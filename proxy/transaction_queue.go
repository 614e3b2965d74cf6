package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/memory"
	"ringmain/proxy/multi"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// queueCommand adds a command to the transaction, or refuses it. Redis makes the same checks at this point.
func (s *Session) queueCommand(cmd *command.Command, r *resp.Request) {
	if s.core.QuorumKeys != nil && s.queueQuorumCommand(cmd, r) {
		return
	}
	switch cmd.Policy {
	case command.Forward, command.SumInts, command.MultiGet, command.MultiSet, command.SameServer:
		s.queueWithKeys(cmd, r)
	case command.AnyServer, command.WaitReplicas: // in a transaction, WAIT does not wait
		s.queueForServer(cmd, r)
	case command.Publish:
		s.queuePublish(cmd, r)
	case command.Local:
		if allowedInMulti(cmd) {
			s.queueLocal(cmd, r)
			return
		}
		s.abortTransaction()
		s.notSupported(cmd, "not within MULTI")
	case command.Refused:
		s.abortTransaction()
		s.notSupported(cmd, cmd.Reason)
	default:
		s.abortTransaction()
		s.notSupported(cmd, "not within MULTI, because it also concerns other servers")
	}
}

// queueWithKeys adds a command to the transaction, if the command's keys are at the place of the transaction. If the
// command has no keys, as in some calls of EVAL, the place does not matter.
func (s *Session) queueWithKeys(cmd *command.Command, r *resp.Request) {
	var keys locate.Keys
	s.checker().Check(&keys, cmd, r.Args)
	switch {
	case keys.Text != "" || !keys.Found:
	case s.checker().RefusesInTransaction(s.tx.Tags(), &keys): // a Redis Cluster only says so on EXEC
		s.tx.Refused = true
		s.answer(replyQueued)
		return
	case !s.tx.UpdatePlace(s.host()):
		keys.Text = resp.TextCrossSlot
	default:
		keys.Text = s.tx.CrossSlot(keys.Place)
	}
	s.checker().AddToTransaction(s.tx.Tags(), &keys, cmd, r.Args)
	switch {
	case keys.Text != "":
		s.abortTransaction()
		s.fail(keys.Text)
		return
	case keys.Found:
		s.tx.SetPlace(keys.Place, s.core.Servers.Snapshot())
	}
	if (callsScript(cmd) || callsFunction(cmd)) && !keys.Invalid {
		s.queueScript(&keys, cmd, r)
	} else {
		s.queueForServer(cmd, r)
	}
}

// allowedInMulti reports whether a transaction may contain a command that Ringmain answers itself. A transaction must
// not contain commands that change the protocol or the account, or turn replies off.
func allowedInMulti(cmd *command.Command) bool { return !forbiddenInMulti[cmd.ID()] }

var forbiddenInMulti = func() map[int]bool {
	ids := map[int]bool{}
	for _, name := range []string{"hello", "auth", "client|reply"} {
		ids[command.ByName([]byte(name)).ID()] = true
	}
	return ids
}()

// queueForServer adds a command to the transaction. The server will execute this command on EXEC. The result is false
// if EXEC will fail, so that the command was not stored.
func (s *Session) queueForServer(cmd *command.Command, r *resp.Request) (stored bool) {
	if !s.acceptQueued(r) {
		return false
	}
	s.tx.Add(cmd, r, s.bound(s.currentEdit))
	return true
}

// queueLocal adds a command to the transaction. Ringmain will answer this command itself on EXEC.
func (s *Session) queueLocal(cmd *command.Command, r *resp.Request) {
	if s.acceptQueued(r) {
		if s.core.serverSettings != nil {
			s.tx.Settings = s.core.serverSettings
		}
		s.tx.Queued = append(s.tx.Queued, multi.Queued{Cmd: cmd, Args: session.CopyArgs(r.Args)})
	}
}

const errLargeTransaction = "ERR the transaction is larger than a request may be (limits.request, limits.arguments)"

// acceptQueued answers a command that is being queued, usually with QUEUED. It returns false if EXEC will fail anyway,
// so that the command need not be stored.
func (s *Session) acceptQueued(r *resp.Request) bool {
	tx, size := s.tx, 0
	if tx.Aborted {
		s.answer(replyQueued)
		return false
	}
	for _, arg := range r.Args {
		size += len(arg) + queuedOverhead
	}
	if tx.Size+size > s.core.Limits.Request.Request || len(tx.Queued) >= s.core.Limits.Request.Arguments {
		tx.Aborted = true
		s.fail(errLargeTransaction)
		return false
	}
	tx.Size += size
	s.core.queuedBytes += size
	if tx.Size >= memory.LongRequest {
		s.core.watch(s)
	}
	s.core.memory.Grew(size)
	s.answer(replyQueued)
	return true
}

// queuedOverhead is roughly how many bytes of memory an argument takes besides its text.
const queuedOverhead = 16
