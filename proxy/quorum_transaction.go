package proxy

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/proxy/multi"
	"ringmain/proxy/quorumkeys"
	"ringmain/resp"
)

const (
	// lockTransaction explains in errors which transactions on locks are supported.
	lockTransaction = "a transaction on a lock must be WATCH key, GET key, MULTI, one of DEL, UNLINK, EXPIRE and PEXPIRE key, EXEC"
	// aloneInMulti explains in errors which transactions on quorum keys are supported without WATCH.
	aloneInMulti  = "a command on such keys must be the only one in its transaction, without WATCH. Many clients send each pipeline as a transaction: turn that off"
	errWatchMixed = "ERR WATCH is not supported on locks together with other keys: " + lockTransaction
)

// lockWatch returns the session's watched lock, or nil.
func (s *Session) lockWatch() *quorumkeys.LockWatch {
	if s.tx == nil {
		return nil
	}
	return s.tx.LockWatch
}

// watchLock executes a WATCH whose keys match quorumKeys. args is the whole request.
func (s *Session) watchLock(quorumKeys *QuorumKeys, args [][]byte) {
	key := args[1]
	text := ""
	switch {
	case quorumKeys.Kind != KindLock:
		text = s.unsupportedError(quorumKeys, s.last, key, "", "such keys cannot be watched"+quorumKeys.AllowedCommands())
	case s.tx != nil && s.tx.LockWatch == nil:
		text = errWatchMixed
	case s.tx == nil:
	case !bytes.Equal(s.tx.LockWatch.Key, key):
		text = s.unsupportedError(quorumKeys, s.last, key, "", lockTransaction)
	}
	for _, other := range args[2:] {
		if text == "" && !bytes.Equal(other, key) {
			text = s.unsupportedError(quorumKeys, s.last, other, "", lockTransaction)
		}
	}
	switch {
	case text != "":
		s.unsupported(text)
		return
	case s.tx == nil:
		s.tx = &multi.Transaction{LockWatch: quorumkeys.NewLockWatch(quorumKeys, key)}
	}
	s.answer(replyOK)
}

// watchFor returns the session's lockWatch if the command is a GET of the watched lock. Otherwise, it returns nil.
func (s *Session) watchFor(cmd *command.Command, args [][]byte) *quorumkeys.LockWatch {
	if w := s.lockWatch(); w != nil && cmd.ID() == getID && bytes.Equal(args[1], w.Key) {
		return w
	}
	return nil
}

// queueQuorumCommand is called for each command in a transaction. It queues or refuses the command if this command or
// an earlier one has quorum keys, or if the transaction watches a lock. Otherwise, it does nothing and returns false.
func (s *Session) queueQuorumCommand(cmd *command.Command, r *resp.Request) bool {
	quorumKeys, _, text := s.quorumKeysFor(cmd, r.Args)
	if quorumKeys == nil && s.tx.LockWatch == nil && s.tx.QuorumKeys == nil {
		return false
	}
	if text == "" {
		text = s.quorumTransactionError(quorumKeys, cmd, r.Args)
	}
	if text != "" {
		s.abortTransaction()
		s.unsupported(text)
		return true
	}
	if s.tx.LockWatch == nil {
		s.tx.QuorumKeys = quorumKeys
	}
	s.queueForServer(cmd, r)
	return true
}

// quorumTransactionError returns the error for a command that cannot be queued because of quorum keys, or "".
// quorumKeys is the pattern that the keys of this command match. If it is nil, the command has no quorum keys, but the
// transaction already has some or watches a lock.
func (s *Session) quorumTransactionError(quorumKeys *QuorumKeys, cmd *command.Command, args [][]byte) (text string) {
	watched := s.tx.LockWatch
	switch {
	case quorumKeys == nil && watched == nil:
		text = "ERR command '" + cmd.Name + "' is not supported in a transaction on " + s.tx.QuorumKeys.Name + ": " + aloneInMulti
	case quorumKeys == nil:
		text = "ERR command '" + cmd.Name + "' is not supported while a lock is watched: " + lockTransaction
	case watched == nil:
		text = s.singleCommandError(quorumKeys, cmd, args)
	case quorumKeys.Kind != KindLock || !watched.Allows(cmd, args) || len(s.tx.Queued) > 0:
		text = s.unsupportedError(quorumKeys, cmd, cmd.FirstKey(args), "", lockTransaction)
	case !watched.ValueKnown:
		text = s.unsupportedError(quorumKeys, cmd, watched.Key, "", "there was no GET of it since WATCH, and "+lockTransaction)
	case watched.IsExpire(cmd):
		_, text = quorumkeys.Milliseconds(cmd, args[2])
	}
	return text
}

// singleCommandError returns an error if a command on quorum keys is not the only one in its transaction, or if it can
// block. Otherwise, it returns "". If a transaction has a single command, Ringmain executes only this command, and puts
// its reply into an array.
func (s *Session) singleCommandError(quorumKeys *QuorumKeys, cmd *command.Command, args [][]byte) (text string) {
	switch key := cmd.FirstKey(args); {
	case len(s.tx.Queued) > 0 || s.tx.QuorumKeys != nil || s.tx.Dedicated != nil:
		return s.unsupportedError(quorumKeys, cmd, key, "", aloneInMulti)
	case cmd.Blocks(args):
		return s.unsupportedError(quorumKeys, cmd, key, "", "it cannot wait within MULTI")
	}
	return ""
}

// execLock executes EXEC for a transaction that watches a lock.
func (s *Session) execLock(size int) (done bool) {
	if !s.caughtUp() {
		return false
	}
	tx := s.tx
	call := QuorumCall{Keys: []int{1}, Protocol: s.client.Protocol} // the lock is always Args[1]
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { call.Name, call.Args = tx.LockWatch.Call(cmd, args) })
	s.showQueuedCommands(tx)
	size += len(tx.Raw)
	s.endTransaction()
	protocol := s.client.Protocol
	q := s.core.quorumRequests.Get()
	q.Edit = func(reply []byte) []byte { return tx.LockWatch.ExecReply(reply, protocol) }
	s.submitQuorum(q, tx.LockWatch.Pattern, call, size, false)
	return true
}

// execSingle executes EXEC for a transaction with a single command on quorum keys.
func (s *Session) execSingle(size int) (done bool) {
	tx := s.tx
	if tx.QuorumKeys.Kind == KindLock && !s.caughtUp() {
		return false
	}
	s.showQueuedCommands(tx)
	s.endTransaction()
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		_, keys, _ := s.quorumKeysFor(cmd, args)
		q := s.core.quorumRequests.Get()
		q.Edit = func(reply []byte) []byte { return append([]byte("*1\r\n"), reply...) }
		s.submitQuorum(q, tx.QuorumKeys, s.quorumCall(cmd, args, keys), size+len(tx.Raw), false)
	})
	return true
}
