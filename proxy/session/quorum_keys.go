package session

import (
	"slices"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/ioloop"
	"ringmain/proxy/locate"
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
	// Refusal is "", or the error for all commands on these keys, which then need no Executor.
	Refusal string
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
	// are only valid until Execute returns. An Executor that needs them for longer must use Copy. An Executor gets each key as
	// its dbkey.Name.
	Args [][]byte
	Keys []int
	// If the command is EVALSHA, Text is the script. It is nil if Ringmain does not have the script, or if the account
	// has a key_prefix.
	Text []byte
	// Protocol is the protocol version of the reply: 2 or 3.
	Protocol int
}

// CallBuffer is reusable memory for copies of Calls.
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
	// Execute executes a command. It calls done exactly once on the given event loop, perhaps before it returns.
	// Commands from the same loop on the same key are executed in order.
	//
	// If cancel is not nil, the caller can call it when the client no longer waits for the reply. This is the case when
	// the client has disconnected, or was unblocked with CLIENT UNBLOCK. If a lock is granted after that, the Executor
	// releases it again, because the client will not learn that it holds the lock. cancel must be called on the same
	// event loop as done, at most once, and only as long as done has not been called.
	Execute(loop ioloop.Loop, call QuorumCall, done misfit.ReplyFunc) (cancel func())
}

// LockLister lists locks for operators. Any event loop may call it.
type LockLister interface {
	// Locks calls done exactly once on the given event loop, perhaps before it returns. reply is the complete reply to
	// RINGMAIN LOCKS, an array or an error, and belongs to done. pattern is a glob for the names of the keys, or nil
	// for all locks. The bytes of pattern belong to the LockLister.
	Locks(loop ioloop.Loop, pattern []byte, protocol int, done func(reply []byte))
}

// CounterLister lists counters for operators. Any event loop may call it.
type CounterLister interface {
	// Counters is like LockLister.Locks, for RINGMAIN COUNTERS.
	Counters(loop ioloop.Loop, pattern []byte, protocol int, done func(reply []byte))
}

// AllowedCommands returns text for the end of an error. It lists the commands that the keys support, or is "" if there
// is no such list.
func (c *QuorumKeys) AllowedCommands() string {
	if c.Allows == "" {
		return ""
	}
	return "; they allow " + c.Allows
}

// QuorumKeysOf returns the pattern of quorum keys that a key matches, or nil for an ordinary key.
func (c *Config) QuorumKeysOf(key []byte) *QuorumKeys {
	for i := range c.QuorumKeys {
		if quorumKeys := &c.QuorumKeys[i]; quorumKeys.Matches(key) {
			if quorumKeys.Executor == nil && quorumKeys.Refusal == "" || locate.IsReserved(key) {
				return nil
			}
			return quorumKeys
		}
	}
	return nil
}

// IsQuorumKey reports whether a key is a lock or a counter.
func (s *Session) IsQuorumKey(key []byte) bool {
	return s.Loop.QuorumKeys != nil && s.Loop.QuorumKeysOf(key) != nil
}

// OpenQuorumSlot is OpenSlot for a reply whose errors are never those of a script.
func (s *Session) OpenQuorumSlot(size int) uint64 {
	seq := s.OpenSlot(size)
	s.replies.at(seq).ownError = true
	return seq
}
