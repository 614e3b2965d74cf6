package backend

import (
	"strings"
	"testing"
	"time"
)

func TestIdleConnectionWithDatabaseSendsPing(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(3, 5)
	peer := l.acceptDial()
	peer.replyHandshakeInDB(7, "r1")
	peer.received = ""
	for range 3 {
		l.advance(idlePing - time.Millisecond)
		if peer.received != "" {
			t.Fatalf("sent %q too early", peer.received)
		}
		l.advance(time.Millisecond)
		if peer.received != string(ping) {
			t.Fatalf("sent %q", peer.received)
		}
		peer.received = ""
		peer.send("-NOPERM no\r\n") // an error also shows that the server answers
	}
	if peer.aborted {
		t.Error("the connection is closed")
	}
}

func TestBusyConnectionSendsNoPing(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	for seq := range uint64(10) {
		l.advance(idlePing - time.Second)
		l.read(c, seq)
		peer.send("$-1\r\n")
	}
	c.Send(l, 10, []byte(get), false, true) // slow, and pending for almost as long as idlePing
	l.advance(idlePing - time.Second)
	peer.send("$-1\r\n")
	if strings.Contains(peer.received, string(ping)) {
		t.Errorf("sent %q", peer.received)
	}
}

func TestUnansweredPingClosesConnection(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.advance(idlePing + l.server.opt.Request - time.Millisecond)
	l.read(c, 1)
	l.write(c, 2)
	if peer.aborted {
		t.Fatal("the connection is closed too early")
	}
	l.advance(time.Millisecond)
	peer.deliverAbort()
	if !peer.aborted {
		t.Error("the connection is still open")
	}
	l.expect(1, silent)
	l.confirmKill(7, "r1")
	l.expect(2, strings.Replace(silent, "CLUSTERDOWN", "UNCERTAIN", 1)+": the command may have been executed")
	l.read(c, 3)
	l.expect(3, silent)
	l.ready(8, "r2")
}

func TestSlowReplyToPingKeepsConnection(t *testing.T) {
	l := newTestLoop(t)
	l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	l.advance(idlePing + 900*time.Millisecond)
	peer.send("+PO")
	l.advance(900 * time.Millisecond)
	peer.send("NG\r\n")
	l.advance(idlePing - time.Second)
	if peer.aborted {
		t.Error("the connection is closed")
	}
}

func TestPingIsSentBeforeServerTimeout(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.Facts.SetIdleTimeout(6 * time.Second)
	l.server.Conn(2, 0)
	peer := l.ready(7, "r1")
	peer.received = ""
	l.advance(2 * time.Second)
	if peer.received != string(ping) {
		t.Errorf("sent %q after a third of the server's timeout", peer.received)
	}
}
