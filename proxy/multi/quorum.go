package multi

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/session"
	"ringmain/resp"
)

const (
	// lockTransaction explains in errors which transactions on locks are supported.
	lockTransaction = "a transaction on a lock must be WATCH key, GET key, MULTI, one of DEL, UNLINK, EXPIRE and PEXPIRE key, EXEC"
	// aloneInMulti explains in errors which transactions on quorum keys are supported without WATCH.
	aloneInMulti  = "a command on such keys must be the only one in its transaction, without WATCH. Many clients send each pipeline as a transaction: turn that off"
	errWatchMixed = "ERR WATCH is not supported on locks together with other keys: " + lockTransaction
)

// WatchedLock returns the lock that the client watches, or nil. tx may be nil.
func (tx *Transaction) WatchedLock() *quorumkeys.LockWatch {
	if tx == nil {
		return nil
	}
	return tx.LockWatch
}

// watchQuorumKeys executes a WATCH if it has quorum keys, or if the client watches a lock. It reports whether this is so.
func watchQuorumKeys(s Client, cmd *command.Command, args [][]byte) (handled bool) {
	switch quorumKeys, _, text := s.Quorum().PatternFor(cmd, args); {
	case quorumKeys == nil && s.Transaction().WatchedLock() == nil:
		return false
	case quorumKeys == nil: // a WATCH of ordinary keys, but the client already watches a lock
		s.Unsupported(errWatchMixed)
	case text != "":
		s.Unsupported(text)
	default:
		watchLock(s, quorumKeys, cmd, args)
	}
	return true
}

// watchLock executes a WATCH whose keys match quorumKeys. args is the whole request.
func watchLock(s Client, quorumKeys *session.QuorumKeys, cmd *command.Command, args [][]byte) {
	tx := s.Transaction()
	key := args[1]
	text := ""
	switch {
	case quorumKeys.Kind != session.KindLock:
		text = s.Quorum().Unsupported(quorumKeys, cmd, key, "", "such keys cannot be watched"+quorumKeys.AllowedCommands())
	case tx != nil && tx.LockWatch == nil:
		text = errWatchMixed
	case tx == nil:
	case !tx.LockWatch.Is(s.Client().Database, key):
		text = s.Quorum().Unsupported(quorumKeys, cmd, key, "", lockTransaction)
	}
	for _, other := range args[2:] {
		if text == "" && !bytes.Equal(other, key) {
			text = s.Quorum().Unsupported(quorumKeys, cmd, other, "", lockTransaction)
		}
	}
	switch {
	case text != "":
		s.Unsupported(text)
		return
	case tx == nil:
		s.SetTx(&Transaction{LockWatch: quorumkeys.NewLockWatch(quorumKeys, s.Client().Database, key)})
	}
	s.Answer(session.ReplyOK)
}

// queueQuorumCommand is called for each command in a transaction. It queues or refuses the command if this command or
// an earlier one has quorum keys, or if the transaction watches a lock. Otherwise, it does nothing and returns false.
func queueQuorumCommand(s Client, cmd *command.Command, r *resp.Request) bool {
	tx := s.Transaction()
	quorumKeys, _, text := s.Quorum().PatternFor(cmd, r.Args)
	if quorumKeys == nil && tx.LockWatch == nil && tx.QuorumKeys == nil {
		return false
	}
	if text == "" {
		text = quorumTransactionError(s, quorumKeys, cmd, r.Args)
	}
	if text != "" {
		tx.Abort()
		s.Unsupported(text)
		return true
	}
	if tx.LockWatch == nil {
		tx.QuorumKeys = quorumKeys
	}
	queueForServer(s, cmd, r)
	return true
}

