//go:build linux

package epoll

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A loop is busy after busyWaits waits in a row that were shorter than busyWait. A lone command causes one short wait, for
// its reply.
const (
	busyWait  = 10 * time.Millisecond
	busyWaits = 3
)

// wait waits for events for at most ms milliseconds, or without limit if ms is -1. A busy loop waits in the kernel and keeps
// its processor, so that the Go scheduler has nothing to do. Any other loop parks, so that the whole runtime can sleep.
func (l *Loop) wait(ms int) (n int, err error) {
	const most = int(busyWait / time.Millisecond)
	switch {
	case ms == 0:
	case l.shortWaits < busyWaits:
		n, err = l.park(ms)
	case ms < 0:
		n, err = l.poll(most)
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
	case events > 0 && l.shortWaits < busyWaits:
		if l.shortWaits++; l.shortWaits == busyWaits {
			runtime.Gosched() // this thread may be the one that ran the network poller, so wake another one
		}
	}
	if events > 0 {
		l.lastEvent = now
	}
}

// bell lets Go's network poller watch a loop. It is an epoll instance that contains only the loop's instance, and reports it only
// while the loop is parked. If the poller watched the loop's instance itself, each event of a busy loop would wake another thread.
type bell struct {
	fd   int
	file *os.File // owns fd
	raw  syscall.RawConn
}

// open creates the bell for the epoll instance epfd. The caller must close b.file, even after an error.
func (b *bell) open(epfd int) (err error) {
	if b.fd, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return fmt.Errorf("epoll_create: %w", err)
	}
	err = unix.SetNonblock(b.fd, true) // otherwise, the poller does not take the file
	b.file = os.NewFile(uintptr(b.fd), "epoll")
	if err == nil {
		b.raw, err = b.file.SyscallConn()
	}
	return errors.Join(err, control(b.fd, unix.EPOLL_CTL_ADD, epfd, 0))
}

// park is wait for a loop that is not busy.
func (l *Loop) park(ms int) (n int, err error) {
	var deadline time.Time
	if ms > 0 {
		deadline = time.Now().Add(time.Duration(ms) * time.Millisecond)
	}
	if err := errors.Join(l.bell.file.SetReadDeadline(deadline), control(l.bell.fd, unix.EPOLL_CTL_MOD, l.epfd, unix.EPOLLIN)); err != nil {
		return 0, err
	}
	waitErr := l.bell.raw.Read(func(uintptr) bool {
		n, err = l.poll(0)
		return n > 0 || err != nil
	})
	if errors.Is(waitErr, os.ErrDeadlineExceeded) {
		waitErr = nil
	}
	return n, errors.Join(err, waitErr, control(l.bell.fd, unix.EPOLL_CTL_MOD, l.epfd, 0))
}

// running counts the loops of the process that are running.
var running struct {
	sync.Mutex
	loops int
}

// reserveProcessor makes sure that Go has more processors than loops, because busy loops keep theirs while they wait. The caller
// calls done when its loop has stopped.
func reserveProcessor() (done func()) {
	running.Lock()
	defer running.Unlock()
	running.loops++
	// This also keeps Go from lowering the number when the CPU quota falls.
	runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), running.loops+1))
	return func() {
		running.Lock()
		defer running.Unlock()
		running.loops--
	}
}
