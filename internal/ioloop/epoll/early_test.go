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
