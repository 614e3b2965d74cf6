package proxy

import (
	"bytes"
	"math"
	"strconv"

	"ringmain/internal/command"
	"ringmain/resp"
)

// lockWatch is the state of WATCH on a lock. Many clients release and extend locks with WATCH key, GET key, MULTI, DEL
// key (or PEXPIRE key time) and EXEC. With this transaction, a client deletes or extends the lock only if the key still
// has the value that GET returned. On EXEC, Ringmain executes the whole transaction as a single command, so no server
// has to watch the key.
type lockWatch struct {
	quorumKeys *QuorumKeys
	key        []byte
	// valueKnown is set when a GET after the WATCH has returned the value of the key. value is this value, or nil if
	// the key did not exist.
	valueKnown bool
	value      []byte
}

var (
	getID     = command.ByName([]byte("get")).ID()
	delID     = command.ByName([]byte("del")).ID()
	unlinkID  = command.ByName([]byte("unlink")).ID()
	expireID  = command.ByName([]byte("expire")).ID()
	pexpireID = command.ByName([]byte("pexpire")).ID()
)

const (
	// lockTransaction explains in errors which transactions on locks are supported.
	lockTransaction = "a transaction on a lock must be WATCH key, GET key, MULTI, one of DEL, UNLINK, EXPIRE and PEXPIRE key, EXEC"
	// aloneInMulti explains in errors which transactions on quorum keys are supported without WATCH.
	aloneInMulti  = "a command on such keys must be the only one in its transaction, without WATCH. Many clients send each pipeline as a transaction: turn that off"
	errWatchMixed = "ERR WATCH is not supported on locks together with other keys: " + lockTransaction
)

// lockWatch returns the session's watched lock, or nil.
func (s *Session) lockWatch() *lockWatch {
	if s.tx == nil {
		return nil
	}
	return s.tx.lockWatch
}

// watchLock executes a WATCH whose keys match quorumKeys. args is the whole request.
func (s *Session) watchLock(quorumKeys *QuorumKeys, args [][]byte) {
	key := args[1]
	text := ""
	switch {
	case quorumKeys.Kind != KindLock:
		text = s.unsupportedError(quorumKeys, s.last, key, "", "such keys cannot be watched"+quorumKeys.allowedCommands())
	case s.tx != nil && s.tx.lockWatch == nil:
		text = errWatchMixed
	case s.tx == nil:
	case !bytes.Equal(s.tx.lockWatch.key, key):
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
		s.tx = &transaction{lockWatch: &lockWatch{quorumKeys: quorumKeys, key: bytes.Clone(key)}}
	}
	s.answer(replyOK)
}

// watchFor returns the session's lockWatch if the command is a GET of the watched lock. Otherwise, it returns nil.
func (s *Session) watchFor(cmd *command.Command, args [][]byte) *lockWatch {
	if w := s.lockWatch(); w != nil && cmd.ID() == getID && bytes.Equal(args[1], w.key) {
		return w
	}
	return nil
}

// setValue stores the value of the lock. reply is the reply to GET.
func (w *lockWatch) setValue(reply []byte) {
	value, ok := resp.Bulk(reply)
	w.valueKnown = ok || resp.IsNull(reply)
	w.value = nil
	if ok {
		w.value = append([]byte{}, value...)
	}
}

