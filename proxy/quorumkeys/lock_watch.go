package quorumkeys

import (
	"bytes"
	"math"
	"strconv"

	"ringmain/internal/command"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// LockWatch is the state of WATCH on a lock. Many clients release and extend locks with WATCH key, GET key, MULTI, DEL
// key (or PEXPIRE key time) and EXEC. With this transaction, a client deletes or extends the lock only if the key still
// has the value that GET returned. On EXEC, Ringmain executes the whole transaction as a single command, so no server
// has to watch the key.
type LockWatch struct {
	Pattern  *session.QuorumKeys
	Key      []byte
	database int
	// ValueKnown is set when a GET after the WATCH has returned the value of the key. value is this value, or nil if
	// the key did not exist.
	ValueKnown bool
	value      []byte
}

// NewLockWatch returns the state after a WATCH of key, which matches pattern. It copies key.
func NewLockWatch(pattern *session.QuorumKeys, database int, key []byte) *LockWatch {
	return &LockWatch{Pattern: pattern, Key: bytes.Clone(key), database: database}
}

// Is reports whether a key in a database is the watched lock.
func (w *LockWatch) Is(database int, key []byte) bool {
	return database == w.database && bytes.Equal(key, w.Key)
}

var (
	getID     = command.ByName([]byte("get")).ID()
	delID     = command.ByName([]byte("del")).ID()
	unlinkID  = command.ByName([]byte("unlink")).ID()
	expireID  = command.ByName([]byte("expire")).ID()
	pexpireID = command.ByName([]byte("pexpire")).ID()
)

// setValue stores the value of the lock. reply is the reply to GET.
func (w *LockWatch) setValue(reply []byte) {
	value, ok := resp.Bulk(reply)
	w.ValueKnown = ok || resp.IsNull(reply)
	w.value = nil
	if ok {
		w.value = append([]byte{}, value...)
	}
}

// Allows reports whether a transaction on the watched lock may contain a command in a database.
func (w *LockWatch) Allows(database int, cmd *command.Command, args [][]byte) bool {
	switch cmd.ID() {
	case delID, unlinkID:
		return len(args) == 2 && w.Is(database, args[1])
	}
	return w.IsExpire(cmd) && len(args) == 3 && w.Is(database, args[1])
}

// IsExpire reports whether cmd is EXPIRE or PEXPIRE.
func (*LockWatch) IsExpire(cmd *command.Command) bool {
	return cmd.ID() == expireID || cmd.ID() == pexpireID
}

// Milliseconds converts the time in an EXPIRE or PEXPIRE to milliseconds. If arg is invalid, text is the error.
// Otherwise, text is "".
func Milliseconds(cmd *command.Command, arg []byte) (n int64, text string) {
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

// Call returns the single command that Ringmain executes in place of the transaction. cmd is the queued command, and
// args are its arguments. If the key did not exist at the time of GET, the result is EXISTS, which checks that the key
// still does not exist.
func (w *LockWatch) Call(cmd *command.Command, args [][]byte) (name string, request [][]byte) {
	switch {
	case w.value == nil:
		return "exists", [][]byte{[]byte("EXISTS"), w.Key}
	case w.IsExpire(cmd):
		n, _ := Milliseconds(cmd, args[2])
		return "set", [][]byte{[]byte("SET"), w.Key, w.value, []byte("IFEQ"), bytes.Clone(w.value), []byte("PX"), strconv.AppendInt(nil, n, 10)}
	}
	return "delifeq", [][]byte{[]byte("DELIFEQ"), w.Key, w.value}
}

// ExecReply returns the reply to EXEC. reply is the reply to the command that replaces the transaction (see
// LockWatch.Call). If the key has changed since the GET, the
// result is a null array.
func (w *LockWatch) ExecReply(reply []byte, protocol int) []byte {
	absent := w.value == nil // the key did not exist at the time of GET
	n, isInteger := resp.Integer(reply)
	switch {
	case bytes.HasPrefix(reply, []byte("-")) || bytes.HasPrefix(reply, []byte("!")):
		return reply
	case absent && isInteger && n == 0:
		return []byte("*1\r\n:0\r\n")
	case !absent && (string(reply) == "+OK\r\n" || isInteger && n == 1):
		return []byte("*1\r\n:1\r\n")
	}
	return resp.AppendNullArray(nil, protocol)
}
