package move

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
)

// bubble is a World on the clock of synctest.
type bubble struct {
	pace.Real
	began time.Time
}

func (b bubble) Clock() time.Duration { return time.Since(b.began) + 1 }

func (b bubble) Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	case <-time.After(until - b.Clock()):
	case <-ctx.Done():
	}
	return false
}

// directLoop runs what is posted at once.
type directLoop struct{ ioloop.Loop }

func (directLoop) Post(f func()) bool {
	f()
	return true
}

// slowConn keeps its output until the test takes it.
type slowConn struct {
	ioloop.Conn
	buffered atomic.Int64
}

func (c *slowConn) WritePieces(pieces [][]byte) { c.buffered.Add(int64(len(pieces[0]))) }
func (c *slowConn) Buffered() int               { return int(c.buffered.Load()) }

func TestOnlyAServerThatMakesNoProgressTimesOut(t *testing.T) {
	const limit, steps = time.Second, 10
	for name, c := range map[string]struct {
		value       string
		first       string                 // what arrives at once
		step        func(*link, *slowConn) // happens twice within each limit
		last        string
		isWaitedFor bool
	}{
		"a reply arrives slowly": {"v", "$10\r\n", func(l *link, _ *slowConn) { l.socket.Data([]byte("x")) }, "\r\n", true},
		"a batch leaves slowly": {
			strings.Repeat("v", longBatch), "", func(_ *link, c *slowConn) { c.buffered.Add(-longBatch / steps) }, "+OK\r\n", true,
		},
		"a batch is stuck":    {strings.Repeat("v", longBatch), "", func(*link, *slowConn) {}, "+OK\r\n", false},
		"only reports arrive": {"v", ">1\r\n$10\r\n", func(l *link, _ *slowConn) { l.socket.Data([]byte("x")) }, "\r\n+OK\r\n", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			conn := &slowConn{}
			l := &link{host: Host{World: bubble{began: time.Now()}, Loop: directLoop{}}, ctx: t.Context()}
			l.Way.Reply, l.socket.conn, l.socket.arrived = limit, conn, make(chan struct{}, 1)
			l.send("SET", "k", c.value)
			l.flush()
			var server sync.WaitGroup
			defer server.Wait()
			server.Go(func() {
				l.socket.Data([]byte(c.first))
				for range steps {
					time.Sleep(limit/2 - time.Millisecond)
					c.step(l, conn)
				}
				l.socket.Data([]byte(c.last))
			})
			if l.receive(); (l.err == nil) != c.isWaitedFor {
				t.Errorf("%s: the error is %v", name, l.err)
			}
		})
	}
}

// scriptedConn answers each write with the next of its texts.
type scriptedConn struct {
	ioloop.Conn
	to      *socket
	answers []string
}

func (c *scriptedConn) WritePieces([][]byte) {
	c.to.Data([]byte(c.answers[0]))
	c.answers = c.answers[1:]
}

func TestServerThatStallsAfterWaitIsWoken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const echo = "+" + endOfBatch + "\r\n"
		l := &link{host: Host{World: bubble{began: time.Now()}, Loop: directLoop{}}, ctx: t.Context()}
		l.Way.Reply, l.socket.arrived = time.Second, make(chan struct{}, 1)
		l.socket.conn = &scriptedConn{to: &l.socket, answers: []string{":1\r\n", echo + "+PONG\r\n" + echo, ":7\r\n" + echo}}
		l.send("WAIT", "1", "100")
		if got := string(l.nextOfWait()) + string(l.do("DBSIZE")); got != ":1\r\n:7\r\n" || l.err != nil {
			t.Errorf("the replies are %q, and the error is %v", got, l.err)
		}
	})
}
