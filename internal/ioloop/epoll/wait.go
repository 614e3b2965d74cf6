//go:build linux

package epoll

import (
	"fmt"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A loop is busy after busyWaits waits in a row that were shorter than busyWait. A lone command causes one short wait, for
// its reply.
const (
	busyWait  = 10 * time.Millisecond
	busyWaits = 3
)

// longestSleep bounds the wait of an idle loop. When Go stops all goroutines, as for a garbage collection, it can miss one that is
// just entering a system call, and then the whole process stands still until that call returns.
const longestSleep = 250 * time.Millisecond

// wait waits for events for at most ms milliseconds. A busy loop keeps its processor, so that the Go scheduler has nothing to do.
// Any other loop gives it up, so that the whole runtime can sleep.
func (l *Loop) wait(ms int) (n int, err error) {
	const most = int(busyWait / time.Millisecond)
	switch {
	case ms == 0:
	case l.shortWaits < busyWaits:
		n, err = l.sleep(ms)
	default:
		n, err = l.poll(min(ms, most))
	}
	if n == 0 && err == nil { // the process may have been suspended, and timers must not run before the input that has arrived by now
		return l.poll(0)
	}
	return n, err
}

// countWait is called after each iteration, with the number of events that ended its wait.
func (l *Loop) countWait(events int) {
	now := l.iter.Elapsed()
	switch {
	case now-l.lastEvent >= busyWait:
		l.shortWaits = 0
	case events > 0:
		l.shortWaits = min(l.shortWaits+1, busyWaits)
	}
	if events > 0 {
		l.lastEvent = now
	}
}

// sleep is wait for a loop that is not busy.
func (l *Loop) sleep(ms int) (int, error) {
	n, err := unix.EpollWait(l.epfd, l.events[:], ms)
	switch err {
	case nil:
		return n, nil
	case unix.EINTR:
		return 0, nil
	}
	return 0, fmt.Errorf("epoll_wait: %w", err)
}

// reserved counts the loops of the process that have been created, and have not stopped.
var reserved struct {
	sync.Mutex
	loops int
}

// reserveProcessor makes sure that Go has more processors than loops, because busy loops keep theirs while they wait. Adding one
// stops all goroutines: see longestSleep. The caller calls done when its loop has stopped.
func reserveProcessor() (done func()) {
	reserved.Lock()
	defer reserved.Unlock()
	reserved.loops++
	// This also keeps Go from lowering the number when the CPU quota falls.
	runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), reserved.loops+1))
	return func() {
		reserved.Lock()
		defer reserved.Unlock()
		reserved.loops--
	}
}
