package proxy

import (
	"bytes"
	"math"
	"slices"
	"strconv"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/resp"
)

// QuorumKeys is a pattern of keys that are locks or counters. These keys are stored by a quorum, not by a pool.
type QuorumKeys struct {
	// Name describes the pattern in errors, such as `locks[0] "lock:*"`.
	Name string
	// Kind is KindLock or KindCounter.
	Kind string
	// Allows lists the supported commands, such as "GET, SET … NX PX". Clients see this list in errors. It may be
	// empty.
	Allows string
	// Matches reports whether a key matches the pattern. The key includes the account's key_prefix. Any
	// goroutine may call it.
	Matches func(key []byte) bool
	// Executor executes the commands on these keys. It is nil if the configuration has `mode: owner` for this pattern.
	// The keys are then ordinary keys, and a pool stores them.
	Executor Executor
}

// The kinds of quorum keys.
const (
	// KindLock is the kind of locks. A lock protects other keys. So a command on a lock is only executed after all
	// earlier commands of the client, and before all later ones, even in a pipeline.
	KindLock = "lock"
	// KindCounter is the kind of counters. As with ordinary keys, only commands on the same key are executed in order.
	KindCounter = "counter"
)

// QuorumCall is a command for an Executor.
type QuorumCall struct {
	Name string // in lower case, such as "config|get"
	// Args has all arguments of the request, beginning with the name. Keys has the positions of the keys in Args. Both
	// are only valid until Execute returns. An Executor that needs them for longer must use Copy.
	Args [][]byte
	Keys []int
	// If the command is EVALSHA, Text is the script. It is nil if Ringmain does not have the script, or if the account
	// has a key_prefix.
	Text []byte
	// Protocol is the protocol version of the reply: 2 or 3.
	Protocol int
}

// CallBuffer is reusable memory for copies of QuorumCalls.
type CallBuffer struct {
	args  [][]byte
	keys  []int
	bytes []byte
}

// Size returns roughly how large the buffer is. It is used to find buffers that are too large to keep, so it simply
// adds up the bytes, arguments and keys for which there is room.
func (m *CallBuffer) Size() int { return cap(m.bytes) + cap(m.args) + cap(m.keys) }

// Copy returns a copy of the call. The copy uses the memory of m, and is valid until m is used again. If m is nil, Copy
// allocates memory, and the copy stays valid.
func (c QuorumCall) Copy(m *CallBuffer) QuorumCall {
	if m == nil {
		m = &CallBuffer{}
	}
	size := 0
	for _, arg := range c.Args {
		size += len(arg)
	}
	m.args, m.bytes = slices.Grow(m.args[:0], len(c.Args)), slices.Grow(m.bytes[:0], size)
	for _, arg := range c.Args {
		start := len(m.bytes)
		m.bytes = append(m.bytes, arg...)
		m.args = append(m.args, m.bytes[start:len(m.bytes):len(m.bytes)])
	}
	m.keys = append(m.keys[:0], c.Keys...)
	c.Args, c.Keys = m.args, m.keys
	return c
}

// Executor executes commands on quorum keys. Any event loop may call it.
type Executor interface {
	// Execute executes a command. It calls done exactly once on the given event loop, perhaps before it returns. reply
	// is the complete reply, and belongs to done. Commands from the same loop on the same key are executed in order.
	//
	// If cancel is not nil, the caller can call it when the client no longer waits for the reply. This is the case when
	// the client has disconnected, or was unblocked with CLIENT UNBLOCK. If a lock is granted after that, the Executor
	// releases it again, because the client will not learn that it holds the lock. cancel must be called on the same
	// event loop as done, at most once, and only as long as done has not been called.
	Execute(loop ioloop.Loop, call QuorumCall, done func(reply []byte)) (cancel func())
}

// LockLister lists locks for operators. Any event loop may call it.
type LockLister interface {
	// Locks calls done exactly once on the given event loop, perhaps before it returns. reply is the complete reply to
	// RINGMAIN LOCKS, an array or an error, and belongs to done. pattern is a glob for the names of the keys, or nil
	// for all locks. The bytes of pattern belong to the LockLister.
	Locks(loop ioloop.Loop, pattern []byte, protocol int, done func(reply []byte))
}

// quorumKeysOf returns the pattern of quorum keys that a key matches, or nil for an ordinary key.
func (c *Core) quorumKeysOf(key []byte) *QuorumKeys {
	for i := range c.QuorumKeys {
		if quorumKeys := &c.QuorumKeys[i]; quorumKeys.Matches(key) {
			if quorumKeys.Executor == nil || isReserved(key) {
				return nil
			}
			return quorumKeys
		}
	}
	return nil
}

// regroupKeys is called when a new configuration has changed which keys belong to quorums. If the client's transaction
// has queued commands for a pool, and their keys now belong to a quorum, the transaction fails. If the client caches
// values, Ringmain tells it to drop all of them, because Ringmain cannot tell clients when quorum keys change. If a long
// request is still arriving, all of its keys are compared with the new patterns once it is complete.
func (s *Session) regroupKeys() {
	if s.manyKeys != nil {
		s.manyKeys.needsWhole = true // nothing has been sent yet
	}
	if s.tracking != nil && s.client.Protocol == 3 {
		s.push(invalidateAll)
	}
	if !s.inMulti() || s.tx.quorumKeys != nil || s.tx.lockWatch != nil {
		return
	}
	s.tx.eachServerCommand(func(cmd *command.Command, args [][]byte) {
		if quorumKeys, _, _, _ := s.core.matchKeys(cmd, args); quorumKeys != nil {
			s.abortTransaction()
		}
	})
}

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
