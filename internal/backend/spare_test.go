package backend

import (
	"strings"
	"testing"
	"time"
)

// largeString is the beginning of a reply that is so large that others should not wait for it.
var largeString = "$2000\r\n" + strings.Repeat("x", 100)

const restOfLargeString = 1900

// newSpareLoop returns a loop whose server has up to two spare connections, and the number of switches.
func newSpareLoop(t *testing.T) (l *testLoop, switches *uint32) {
	l = newTestLoop(t)
	l.server.opt.Spares, l.server.opt.LargeReply = 2, 1000
	switches = new(uint32)
	l.server.CountSwitches(switches)
	return l, switches
}

// shared returns the shared connection of clients.
func (l *testLoop) shared() *Conn { return l.server.Conn(2, 0) }

func TestNewRequestsDoNotWaitForLargeReply(t *testing.T) {
	l, switches := newSpareLoop(t)
	first := l.shared()
	peer := l.ready(7, "r1")
	l.read(first, 1)
	l.read(first, 2)
	peer.send(largeString)
	if l.shared() != first {
		t.Fatal("the new connection is used before it is ready")
	}
	spare := l.ready(8, "r1")
	if l.shared() == first || *switches != 1 || !l.server.Switching() {
		t.Fatalf("the former connection is still used after %d switches", *switches)
	}
	l.read(l.shared(), 3)
	spare.send("$1\r\n3\r\n")
	l.expect(3, "$1\r\n3\r\n.")
	peer.send(strings.Repeat("x", restOfLargeString) + "\r\n$1\r\n2\r\n")
	l.expect(2, "$1\r\n2\r\n.")
	if l.server.Switching() {
		t.Error("requests seem to be pending on the former connection")
	}

	// The former connection takes over again at the next large reply.
	l.read(l.shared(), 4)
	spare.send(largeString)
	if l.shared() != first || *switches != 2 || len(l.dialled) != 2 {
		t.Errorf("%d switches and %d connections", *switches, len(l.dialled))
	}
}

func TestSmallRepliesNeedNoSpareConnection(t *testing.T) {
	l, _ := newSpareLoop(t)
	c := l.shared()
	peer := l.ready(7, "r1")
	for seq := range uint64(20) {
		l.read(c, seq)
		peer.send("$600\r\n" + strings.Repeat("x", 300))
		peer.send(strings.Repeat("x", 300) + "\r\n")
	}
	if len(l.dialled) != 1 {
		t.Errorf("%d connections were opened", len(l.dialled))
	}
}

func TestSpareConnectionsAreLimited(t *testing.T) {
	l, switches := newSpareLoop(t)
	var peers []*testPeer
	l.shared()
	peers = append(peers, l.ready(7, "r1"))
	for seq := range uint64(3) {
		l.read(l.shared(), seq)
		peers[seq].send(largeString)
		if len(l.dials) > 0 {
			peers = append(peers, l.ready(8+int(seq), "r1"))
		}
	}
	if *switches != 2 || len(l.dialled) != 3 {
		t.Errorf("%d switches and %d connections, want 2 and 3", *switches, len(l.dialled))
	}
}

func TestUnusedSpareConnectionIsClosed(t *testing.T) {
	l, _ := newSpareLoop(t)
	first := l.shared()
	peer := l.ready(7, "r1")
	l.read(first, 1)
	peer.send(largeString)
	spare := l.ready(8, "r1")
	peer.send(strings.Repeat("x", restOfLargeString) + "\r\n")
	for range 40 {
		l.advance(time.Second)
		if strings.HasSuffix(spare.received, string(ping)) {
			spare.received = ""
			spare.send("+PONG\r\n")
		}
	}
	if !peer.aborted || spare.aborted || len(l.server.conns) != 1 || first.state != stopped {
		t.Errorf("closed: the unused connection %v, the shared one %v", peer.aborted, spare.aborted)
	}
}

func TestFailedSpareConnectionDisturbsNobody(t *testing.T) {
	l, switches := newSpareLoop(t)
	c := l.shared()
	peer := l.ready(7, "r1")
	l.read(c, 1)
	peer.send(largeString)
	l.refuseDial()
	peer.send(strings.Repeat("x", 10)) // not yet time for another attempt
	if len(l.dials) > 0 || l.shared() != c || c.Refusal() != nil || *switches != 0 || len(l.server.conns) != 1 {
		t.Fatal("the shared connection is not used as before")
	}
	for range 2 {
		l.advance(spareRetry / 2)
		peer.send(strings.Repeat("x", 10))
	}
	if l.ready(8, "r1"); l.shared() == c {
		t.Error("there was no second attempt")
	}
}

// The network loses all packets of one connection. The server replies on others.
func TestSilentConnectionIsReplaced(t *testing.T) {
	l, _ := newSpareLoop(t)
	stuck := l.shared()
	peer := l.ready(7, "r1")
	l.advance(time.Second)
	l.write(stuck, 1)
	l.read(stuck, 2)
	l.advance(250 * time.Millisecond)
	spare := l.ready(8, "r1")
	if l.shared() == stuck {
		t.Fatal("the silent connection is still used")
	}
	l.read(l.shared(), 3)
	spare.send("$-1\r\n")
	l.expect(3, "$-1\r\n.")

	// The late write ends only the connection that it was sent on. From then on, it cannot be executed after newer writes.
	l.advance(749 * time.Millisecond)
	if l.shared().Refusal() != nil || peer.aborted {
		t.Fatal("the write counts as late too early")
	}
	l.advance(time.Millisecond)
	if !peer.aborted {
		t.Fatal("the connection with the late write is open")
	}
	spare.received = ""
	peer.deliverAbort()
	if l.shared().Refusal() != nil {
		t.Error("the server is not used after the late write")
	}
	l.write(l.shared(), 4)
	if want := string(killRequest(pendingKill{id: 7})) + incr; spare.received != want {
		t.Errorf("sent %q, want %q", spare.received, want)
	}
	spare.send(":1\r\n")
	if got := l.outcome(1); !strings.HasPrefix(got, "!UNCERTAIN ") {
		t.Errorf("the write got %q", got)
	}
	if len(l.server.conns) != 1 {
		t.Errorf("%d shared connections are left", len(l.server.conns))
	}
}

// A server that hangs answers on no connection, so a new one would not help.
func TestServerThatHangsKeepsItsConnection(t *testing.T) {
	l, switches := newSpareLoop(t)
	c := l.shared()
	peer := l.ready(7, "r1")
	l.write(c, 1)
	l.advance(900 * time.Millisecond)
	l.write(c, 2)
	peer.send(":1\r\n:2\r\n")
	l.expect(1, ":1\r\n.")
	l.expect(2, ":2\r\n.")
	if l.shared() != c || *switches != 0 {
		t.Error("the connection was replaced")
	}
}

// The address leads to another server, as after a failover. Requests on the two connections must not be mixed.
func TestSpareConnectionMustReachTheSameServer(t *testing.T) {
	l, switches := newSpareLoop(t)
	c := l.shared()
	peer := l.ready(7, "r1")
	l.read(c, 1)
	peer.send(largeString)
	l.ready(3, "r2")
	peer.send(strings.Repeat("x", 10))
	if l.shared() != c || *switches != 0 || len(l.server.conns) != 1 || len(l.dials) != 0 {
		t.Error("the other server is used")
	}
}