// queueQuorumCommand is called for each command in a transaction. It queues or refuses the command if this command or
// an earlier one has quorum keys, or if the transaction watches a lock. Otherwise, it does nothing and returns false.
func (s *Session) queueQuorumCommand(cmd *command.Command, r *resp.Request) bool {
	quorumKeys, _, text := s.quorumKeysFor(cmd, r.Args)
	if quorumKeys == nil && s.tx.lockWatch == nil && s.tx.quorumKeys == nil {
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
	if s.tx.lockWatch == nil {
		s.tx.quorumKeys = quorumKeys
	}
	s.queueForServer(cmd, r)
	return true
}

// quorumTransactionError returns the error for a command that cannot be queued because of quorum keys, or "".
// quorumKeys is the pattern that the keys of this command match. If it is nil, the command has no quorum keys, but the
// transaction already has some or watches a lock.
func (s *Session) quorumTransactionError(quorumKeys *QuorumKeys, cmd *command.Command, args [][]byte) (text string) {
	watched := s.tx.lockWatch
	switch {
	case quorumKeys == nil && watched == nil:
		text = "ERR command '" + cmd.Name + "' is not supported in a transaction on " + s.tx.quorumKeys.Name + ": " + aloneInMulti
	case quorumKeys == nil:
		text = "ERR command '" + cmd.Name + "' is not supported while a lock is watched: " + lockTransaction
	case watched == nil:
		text = s.singleCommandError(quorumKeys, cmd, args)
	case quorumKeys.Kind != KindLock || !watched.allows(cmd, args) || len(s.tx.queued) > 0:
		text = s.unsupportedError(quorumKeys, cmd, cmd.FirstKey(args), "", lockTransaction)
	case !watched.valueKnown:
		text = s.unsupportedError(quorumKeys, cmd, watched.key, "", "there was no GET of it since WATCH, and "+lockTransaction)
	case watched.isExpire(cmd):
		_, text = milliseconds(cmd, args[2])
	}
	return text
}

// singleCommandError returns an error if a command on quorum keys is not the only one in its transaction, or if it can
// block. Otherwise, it returns "". If a transaction has a single command, Ringmain executes only this command, and puts
// its reply into an array.
func (s *Session) singleCommandError(quorumKeys *QuorumKeys, cmd *command.Command, args [][]byte) (text string) {
	switch key := cmd.FirstKey(args); {
	case len(s.tx.queued) > 0 || s.tx.quorumKeys != nil || s.tx.dedicated != nil:
		return s.unsupportedError(quorumKeys, cmd, key, "", aloneInMulti)
	case cmd.Blocks(args):
		return s.unsupportedError(quorumKeys, cmd, key, "", "it cannot wait within MULTI")
	}
	return ""
}

// allows reports whether a transaction on the watched lock may contain a command.
func (w *lockWatch) allows(cmd *command.Command, args [][]byte) bool {
	switch cmd.ID() {
	case delID, unlinkID:
		return len(args) == 2 && bytes.Equal(args[1], w.key)
	}
	return w.isExpire(cmd) && len(args) == 3 && bytes.Equal(args[1], w.key)
}

func (*lockWatch) isExpire(cmd *command.Command) bool {
	return cmd.ID() == expireID || cmd.ID() == pexpireID
}

// milliseconds converts the time in an EXPIRE or PEXPIRE to milliseconds. If arg is invalid, text is the error.
// Otherwise, text is "".
func milliseconds(cmd *command.Command, arg []byte) (n int64, text string) {
	unit := int64(1)
	if cmd.ID() == expireID {
		unit = 1000
	}
	n, ok := resp.ParseInteger(arg)
	switch {
	case !ok:
		return 0, resp.TextNotInteger
	case n <= 0 || n > math.MaxInt64/unit:
		return 0, "ERR invalid expire time in '" + cmd.Name + "' command"
	}
	return n * unit, ""
}

// execLock executes EXEC for a transaction that watches a lock.
func (s *Session) execLock(size int) (done bool) {
	if !s.caughtUp() {
		return false
	}
	tx := s.tx
	call := QuorumCall{Keys: []int{1}, Protocol: s.client.Protocol} // the lock is always Args[1]
	tx.eachServerCommand(func(cmd *command.Command, args [][]byte) { call.Name, call.Args = tx.lockWatch.call(cmd, args) })
	s.showQueuedCommands(tx)
	size += len(tx.raw)
	s.endTransaction()
	protocol, absent := s.client.Protocol, tx.lockWatch.value == nil
	q := s.core.quorumRequests.get()
	q.s, q.edit = s, func(reply []byte) []byte { return execReply(reply, absent, protocol) }
	s.submitQuorum(q, tx.lockWatch.quorumKeys, call, size, false)
	return true
}

// execSingle executes EXEC for a transaction with a single command on quorum keys.
func (s *Session) execSingle(size int) (done bool) {
	tx := s.tx
	if tx.quorumKeys.Kind == KindLock && !s.caughtUp() {
		return false
	}
	s.showQueuedCommands(tx)
	s.endTransaction()
	tx.eachServerCommand(func(cmd *command.Command, args [][]byte) {
		_, keys, _ := s.quorumKeysFor(cmd, args)
		q := s.core.quorumRequests.get()
		q.s, q.edit = s, func(reply []byte) []byte { return append([]byte("*1\r\n"), reply...) }
		s.submitQuorum(q, tx.quorumKeys, s.quorumCall(cmd, args, keys), size+len(tx.raw), false)
	})
	return true
}

// call returns the single command that Ringmain executes in place of the transaction. cmd is the queued command, and
// args are its arguments. If the key did not exist at the time of GET, the result is EXISTS, which checks that the key
// still does not exist.
func (w *lockWatch) call(cmd *command.Command, args [][]byte) (name string, request [][]byte) {
	switch {
	case w.value == nil:
		return "exists", [][]byte{[]byte("EXISTS"), w.key}
	case w.isExpire(cmd):
		n, _ := milliseconds(cmd, args[2])
		return "set", [][]byte{[]byte("SET"), w.key, w.value, []byte("IFEQ"), bytes.Clone(w.value), []byte("PX"), strconv.AppendInt(nil, n, 10)}
	}
	return "delifeq", [][]byte{[]byte("DELIFEQ"), w.key, w.value}
}

// execReply returns the reply to EXEC. reply is the reply to the command that replaces the transaction (see
// lockWatch.call). absent is set if the key did not exist at the time of GET. If the key has changed since then, the
// result is a null array.
func execReply(reply []byte, absent bool, protocol int) []byte {
	n, isInteger := resp.Integer(reply)
	switch {
	case isFailure(reply):
		return reply
	case absent && isInteger && n == 0:
		return []byte("*1\r\n:0\r\n")
	case !absent && (bytes.Equal(reply, replyOK) || isInteger && n == 1):
		return []byte("*1\r\n:1\r\n")
	}
	return resp.AppendNullArray(nil, protocol)
}
