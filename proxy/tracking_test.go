package proxy

import (
	"testing"

	"ringmain/internal/backend"
	"ringmain/proxy/tracking"
	"ringmain/resp"
)

// Clients cache the values that EXEC returns, too. So the connection that executes EXEC must track
// keys.
func TestTrackingUsesConnectionWithWatchedKeys(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("HELLO 3\r\n")
	f.client.takeOutput()
	conn := f.watches("a")
	f.sends("CLIENT TRACKING ON\r\n")
	if got := conn.takeOutput(); got != string(resp.AppendCommand(nil, "CLIENT", "TRACKING", "ON")) {
		t.Errorf("the connection with the watched keys got %q", got)
	}
	f.newestSends("+OK\r\n")
	f.sends("MULTI\r\nGET a\r\nEXEC\r\n")
	f.newestSends("+OK\r\n+QUEUED\r\n*1\r\n$1\r\nv\r\n>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n")
	f.gets("+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n$1\r\nv\r\n>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n")
	f.expectsDedicated(0, 1, 1)
	f.sends("CLIENT TRACKING OFF\r\n")
	f.expectsDedicated(0, 0, 0)
}

// If a connection was closed while a command was pending, every other connection to the server must
// send a CLIENT KILL for the closed one. A connection with a pending blocking command cannot do
// this, so it is replaced after that command.
func TestTrackingConnectionIsReplacedAfterNewFence(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("HELLO 3\r\nCLIENT TRACKING ON\r\n")
	conn := f.acceptDedicatedRESP3()
	f.newestSends("+OK\r\n")
	f.sends("BLPOP k 0\r\n")
	other := f.newClient(2)
	other.sends("BLPOP k 0\r\n")
	f.acceptDedicated()
	other.s.HalfClosed() // the closed connection must be fenced
	f.client.takeOutput()
	handler := f.loop.dialled[2]
	handler.Data([]byte("_\r\n")) // the reply to BLPOP
	if f.gets(string(tracking.InvalidateAll) + "_\r\n"); !conn.aborted {
		t.Error("the connection was not replaced")
	}
}

func TestTrackingIsRefusedWithoutDedicatedConnections(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("HELLO 3\r\nCLIENT TRACKING ON\r\n")
	f.acceptDedicatedRESP3()
	f.newestSends("+OK\r\n")
	for i := range 7 {
		f.newClient(int64(100 + i)).sends("BLPOP k 0\r\n")
	}
	late := &poolScene{f.newClient(2)}
	late.sends("HELLO 3\r\n")
	late.client.takeOutput()
	late.sends("CLIENT TRACKING ON\r\n")
	late.gets("-" + backend.TextNoneFree + "\r\n")
	late.sends("CLIENT TRACKING OFF\r\n")
	late.gets("+OK\r\n")
	if late.client.aborted {
		t.Error("the client was disconnected")
	}
}

func TestTrackingClientIsDisconnectedIfServerRefusesNewOptions(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n")
	f.acceptDedicatedRESP3()
	f.newestSends("+OK\r\n")
	f.sends("CLIENT TRACKING ON BCAST PREFIX a\r\n")
	f.newestSends("-NOPERM no\r\n") // it is unknown what the server tracks now
	if !f.client.aborted {
		t.Error("a client with cached keys got only an error, and stays connected")
	}
}
