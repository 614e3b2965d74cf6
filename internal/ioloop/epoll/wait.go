//go:build linux

package epoll

import (
	"runtime"
	"sync"
	"time"
)

// A loop is busy once its events have been less than busyWait apart for busyAfter, or busyWaits times in a row. A lone command, or a round
// of Ringmain's own, is over sooner.
const (
	busyWait  = 10 * time.Millisecond
	busyAfter = 25 * time.Millisecond
	busyWaits = 40
)

// longestSleep bounds the wait of an idle loop, as a precaution. When Go stops all goroutines, as for a garbage collection, it can miss
// one that is just entering an ordinary system call, and then the whole process stands still until that call returns.
const longestSleep = 2 * time.Second

// wait waits for events for at most ms milliseconds. A busy loop keeps its processor, so that the Go scheduler has nothing to do.
// Any other loop gives it up, so that the whole runtime can sleep.
func (l *Loop) wait(ms int) (n int, err error) {
	const most = int(busyWait / time.Millisecond)
	switch {
	case ms == 0:
	case !l.streak.isBusy():
		n, err = l.sleep(ms)
	default:
		n, err = l.poll(min(ms, most))
	}
	if n == 0 && err == nil { // the process may have been suspended, and timers must not run before the input that has arrived by now
		return l.poll(0)
	}
	return n, err
}

// streak is a series of events that were less than busyWait apart. Times are from Loop.Elapsed.
type streak struct {
	first, last time.Duration
	waits       int // those that have ended with events, up to busyWaits
}

// note is called after each iteration, with the number of events that ended its wait.
func (s *streak) note(now time.Duration, events int) {
	if now-s.last >= busyWait {
		s.first, s.waits = now, 0
	}
	if events > 0 {
		s.last, s.waits = now, min(s.waits+1, busyWaits)
	}
}

func (s *streak) isBusy() bool { return s.waits == busyWaits || s.last-s.first >= busyAfter }

// reserved counts the loops of the process that have been created, and have not stopped.
var reserved struct {
	sync.Mutex
	loops int
}

// reserveProcessor makes sure that Go has more processors than loops, because busy loops keep theirs while they wait. Adding one
// stops all goroutines. The caller calls done when its loop has stopped.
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
