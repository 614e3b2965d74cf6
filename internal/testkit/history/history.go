// Package history checks the replies to clients of a cache. A read must return the last acknowledged write of its key, a
// write that is still in progress, or nothing if the key may have been forgotten. It must never return an older value.
//
// A test records each command before it is sent, and then its outcome. History ignores commands that are not in commands.go.
// For example:
//
//	h := history.New()
//	call := h.Send(now(), session, "SET", "k", "v17")
//	call.Reply(now(), reply)    // nil, int64, string, []any or error; or Lost
//	...
//	if err := h.Check(); err != nil { ... }
//
// Times may be simulated or real. They are durations since any fixed moment. Take the time of a command before you send
// the command, and the time of a reply after it has arrived. A session is one connection. Its commands are executed in
// order. SendAll records a transaction as one call.
//
// After the error UNCERTAIN or a lost connection, a write may still be executed at any later time. So the checker would
// accept the value of this write forever. To prevent this, the test must call Call.NotAfter as soon as the write can no
// longer be executed: when its connection to the server was closed and fenced, or when its late reply has arrived. When
// all servers have answered on new connections, all older connections are fenced. The test can then call
// History.NotAfter instead, which applies to all commands at once. If the client gets any other error, the write was
// not executed, so a read that returns its value is a fault.
//
// A missing key is a fault, unless the test has called Forget for this key. Tests must call Forget if a key may have moved
// to another place, or may have been evicted. Tests should check with Stats that enough reads found a value.
//
// Tests should write each value only once. If they write a value again, or if an INCR gets no reply, the checker finds
// fewer faults.
package history

import (
	"errors"
	"math"
	"sync"
	"time"
)

const (
	minTime = time.Duration(math.MinInt64)
	maxTime = time.Duration(math.MaxInt64)
)

// History records the commands of all clients. It may be used concurrently.
type History struct {
	mu            sync.Mutex
	calls         []*Call // in the order in which they were sent
	gaps          []gap
	looseClocks   bool
	forgetsFailed bool          // see ForgetsFailedWrites
	lossLag       time.Duration // see LateLosses
}

// New returns an empty history.
func New() *History { return &History{} }

// LooseClocks makes the checker accept that keys with a TTL disappear at any time. Call it if the test changes the clocks of
// servers.
func (h *History) LooseClocks() { h.looseClocks = true }

// ForgetsFailedWrites makes the checker accept that a write without a server's reply loses its keys, as it does in a cache,
// unless it has NX. A write that is sent after the error of a plain one must stay.
func (h *History) ForgetsFailedWrites() { h.forgetsFailed = true }

// LateLosses makes the checker accept that clients notice a loss up to d after the times that are passed to Forget from now on.
func (h *History) LateLosses(d time.Duration) { h.lossLag = d }

// Forget records that the given keys may have been lost. from and to are the beginning and the end of the time in which this
// may have happened. If no keys are given, all keys may have been lost.
func (h *History) Forget(from, to time.Duration, keys ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(keys) == 0 {
		keys = []string{everyKey}
	}
	for _, k := range keys {
		h.gaps = append(h.gaps, gap{start: from, notAfter: to + h.lossLag, key: k})
	}
}

// NotAfter records that commands cannot be executed after the given time. It applies to all commands whose outcome has
// already been recorded.
func (h *History) NotAfter(at time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.calls {
		if c.end != maxTime {
			c.notAfter = min(c.notAfter, at)
		}
	}
}

// Call is a command of a client, or a transaction.
type Call struct {
	h          *History
	commands   [][]string
	exec       bool // a transaction
	watched    []seen
	session    int
	number     int // position in History.calls
	start, end time.Duration
	reply      any
	// notAfter is the latest time at which the command can be executed.
	notAfter time.Duration
}

// seen is a read between WATCH and MULTI.
type seen struct {
	key   string
	reply any
}

// Send records a command. Call Send before you send the command.
func (h *History) Send(start time.Duration, session int, args ...string) *Call {
	return h.send(&Call{start: start, session: session, commands: [][]string{args}})
}

// SendAll records a transaction. commands are its commands without MULTI and EXEC. start is a time just before the client
// sends EXEC. When the reply to EXEC arrives, pass it to Call.Reply.
func (h *History) SendAll(start time.Duration, session int, commands [][]string) *Call {
	return h.send(&Call{start: start, session: session, commands: commands, exec: true})
}

// send adds a call to the history. Until the test records a reply, the call counts as lost.
func (h *History) send(c *Call) *Call {
	h.mu.Lock()
	defer h.mu.Unlock()
	c.h, c.number = h, len(h.calls)
	c.reply, c.end, c.notAfter = errLost, maxTime, maxTime
	h.calls = append(h.calls, c)
	return c
}

// Watched records a read between WATCH and MULTI. If the transaction is executed, the key must still have this value.
func (c *Call) Watched(key string, reply any) {
	c.h.mu.Lock()
	defer c.h.mu.Unlock()
	c.watched = append(c.watched, seen{key, reply})
}

// Reply records the reply to the command. The reply may be an error.
func (c *Call) Reply(at time.Duration, reply any) {
	c.h.mu.Lock()
	defer c.h.mu.Unlock()
	c.end, c.reply = at, reply
}

// Lost records that the connection was closed without a reply.
func (c *Call) Lost(at time.Duration) { c.Reply(at, errLost) }

var errLost = errors.New("UNCERTAIN the connection broke")

// NotAfter records the latest time at which the command can be executed. It can be called before or after Reply or Lost.
func (c *Call) NotAfter(at time.Duration) {
	c.h.mu.Lock()
	defer c.h.mu.Unlock()
	c.notAfter = min(c.notAfter, at)
}
