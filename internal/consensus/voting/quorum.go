// Package voting runs scripts on the servers of a quorum: a fixed set of Redis servers that store locks and counters.
// It also decides which of these servers may vote.
//
// A majority is more than half of the configured servers, whether they are up or not. The package opens no sockets,
// starts no goroutines and takes no mutex. All its functions are called on one event loop. DESIGN.md explains the
// rules.
package voting

import (
	"crypto/sha1"
	"encoding/hex"
	"time"
)

// Kind is the kind of a script. It selects the script's guard. The guard checks whether the server may run the body of
// the script. The server executes the guard and the body in one step, so nothing can change in between.
type Kind uint8

const (
	// Register scripts read and write counters. The guard checks that the server has the identity and the settings
	// that this proxy expects.
	Register Kind = iota
	// Vote scripts vote on locks. The guard also checks that the server stores no quarantine. It returns the server's
	// time, so that this proxy can ignore the vote if the server's clock has jumped.
	Vote
	// Release scripts release locks. They have the same guard as Register, so servers in quarantine execute them, too.
	Release
	// Refill scripts copy data to a server that this proxy repairs. The guard checks that the server still has the
	// mark of this repair. The caller passes the expected mark as the last argument. After each Refill script, the
	// server keeps the mark for the time RepairHold.
	Refill
)

// If the mark of the repair is gone, the server does not execute a Refill script, and the Reason of the answer is
// RepairLost. Somebody has emptied the server again, or another proxy has repaired it.
const RepairLost = "is no longer being repaired by this proxy"

// RepairHold is how long the server keeps the mark of a repair after each Refill script.
const RepairHold = 10 * time.Second

// Script is a Lua script for the servers. In its body, KEYS and ARGV are the Keys and Args of the Call. The body
// returns a flat array. Each element is an integer, a string or false. Scripts are immutable.
type Script struct {
	Name string // for messages
	Kind Kind
	// Text is the complete script with its guard. SHA is the hexadecimal digest of Text.
	Text, SHA string
	// Batch runs the body for several calls, behind one guard. It may be nil.
	Batch *Script
}

// NewScript adds the guard to the body of a script. Calls of the kinds Vote and Release form batches.
func NewScript(name string, kind Kind, body string) *Script {
	if kind == Vote || kind == Release {
		return NewBatchedScript(name, kind, body)
	}
	return newScript(name, kind, body)
}

// NewBatchedScript is NewScript for a script whose calls form batches. The kind must not be Refill.
func NewBatchedScript(name string, kind Kind, body string) *Script {
	return newScript(name, kind, body).WithBatch(batched(body))
}

// WithBatch gives a new script a Batch with this body, and returns the script. The body must do what that of the function batched does.
func (s *Script) WithBatch(body string) *Script {
	s.Batch = newScript(s.Name, s.Kind, body)
	return s
}

func newScript(name string, kind Kind, body string) *Script {
	text := guarded(kind, body)
	sum := sha1.Sum([]byte(text))
	return &Script{Name: name, Kind: kind, Text: text, SHA: hex.EncodeToString(sum[:])}
}

// Call is one execution of a script on one server.
type Call struct {
	// Server is the index of the server in the set's configuration.
	Server int
	Script *Script
	// Keys and Args must not change before done is called.
	Keys, Args []string
	// Within is the maximum time to wait for the answer. If it is zero or longer than node_timeout, node_timeout
	// applies.
	Within time.Duration
	// IsLarge keeps the call out of batches, because its arguments or its reply can have a megabyte. It can overtake calls that are not large.
	IsLarge bool
	// Era is the result of Servers.Era when the operation sent its first call. It may be 0 for calls that are all sent at once.
	Era uint64
}

// Outcome is what is known about the execution of a script.
type Outcome uint8

const (
	// Done means that the script was executed, and Values are its results.
	Done Outcome = iota
	// NotDone means that the script was not executed, and never will be.
	NotDone
	// Unknown means that the script may have been executed, or may still be executed later.
	Unknown
)

// Answer is the result of a call.
type Answer struct {
	Outcome Outcome
	// Reason is why there are no Values, as a clause without the name of the server: "did not answer within 50ms".
	Reason string
	Values []Value
}

// Value is an element of a script's result.
type Value struct {
	Int  int64
	Text string
	Null bool
}

// Instant is a point in time, with the readings of both clocks of this machine: the monotonic clock and the wall
// clock.
type Instant struct {
	// Monotonic never goes back, but can stand still while the machine is suspended.
	Monotonic time.Duration
	// Wall is the time since 1970. It jumps if somebody sets the machine's clock.
	Wall time.Duration
}

// Since returns the time from earlier to i. It uses the clock on which more time has passed. So the result is not too
// short if the machine was suspended, or if somebody has set the wall clock back.
func (i Instant) Since(earlier Instant) time.Duration {
	return max(i.Monotonic-earlier.Monotonic, i.Wall-earlier.Wall)
}

// Plus returns the instant that is d later than i.
func (i Instant) Plus(d time.Duration) Instant {
	return Instant{Monotonic: i.Monotonic + d, Wall: i.Wall + d}
}

// Timer is a call that Clock.After has scheduled.
type Timer interface {
	// Stop cancels the call. It reports whether the call was still pending.
	Stop() bool
}

// Clock is the clock of an event loop.
type Clock interface {
	// Now returns the current time, and not the time when the event loop's current iteration began.
	Now() Instant
	// After calls f on the event loop when the time d has passed.
	After(d time.Duration, f func()) Timer
}

// Servers are the servers of a quorum, as locks and counters use them. *Set implements this interface. All methods are
// called on the event loop.
type Servers interface {
	// Len is the number of configured servers. A majority is Len()/2+1.
	Len() int
	// Call runs a script on one server. done is called exactly once, on the event loop, perhaps before Call returns.
	Call(c Call, done func(Answer))
	// Barred returns why a server must not execute scripts of the given kind at the moment, or "" if it may. If the
	// result is not "", each Call of such a script has the Outcome NotDone.
	Barred(server int, kind Kind) string
	// Missing describes why there is no majority: `1/3 servers of quorum "safe" can vote: 127.0.0.1:7202 is down; …`.
	Missing(kind Kind) string
	// Supersede makes sure that no proxy counts the earlier servers of a seat again. A repair calls it with its number, at most MaxEpochs,
	// after it has written FloorKey and before it copies. done is called as by Call. told is a majority, without the server itself.
	// err is ErrLaterRepair, or may pass.
	Supersede(server, number int, done func(told []int, err error))
	// Era changes when this proxy learns that a server has been replaced or repaired. Answers from two eras must not be counted together, so
	// calls with an earlier Call.Era are refused. An operation that has failed while the era changed may succeed at once.
	Era() uint64
	// StragglerWait returns how much longer to wait for the other servers if a majority has answered after the time took, without
	// deciding anything. A new attempt is then faster than waiting for a server that may hang.
	StragglerWait(took time.Duration) time.Duration
	// Persistent reports whether acknowledged writes survive a restart of all servers. If they do not, the quorum
	// cannot store counters and fencing numbers.
	Persistent() bool
}
