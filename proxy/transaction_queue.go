package proxy

import (
	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router"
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
	var keys requestKeys
	s.checkKeys(&keys, cmd, r.Args)
	switch {
	case keys.text != "" || !keys.found:
	case s.refusesInTransaction(&keys): // a Redis Cluster only says so on EXEC
		s.tx.refused = true
		s.answer(replyQueued)
		return
	case !s.updatePlace():
		keys.text = resp.TextCrossSlot
	default:
		keys.text = s.tx.crossSlot(keys.place)
	}
	s.addToTransaction(&keys, cmd, r.Args)
	switch {
	case keys.text != "":
		s.abortTransaction()
		s.fail(keys.text)
		return
	case keys.found:
		s.tx.setPlace(keys.place, s.core.Servers.Snapshot())
	}
	if (callsScript(cmd) || callsFunction(cmd)) && !keys.invalid {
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
	tx := s.tx
	if !s.acceptQueued(r) {
		return false
	}
	start := len(tx.raw)
	if r.Raw != nil {
		tx.raw = append(tx.raw, r.Raw...)
	} else {
		tx.raw = resp.AppendCommand(tx.raw, r.Args...)
	}
	tx.queued = append(tx.queued, queuedCommand{cmd: cmd, start: start, end: len(tx.raw), edit: s.currentEdit})
	tx.slow = tx.slow || cmd.Slow
	tx.writes = tx.writes || cmd.MayWrite()
	return true
}

// queueLocal adds a command to the transaction. Ringmain will answer this command itself on EXEC.
func (s *Session) queueLocal(cmd *command.Command, r *resp.Request) {
	if s.acceptQueued(r) {
		if s.core.serverSettings != nil {
			s.tx.settings = s.core.serverSettings
		}
		s.tx.queued = append(s.tx.queued, queuedCommand{cmd: cmd, args: copyArgs(r.Args)})
	}
}

// copyArgs returns a copy of args. This is necessary because the arguments are slices of the client's input, and only
// valid until the next input arrives.
func copyArgs(args [][]byte) [][]byte {
	kept := make([][]byte, len(args))
	for i, arg := range args {
		kept[i] = append([]byte{}, arg...)
	}
	return kept
}

const errLargeTransaction = "ERR the transaction is larger than a request may be (limits.request, limits.arguments)"

// acceptQueued answers a command that is being queued, usually with QUEUED. It returns false if EXEC will fail anyway,
// so that the command need not be stored.
func (s *Session) acceptQueued(r *resp.Request) bool {
	tx, size := s.tx, 0
	if tx.aborted {
		s.answer(replyQueued)
		return false
	}
	for _, arg := range r.Args {
		size += len(arg) + queuedOverhead
	}
	if tx.size+size > s.core.Limits.Request.Request || len(tx.queued) >= s.core.Limits.Request.Arguments {
		tx.aborted = true
		s.fail(errLargeTransaction)
		return false
	}
	tx.size += size
	s.core.queuedBytes += size
	if tx.size >= longRequest {
		s.core.watch(s)
	}
	s.core.memoryGrew(size)
	s.answer(replyQueued)
	return true
}

// queuedOverhead is roughly how many bytes of memory an argument takes besides its text.
const queuedOverhead = 16

// If keys have moved since MULTI, and no place can execute the whole transaction any more, the reply to EXEC is
// errKeysMoved.
const errKeysMoved = "EXECABORT Transaction discarded because its keys have moved to different servers, or to one that cannot execute it"

// setPlace sets the place of the transaction. The place p must come from the given snapshot.
func (tx *transaction) setPlace(p router.Place, snapshot *router.Snapshot) {
	tx.place, tx.placed, tx.epoch = p, true, snapshot.Epoch
}

// All commands of a transaction must be for the same place. If the transaction is already at another place than p,
// crossSlot returns the error for a command whose keys are at p. Otherwise, it returns "". If the connection with the
// watched keys was lost, EXEC will execute nothing, so there is no error either.
func (tx *transaction) crossSlot(p router.Place) string {
	if !tx.placed || tx.watchLost || tx.place == p {
		return ""
	}
	return resp.TextCrossSlot
}

// If keys may have moved since the transaction got its place, updatePlace determines the place again. It returns false
// if the keys are no longer at one place, or if this place cannot execute one of the commands. If watched keys may have
// moved, EXEC will reply as if they had changed, because their old server does not notice later writes.
func (s *Session) updatePlace() bool {
	tx, snapshot := s.tx, s.core.Servers.Snapshot()
	switch {
	case !tx.placed || tx.epoch == snapshot.Epoch || tx.watchLost:
		return true
	case tx.dedicated != nil:
		s.updateWatched(snapshot)
		return true
	}
	return s.placeQueued(snapshot)
}

// updateWatched updates the place of a transaction with watched keys. If these keys may have moved, the session stops
// watching them, and EXEC will reply as if they had changed.
func (s *Session) updateWatched(snapshot *router.Snapshot) {
	tx := s.tx
	switch {
	case tx.asked != nil && !tx.dedicated.Draining() && !snapshot.HasLeft(tx.at()): // the hash slot now belongs to the node that watches the keys
		tx.setPlace(tx.at(), snapshot)
	case tx.place.Rerouted || tx.dedicated.Draining() || snapshot.HasLeft(tx.place):
		s.loseWatched()
	default: // the watched keys have not moved: otherwise, their connection would already be closed or about to be closed
		tx.epoch = snapshot.Epoch
	}
}

// placeQueued determines the place of the transaction from the keys of the queued commands. It returns false if there
// is no place that can execute all of them.
func (s *Session) placeQueued(snapshot *router.Snapshot) bool {
	tx := s.tx
	tx.placed = false
	together := true
	tx.eachServerCommand(func(cmd *command.Command, args [][]byte) {
		var keys requestKeys
		switch s.findKeys(&keys, cmd, args); {
		case keys.text == "" && !keys.found:
		case keys.text != "" || tx.crossSlot(keys.place) != "" || s.placeError(cmd, args, keys.place) != "":
			together = false
		default:
			tx.setPlace(keys.place, snapshot)
		}
	})
	return together
}

// loseWatched is called when Ringmain can no longer find out whether the watched keys change. The session stops using
// the connection on which a server has watched these keys, and EXEC will reply as if they had changed.
func (s *Session) loseWatched() {
	tx := s.tx
	d := tx.dedicated
	tx.dedicated, tx.watchLost = nil, true
	if tx.tracks {
		d.Conn().Send(setupRequest{s, d, false}, 0, requestUnwatch, false, false)
	} else {
		s.returnConn(d, false)
	}
}
