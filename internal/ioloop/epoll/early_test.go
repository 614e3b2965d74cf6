//go:build linux

package epoll

import (
	"io"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// scripted is a handler whose functions are optional.
type scripted struct {
	inputCounter
	conn   *conn
	data   func(b []byte)
	closed func()
}

func (s *scripted) Opened(c ioloop.Conn, _ error) { s.conn, _ = c.(*conn) }

func (s *scripted) Data(b []byte) int {
	if s.data != nil {
		s.data(b)
	}
	return len(b)
}

func (s *scripted) Closed(error) {
	if s.closed != nil {
		s.closed()
	}
}

// The loop sends large values before it has handled all events. If it closes a connection then, and a new one gets its number, the
// event of the old one must not count for the new one: it would be taken for the end of the dial.
func TestEventOfAClosedConnectionDoesNotReachItsSuccessor(t *testing.T) {
	h := newHarness()
	l := h.newLoop(t)
	sender, victim, successor := &scripted{}, &scripted{}, &scripted{}
	silent := h.Silent(t)
	var peers []io.Writer
	for _, s := range []*scripted{sender, victim} {
		peers = append(peers, h.DialPeer(t, h.Listen(t, l, func() ioloop.Handler { return s })))
		if !h.Wait(l, func() bool { return s.conn != nil }) {
			t.Fatal("a client is not accepted")
		}
	}
	var dialling *conn
	sender.data = func([]byte) {
		for l.buffers.Borrowed() < maxBorrowed {
			sender.conn.Write(l.buffers.Input(driver.MinInput))
		}
		victim.conn.Abort()
	}
	victim.closed = func() {
		for tries := 0; dialling == nil && tries < 100; tries++ { // lower numbers may be free, too
			l.Dial(silent, time.Minute, successor)
			dialling = l.conns[victim.conn.fd]
		}
	}
	h.Do(l, func() {
		for range 5 { // so that there is enough to borrow
			l.buffers.Filled(len(l.buffers.Input(bulkRead)))
			l.buffers.Settle()
		}
		for _, p := range peers {
			if _, err := p.Write([]byte{1}); err != nil {
				t.Error(err)
			}
		}
		for _, s := range []*scripted{sender, victim} {
			for ready := 0; ready <= 0; {
				ready, _ = unix.Poll([]unix.PollFd{{Fd: int32(s.conn.fd), Events: unix.POLLIN}}, -1)
			}
		}
	})
	if !h.Wait(l, func() bool { return victim.conn.state == closed }) {
		t.Fatal("the connection is not closed")
	}
	h.Do(l, func() {
		if dialling == nil {
			t.Error("the new connection has another number")
		} else if successor.conn != nil {
			t.Error("a connection counts as open, although its server has not answered")
		}
	})
}

// In an upgrade, the child has a copy of each descriptor until it executes its program. epoll would go on reporting a closed one for so
// long, under a number that the next connection gets.
func TestClosedConnectionHasNoEventsWhileItsSocketHasACopy(t *testing.T) {
	h, s := newHarness(), &scripted{}
	l := h.newLoop(t)
	peer := h.DialPeer(t, h.Listen(t, l, func() ioloop.Handler { return s }))
	if !h.Wait(l, func() bool { return s.conn != nil }) {
		t.Fatal("the client is not accepted")
	}
	h.Do(l, func() {
		copied, err := unix.Dup(s.conn.fd)
		if err == nil {
			t.Cleanup(func() { _ = unix.Close(copied) })
			_, err = peer.Write([]byte{1})
		}
		for ready := 0; ready <= 0 && err == nil; {
			ready, _ = unix.Poll([]unix.PollFd{{Fd: int32(copied), Events: unix.POLLIN}}, -1)
		}
		if err != nil {
			t.Error(err)
		}
		s.conn.Abort()
	})
	if !h.Wait(l, func() bool { return s.conn.state == closed }) {
		t.Fatal("the connection is not closed")
	}
	h.Do(l, func() {
		events := make([]unix.EpollEvent, 2)
		n, _ := unix.EpollWait(l.epfd, events, 0)
		for _, e := range events[:max(n, 0)] {
			if int(e.Fd) == s.conn.fd {
				t.Error("epoll still reports the connection")
			}
		}
	})
}
