package multi

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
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

// refuseBeside refuses a command because its transaction mixes ordinary keys with those of a pattern. key may be nil.
func refuseBeside(quorumKeys *session.QuorumKeys, key []byte, text string) quorumkeys.Refusal {
	return quorumkeys.Refusal{Text: text, Cause: misfit.Transaction, Pattern: quorumKeys, Key: key}
}

// watchQuorumKeys executes a WATCH if it has quorum keys, or if the client watches a lock. It reports whether this is so.
func watchQuorumKeys(s Client, cmd *command.Command, args [][]byte) (handled bool) {
	switch quorumKeys, _, refusal := s.Quorum().PatternFor(cmd, args); {
	case quorumKeys == nil && s.Transaction().WatchedLock() == nil:
		return false
	case quorumKeys == nil: // a WATCH of ordinary keys, but the client already watches a lock
		s.Quorum().Refuse(cmd, refuseBeside(s.Transaction().LockWatch.Pattern, args[1], errWatchMixed))
	case refusal.Text != "":
		s.Quorum().Refuse(cmd, refusal)
	default:
		watchLock(s, quorumKeys, cmd, args)
	}
	return true
}

// watchLock executes a WATCH whose keys match quorumKeys. args is the whole request.
func watchLock(s Client, quorumKeys *session.QuorumKeys, cmd *command.Command, args [][]byte) {
	tx := s.Transaction()
	key := args[1]
	var refusal quorumkeys.Refusal
	switch {
	case quorumKeys.Kind != session.KindLock:
		refusal = s.Quorum().Unsupported(misfit.Transaction, quorumKeys, cmd, key, "", "such keys cannot be watched"+quorumKeys.AllowedCommands())
	case tx != nil && tx.LockWatch == nil:
		refusal = refuseBeside(quorumKeys, key, errWatchMixed)
	case tx == nil:
	case !tx.LockWatch.Is(s.Client().Database, key):
		refusal = s.Quorum().Unsupported(misfit.Transaction, quorumKeys, cmd, key, "", lockTransaction)
	}
	for _, other := range args[2:] {
		if refusal.Text == "" && !bytes.Equal(other, key) {
			refusal = s.Quorum().Unsupported(misfit.Transaction, quorumKeys, cmd, other, "", lockTransaction)
		}
	}
	switch {
	case refusal.Text != "":
		s.Quorum().Refuse(cmd, refusal)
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
	quorumKeys, _, refusal := s.Quorum().PatternFor(cmd, r.Args)
	if quorumKeys == nil && tx.LockWatch == nil && tx.QuorumKeys == nil {
		return false
	}
	if refusal.Text == "" {
		refusal = quorumTransactionError(s, quorumKeys, cmd, r.Args)
	}
	if refusal.Text != "" {
		tx.Abort()
		s.Quorum().Refuse(cmd, refusal)
		return true
	}
	if tx.LockWatch == nil {
		tx.QuorumKeys = quorumKeys
	}
	queueForServer(s, cmd, r)
	return true
}

// quorumTransactionError returns the error for a command that cannot be queued because of quorum keys, or none.
// quorumKeys is the pattern that the keys of this command match. If it is nil, the command has no quorum keys, but the
// transaction already has some or watches a lock.
func quorumTransactionError(s Client, quorumKeys *session.QuorumKeys, cmd *command.Command, args [][]byte) (refusal quorumkeys.Refusal) {
	tx := s.Transaction()
	watched := tx.LockWatch
	switch {
	case quorumKeys == nil && watched == nil:
		refusal = refuseBeside(tx.QuorumKeys, nil, "ERR command '"+cmd.Name+"' is not supported in a transaction on "+tx.QuorumKeys.Name+": "+aloneInMulti+
			quorumkeys.OrInPool(tx.QuorumKeys))
	case quorumKeys == nil:
		refusal = refuseBeside(watched.Pattern, watched.Key, "ERR command '"+cmd.Name+"' is not supported while a lock is watched: "+lockTransaction)
	case watched == nil:
		refusal = singleCommandError(s, quorumKeys, cmd, args)
	case quorumKeys.Kind != session.KindLock || !watched.Allows(s.Client().Database, cmd, args) || len(tx.Queued) > 0:
		refusal = s.Quorum().Unsupported(misfit.Transaction, quorumKeys, cmd, cmd.FirstKey(args), "", lockTransaction)
	case !watched.ValueKnown:
		refusal = s.Quorum().Unsupported(misfit.Transaction, quorumKeys, cmd, watched.Key, "", "there was no GET of it since WATCH, and "+lockTransaction)
	case watched.IsExpire(cmd):
		_, refusal.Text = quorumkeys.Milliseconds(cmd, args[2])
	}
	return refusal
}

// singleCommandError returns an error if a command on quorum keys is not the only one in its transaction, or if it can
// block. If a transaction has a single command, Ringmain executes only this command, and puts
// its reply into an array.
func singleCommandError(s Client, quorumKeys *session.QuorumKeys, cmd *command.Command, args [][]byte) (refusal quorumkeys.Refusal) {
	tx := s.Transaction()
	switch key := cmd.FirstKey(args); {
	case len(tx.Queued) > 0 || tx.QuorumKeys != nil || tx.Dedicated != nil:
		return s.Quorum().Unsupported(misfit.Transaction, quorumKeys, cmd, key, "", aloneInMulti)
	case cmd.Blocks(args):
		return s.Quorum().Unsupported(misfit.Transaction, quorumKeys, cmd, key, "", "it cannot wait within MULTI")
	}
	return refusal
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
