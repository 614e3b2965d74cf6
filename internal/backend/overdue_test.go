package backend

import (
	"strings"
	"testing"
	"time"
)

// A write in the pool main is late, but its connection stays open. Then the pool other connects to the same Redis server.
func TestPoolCannotUseAServerWithOverdueWritesOfAnotherPool(t *testing.T) {
	l := newTestLoop(t)
	opt := *l.server.opt
	opt.Pool, opt.Facts, opt.Fence = "other", &Facts{}, &Fence{}
	other := NewServer(l, &opt)
	all := []*Server{l.server, other}
	l.server.ShareKills(&all)
	other.ShareKills(&all)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	c.Send(l, 1, []byte(get), false, true) // a slow command keeps the connection open when the write is late
	l.write(c, 2)
	l.advance(1250 * time.Millisecond)
	if got := l.outcome(2); !strings.HasPrefix(got, "!UNCERTAIN ") || peer.aborted {
		t.Fatalf("the late write returns %q; the connection is closed: %v", got, peer.aborted)
	}
	l.write(other.Conn(2, 0), 3)
	l.ready(8, "r1").deliverAbort()
	l.expect(3, `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "other" does not answer`)
	peer.send("$-1\r\n:1\r\n") // ends with the late reply
	next := l.ready(9, "r1")
	l.write(other.Conn(2, 0), 4)
	next.send(":2\r\n")
	l.expect(4, ":2\r\n.")
}

// A server keeps its facts when it has left the list of its pool, but no longer has any connections.
func TestLateWriteKeepsItsConnectionIfNoOtherPoolIsConnected(t *testing.T) {
	for _, connected := range []bool{true, false} {
		l := newTestLoop(t)
		opt := *l.server.opt
		opt.Pool, opt.Facts, opt.Fence = "other", &Facts{}, &Fence{}
		other := NewServer(l, &opt)
		all := []*Server{l.server, other}
		l.server.ShareKills(&all)
		other.Conn(2, 0)
		otherPeer := l.ready(6, "r1")
		if !connected {
			other.Disconnect("has left")
			otherPeer.deliverAbort()
		}
		c := l.server.Conn(2, 0)
		peer := l.ready(7, "r1")
		l.read(c, 1)
		l.advance(500 * time.Millisecond)
		l.write(c, 2)
		l.advance(100 * time.Millisecond)
		peer.send("$1\r\nv\r\n")
		l.read(c, 3) // still in time when the write is late
		l.advance(950 * time.Millisecond)
		if peer.aborted != connected {
			t.Errorf("another pool is connected: %v; the connection is closed: %v", connected, peer.aborted)
		}
	}
}
