package backend

import "testing"

const scriptKill = "*2\r\n$6\r\nSCRIPT\r\n$4\r\nKILL\r\n"

// sendScriptKill sends SCRIPT KILL on the control connection.
func (l *testLoop) sendScriptKill(seq uint64) {
	l.t.Helper()
	l.server.Control().Send(l, seq, []byte(scriptKill), true, true)
}

func TestControlConnectionOnlyLogsIn(t *testing.T) {
	for password, greeting := range map[string]string{"": "", "secret": "*2\r\n$4\r\nAUTH\r\n$6\r\nsecret\r\n"} {
		l := newTestLoop(t)
		l.server.opt.Password = func() string { return password }
		l.sendScriptKill(1)
		peer := l.acceptDial()
		if greeting != "" {
			if peer.received != greeting {
				t.Errorf("sent %q before the login is accepted", peer.received)
			}
			peer.send("+OK\r\n")
		}
		if peer.received != greeting+scriptKill {
			t.Errorf("sent %q", peer.received)
		}
		peer.send("+OK\r\n")
		l.expect(1, "+OK\r\n.")
	}
}

func TestControlConnectionReconnectsWithoutPendingKill(t *testing.T) {
	l := newTestLoop(t)
	l.sendScriptKill(1)
	peer := l.acceptDial()
	peer.close()
	l.expect(1, lostWrite)
	if len(l.server.pendingKills) != 0 || l.server.Down() || l.server.InFlight() != 0 {
		t.Errorf("pending kills %v, down %v, in flight %d", l.server.pendingKills, l.server.Down(), l.server.InFlight())
	}
	l.acceptDial()
	l.sendScriptKill(2)
	l.server.Close()
	if got := l.got[2]; got == "" {
		t.Error("a request is forgotten when the server is closed")
	}
}

func TestEpochChangesWhenConnectionIsLost(t *testing.T) {
	l := newTestLoop(t)
	c := l.server.Conn(2, 0)
	first := c.Epoch()
	peer := l.ready(7, "r1")
	if c.Epoch() != first {
		t.Error("the handshake changes the epoch")
	}
	peer.close()
	if c.Epoch() == first {
		t.Error("the epoch has not changed")
	}
}
