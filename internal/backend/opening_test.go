package backend

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// anyHolder is a Holder that ignores everything.
type anyHolder struct{}

func (anyHolder) Pushed(*Dedicated, []byte) {}
func (anyHolder) Lost(*Dedicated)           {}

const pop = "*3\r\n$5\r\nBLPOP\r\n$1\r\nk\r\n$1\r\n1\r\n"

// newOpeningLoop returns a loop that opens 2 to 8 dedicated connections at once.
func newOpeningLoop(t *testing.T) *testLoop {
	l := newTestLoop(t)
	l.server.opt.Dedicated, l.server.opt.Openings = 1000, 8
	return l
}

// block sends a pop with a timeout of 1 s on each of n new connections. The requests have the numbers from 1 on.
func (l *testLoop) block(n int) {
	for i := range n {
		l.server.Dedicated(2, 0, anyHolder{}).SendBlocking(l, uint64(1+i), []byte(pop), true, time.Second)
	}
	l.advance(0)
}

// serveHandshakes completes n handshakes, one after the other, of which each takes the time cost. It returns the largest number of
// dials that were waiting.
func (l *testLoop) serveHandshakes(n int, cost time.Duration) (most int) {
	for i := range n {
		most = max(most, len(l.dials))
		peer := l.acceptDial()
		l.advance(cost)
		peer.replyHandshake(i+1, "r1")
		if l.advance(0); peer.aborted || !strings.Contains(peer.received, "BLPOP") {
			l.t.Fatalf("connection %d is closed: %v; it has sent %q", i, peer.aborted, peer.received)
		}
		l.After(time.Second, func() { peer.send("*-1\r\n") })
	}
	return most
}

func TestConnectionsAreOpenedAsFastAsTheServerTakesThem(t *testing.T) {
	for cost, limits := range map[time.Duration][2]int{0: {8, 8}, 60 * time.Millisecond: {2, 7}} {
		l := newOpeningLoop(t)
		l.server.opt.Suspect = func(bool) { t.Error("the server is blamed") }
		l.block(100)
		if most := l.serveHandshakes(100, cost); most < limits[0] || most > limits[1] || len(l.dialled) != 100 {
			t.Errorf("handshakes of %v: %d dials, %d of them at once", cost, len(l.dialled), most)
		}
		l.advance(time.Second)
		for i := range uint64(100) {
			l.expect(1+i, "*-1\r\n.")
		}
	}
}

func TestOtherConnectionsAreOpenedBeforeThoseOfBlockedClients(t *testing.T) {
	l := newOpeningLoop(t)
	l.block(10)
	l.read(l.server.Dedicated(2, 0, anyHolder{}).Conn(), 11)
	if l.server.Conn(2, 0); len(l.dials) != 3 {
		t.Fatalf("%d dials for two blocked clients and the shared connection", len(l.dials))
	}
	l.ready(1, "r1")
	l.advance(0)
	l.dials = l.dials[2:]
	l.ready(2, "r1").send("$-1\r\n")
	l.expect(11, "$-1\r\n.")
}

func TestTurnIsNotAwaitedForEver(t *testing.T) {
	l := newOpeningLoop(t)
	l.block(3)
	l.advance(l.server.opt.Slow)
	l.expect(3, `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" accepts no new connections`)
}

func TestClosedConnectionsGiveBackTheirTurnsAndFiles(t *testing.T) {
	l := newOpeningLoop(t)
	s, clients := l.server, 100+ownFiles-3
	s.opt.Files = &Files{Clients: func() int { return clients }}
	s.opt.Files.SetLimit(100)
	first := s.Dedicated(2, 0, anyHolder{})
	l.block(2)
	if s.Dedicated(2, 0, anyHolder{}) != nil || s.NoneFree() != textNoFiles || s.opt.Files.AllowsClient(clients) {
		t.Errorf("without a free descriptor, the error is %q, and a client is allowed: %v", s.NoneFree(), s.opt.Files.AllowsClient(clients))
	}
	first.Close()
	if l.advance(0); len(l.dials) != 3 {
		t.Errorf("%d dials", len(l.dials))
	}
	if s.Close(); s.opt.Files.open.Load() != 0 {
		t.Errorf("%d descriptors are still counted", s.opt.Files.open.Load())
	}
}

func TestBlockedClientsLeaveRoomBelowMaxclients(t *testing.T) {
	l := newOpeningLoop(t)
	s := l.server
	s.opt.LeavesRoom = true
	shake := func(connected int) *testPeer {
		peer, info := l.ready(connected, "r1"), fmt.Sprintf("connected_clients:%d\r\nmaxclients:1000\r\n", connected)
		peer.send(fmt.Sprintf("$%d\r\n%s\r\n", len(info), info))
		l.advance(0)
		return peer
	}
	l.block(3)
	if last, beyond := shake(950), shake(951); last.received != pop || !beyond.aborted || len(l.dials) > 0 {
		t.Fatalf("the last connection sends %q; the next is closed: %v; %d more dials", last.received, beyond.aborted, len(l.dials))
	}
	const refusal = `ERR max number of clients reached: node "b" (127.0.0.1:7002) of pool "main" has no room for more clients that wait, ` +
		"watch keys or track them, because the last 50 of its 1000 connections are reserved for Ringmain and replicas: raise its maxclients"
	l.expect(2, "!"+refusal)
	l.expect(3, "!"+refusal)
	if s.Dedicated(2, 0, anyHolder{}) != nil || s.NoneFree() != refusal {
		t.Errorf("the next client gets a connection, or %q", s.NoneFree())
	}
	l.advance(roomPause)
	l.read(s.Dedicated(2, 0, anyHolder{}).Conn(), 4)
	if shake(951).received != get {
		t.Error("a single heavy command may not use the reserve")
	}
}
