// Package monitor passes on the lines of MONITOR.
//
// A client that has sent MONITOR is a monitor: it gets a line about each command of all clients, on every event loop.
// Each loop sends the lines about its clients' commands to its own monitors at once. For the monitors of other loops,
// it collects the lines of an iteration, and sends them together.
package monitor

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
)

// Session is what MONITOR needs from the session of a monitor.
type Session interface {
	Client() *local.Client
	// Push sends bytes to the client between two replies. It copies b, and can disconnect the client.
	Push(b []byte)
	// Cut disconnects the client at once.
	Cut(kind metric.Cut, reason string)
}

// Shared is the state that all loops share. Any goroutine may use it. The zero value has no monitors.
type Shared struct {
	mu sync.Mutex
	// monitored has the loops with clients that have sent MONITOR. It is changed with mu held.
	monitored atomic.Pointer[[]*Loop]
}

// Any reports whether any loop has a monitor.
func (sh *Shared) Any() bool {
	loops := sh.monitored.Load()
	return loops != nil && len(*loops) > 0
}

// Loop has the monitors of a loop, and the lines for the monitors of other loops. Only that loop may use it.
type Loop struct {
	shared *Shared
	loop   ioloop.Loop
	post   func(to ioloop.Loop, f func())
	count  *atomic.Int32

	monitors []Session
	queues   map[*Loop]*queue // for the monitors of other loops
	line     []byte           // a buffer for the line about the current command
}

// maxLine is the capacity of the largest Loop.line that is kept for reuse, in bytes.
const maxLine = 256 << 10

// NewLoop returns the state of a loop without monitors. post must call f on another loop, however busy that is. Each
// monitor adds one to count.
func NewLoop(shared *Shared, loop ioloop.Loop, post func(to ioloop.Loop, f func()), count *atomic.Int32) *Loop {
	return &Loop{shared: shared, loop: loop, post: post, count: count}
}

// Add adds a client that is no monitor yet.
func (l *Loop) Add(s Session) {
	l.monitors = append(l.monitors, s)
	l.changed(1)
}

// Remove removes a client that is a monitor.
func (l *Loop) Remove(s Session) {
	l.monitors = slices.DeleteFunc(l.monitors, func(other Session) bool { return other == s })
	l.changed(-1)
}

// changed updates the list of loops that have monitors. change is 1 if the loop has a new monitor, and -1
// if it has lost a monitor.
func (l *Loop) changed(change int) {
	sh := l.shared
	sh.mu.Lock()
	defer sh.mu.Unlock()
	var next []*Loop
	if old := sh.monitored.Load(); old != nil {
		next = slices.Clone(*old)
	}
	switch {
	case change < 0 && len(l.monitors) == 0:
		next = slices.DeleteFunc(next, func(other *Loop) bool { return other == l })
	case !slices.Contains(next, l):
		next = append(next, l)
	}
	sh.monitored.Store(&next)
	l.count.Add(int32(change))
}

// Show sends a line about a command to all monitors. address and database are those of the client that has sent it.
// Shared.Any must have been true before.
func (l *Loop) Show(now time.Time, database int, address string, args [][]byte) {
	l.line = local.AppendMonitorLine(l.line[:0], now, database, address, args)
	for _, peer := range *l.shared.monitored.Load() {
		if peer == l {
			l.write(l.line)
		} else {
			l.queueFor(peer).add(l.line)
		}
	}
	if cap(l.line) > maxLine {
		l.line = nil
	}
}

// write sends lines to the loop's monitors.
func (l *Loop) write(lines []byte) {
	for _, m := range slices.Clone(l.monitors) { // use a copy, because Push can disconnect a monitor and so remove it from l.monitors
		if !m.Client().ReplyOff {
			m.Push(lines)
		}
	}
}

// cutAll disconnects all monitors of the loop, because they have missed lines.
func (l *Loop) cutAll() {
	for _, m := range slices.Clone(l.monitors) {
		m.Cut(metric.CutOutput, "its event loop is too busy to show it all commands (MONITOR)")
	}
}
