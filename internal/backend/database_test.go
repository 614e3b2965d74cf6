package backend

import (
	"strings"
	"testing"
)

const (
	hello3  = "*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n"
	select5 = "*2\r\n$6\r\nSELECT\r\n$1\r\n5\r\n"
)

// replyHandshakeInDB answers the handshake of a RESP3 connection with a database.
func (p *testPeer) replyHandshakeInDB(id int, runID string) {
	p.loop.t.Helper()
	p.send("%0\r\n")
	p.replyHandshake(id, runID)
	p.send("+OK\r\n")
}

func TestEveryHandshakeSelectsDatabaseInRESP3(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(3, 5)
	l.read(c, 1)
	for id := 7; id < 10; id++ {
		peer := l.acceptDial()
		if !strings.HasPrefix(peer.received, hello3) || !strings.HasSuffix(peer.received, select5) {
			t.Fatalf("the handshake is %q", peer.received)
		}
		peer.received = ""
		peer.send("%0\r\n")
		peer.replyHandshake(id, "r1")
		if peer.received != "" {
			t.Fatalf("sent %q before SELECT was answered", peer.received)
		}
		peer.send("+OK\r\n")
		if id == 7 {
			peer.send("$-1\r\n")
			l.expect(1, "$-1\r\n.")
		}
		peer.close()
	}
}

func TestFenceCoversConnectionsWithDatabase(t *testing.T) {
	l := newTestLoop(t)
	c0, c5 := l.server.Conn(2, 0), l.server.Conn(3, 5)
	peer0 := l.ready(7, "r1")
	peer5 := l.acceptDial()
	peer5.replyHandshakeInDB(8, "r1")
	l.advance(maxBackoff) // long enough for the next connection to be dialled at once
	l.write(c5, 1)
	peer5.close()
	l.write(c0, 2)
	if want := string(killRequest(pendingKill{id: 8})) + incr; peer0.received != want {
		t.Fatalf("the other connection sent %q, want %q", peer0.received, want)
	}
	successor := l.acceptDial()
	successor.received = ""
	successor.replyHandshakeInDB(9, "r1")
	l.write(c5, 3)
	if want := string(killRequest(pendingKill{id: 8})); successor.received != want {
		t.Fatalf("the next connection sent %q, want %q", successor.received, want)
	}
	successor.send(":0\r\n:1\r\n")
	peer0.send(":1\r\n:2\r\n")
	l.expect(3, ":1\r\n.")
	l.expect(2, ":2\r\n.")
	if len(l.server.pendingKills) != 0 {
		t.Errorf("pending kills left: %v", l.server.pendingKills)
	}
	peer0.send(":1\r\n")
	l.expect(1, lostWrite)
}

func TestErrorNamesRefusedDatabase(t *testing.T) {
	for _, protocol := range []int{2, 3} {
		l := newTestLoop(t)
		c := l.server.Conn(protocol, 5)
		const want = `!CLUSTERDOWN node "b" (127.0.0.1:7002) of pool "main" refused the handshake ` +
			`(SELECT 5: ERR DB index is out of range)`
		l.write(c, 0) // waits for the first handshake; later requests fail at once
		for attempt := range uint64(3) {
			peer := l.acceptDial()
			if protocol == 3 {
				peer.send("%0\r\n")
			}
			peer.replyHandshake(7, "r1")
			peer.send("-ERR DB index is out of range\r\n")
			if !peer.aborted || strings.Contains(peer.received, "INCR") {
				t.Errorf("aborted %v, sent %q", peer.aborted, peer.received)
			}
			l.expect(attempt, want)
			l.write(c, attempt+1)
		}
		l.expect(3, want)
		if len(l.server.pendingKills) != 0 {
			t.Errorf("pending kills: %v", l.server.pendingKills)
		}
	}
}

func TestRefusedDatabaseDoesNotAffectOthers(t *testing.T) {
	l := newTestLoop(t)
	c0 := l.server.Conn(2, 0)
	peer0 := l.ready(7, "r1")
	l.server.Conn(2, 5)
	peer5 := l.acceptDial()
	peer5.replyHandshake(8, "r1")
	peer5.send("-ERR DB index is out of range\r\n")
	l.write(c0, 1)
	peer0.send(":1\r\n")
	l.expect(1, ":1\r\n.")
}