// quorumTransactionError returns the error for a command that cannot be queued because of quorum keys, or "".
// quorumKeys is the pattern that the keys of this command match. If it is nil, the command has no quorum keys, but the
// transaction already has some or watches a lock.
func quorumTransactionError(s Client, quorumKeys *session.QuorumKeys, cmd *command.Command, args [][]byte) (text string) {
	tx := s.Transaction()
	watched := tx.LockWatch
	switch {
	case quorumKeys == nil && watched == nil:
		text = "ERR command '" + cmd.Name + "' is not supported in a transaction on " + tx.QuorumKeys.Name + ": " + aloneInMulti
	case quorumKeys == nil:
		text = "ERR command '" + cmd.Name + "' is not supported while a lock is watched: " + lockTransaction
	case watched == nil:
		text = singleCommandError(s, quorumKeys, cmd, args)
	case quorumKeys.Kind != session.KindLock || !watched.Allows(s.Client().Database, cmd, args) || len(tx.Queued) > 0:
		text = s.Quorum().Unsupported(quorumKeys, cmd, cmd.FirstKey(args), "", lockTransaction)
	case !watched.ValueKnown:
		text = s.Quorum().Unsupported(quorumKeys, cmd, watched.Key, "", "there was no GET of it since WATCH, and "+lockTransaction)
	case watched.IsExpire(cmd):
		_, text = quorumkeys.Milliseconds(cmd, args[2])
	}
	return text
}

// singleCommandError returns an error if a command on quorum keys is not the only one in its transaction, or if it can
// block. Otherwise, it returns "". If a transaction has a single command, Ringmain executes only this command, and puts
// its reply into an array.
func singleCommandError(s Client, quorumKeys *session.QuorumKeys, cmd *command.Command, args [][]byte) (text string) {
	tx := s.Transaction()
	switch key := cmd.FirstKey(args); {
	case len(tx.Queued) > 0 || tx.QuorumKeys != nil || tx.Dedicated != nil:
		return s.Quorum().Unsupported(quorumKeys, cmd, key, "", aloneInMulti)
	case cmd.Blocks(args):
		return s.Quorum().Unsupported(quorumKeys, cmd, key, "", "it cannot wait within MULTI")
	}
	return ""
}

// execLock executes EXEC for a transaction that watches a lock.
func execLock(s Client, size int) (done bool) {
	if !s.CaughtUp() {
		return false
	}
	tx := s.Transaction()
	call := session.QuorumCall{Keys: []int{1}, Protocol: s.Client().Protocol} // the lock is always Args[1]
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { call.Name, call.Args = tx.LockWatch.Call(cmd, args) })
	showQueued(s, tx)
	size += len(tx.Raw)
	End(s)
	protocol := s.Client().Protocol
	s.Quorum().Exec(tx.LockWatch.Pattern, call, size, func(reply []byte) []byte { return tx.LockWatch.ExecReply(reply, protocol) })
	return true
}

// execSingle executes EXEC for a transaction with a single command on quorum keys.
func execSingle(s Client, size int) (done bool) {
	tx := s.Transaction()
	if tx.QuorumKeys.Kind == session.KindLock && !s.CaughtUp() {
		return false
	}
	showQueued(s, tx)
	End(s)
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		_, keys, _ := s.Quorum().PatternFor(cmd, args)
		inArray := func(reply []byte) []byte { return append([]byte("*1\r\n"), reply...) }
		s.Quorum().Exec(tx.QuorumKeys, s.Quorum().Call(cmd, args, keys), size+len(tx.Raw), inArray)
	})
	return true
}

// Regroup is called when other keys belong to quorums than before. If commands are queued for a pool, and their keys now
// belong to a quorum, the transaction fails. So does any whose keys are now refused. tx may be nil.
func (tx *Transaction) Regroup(q quorumkeys.Client) {
	if !tx.Queueing() {
		return
	}
	isForPool := tx.QuorumKeys == nil && tx.LockWatch == nil
	tx.EachServerCommand(func(cmd *command.Command, args [][]byte) {
		if quorumKeys, _, _, _ := q.Match(cmd, args); quorumKeys != nil && (isForPool || quorumKeys.Refusal != "") {
			tx.Abort()
		}
	})
}
