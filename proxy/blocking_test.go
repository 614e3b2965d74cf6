package proxy

import (
	"strings"
	"testing"

	"ringmain/proxy/fairness"
)

func TestCommandsWaitForBlockingCommandBeforeThem(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("GET a\r\n")
	left := f.sends("BLPOP l 0\r\nGET b\r\n")
	if left == "" || len(f.loop.dialled) != 1 {
		t.Fatalf("%q is left, %d connections", left, len(f.loop.dialled))
	}
	f.answers(0, "$1\r\n1\r\n") // now the command can use another connection
	left = f.sends(left)
	conn := f.acceptDedicated()
	if got := conn.takeOutput(); got != "*3\r\n$5\r\nBLPOP\r\n$1\r\nl\r\n$1\r\n0\r\n" {
		t.Errorf("the dedicated connection got %q", got)
	}
	if left != "GET b\r\n" || f.client.paused {
		t.Errorf("the session has not processed %q; reading is paused: %v", left, f.client.paused)
	}
	f.gets("$1\r\n1\r\n")
	f.newestSends("*2\r\n$1\r\nl\r\n$1\r\nx\r\n")
	f.gets("*2\r\n$1\r\nl\r\n$1\r\nx\r\n")
	if !f.client.resumed {
		t.Error("the session did not ask for the input that it had left")
	}
	if left = f.sends(left); left != "" {
		t.Errorf("the session has not processed %q", left)
	}
	if out, open := f.core.Servers.Server(0).DedicatedCount(); out != 0 || open != 1 {
		t.Errorf("%d of %d dedicated connections are in use", out, open)
	}
}

func TestDisconnectEndsBlockingCommand(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("BLPOP l 0\r\n")
	conn := f.acceptDedicated()
	f.s.HalfClosed()
	if !conn.aborted || !f.client.closed {
		t.Errorf("closed: the dedicated connection %v, the client %v", conn.aborted, f.client.closed)
	}
	f.gets("")
	if out, open := f.core.Servers.Server(0).DedicatedCount(); out != 0 || open != 0 {
		t.Errorf("%d of %d dedicated connections are in use", out, open)
	}
}

func TestReadAheadDuringBlockingCommandIsLimited(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("BLPOP l 0\r\n")
	f.acceptDedicated()
	if f.sends(strings.Repeat("x", fairness.MaxReadAhead+1)); !f.client.paused {
		t.Error("the session still reads")
	}
	f.newestSends("*-1\r\n")
	if !f.client.resumed {
		t.Error("the session did not continue to read")
	}
}

func TestHalfClosedClientIsDisconnectedInsteadOfBlocked(t *testing.T) {
	for _, wait := range []string{"BLPOP a 0\r\n", "WAIT 1 0\r\n"} {
		f := newPoolScene(t, 1)
		f.sends("WATCH a\r\n")
		conn := f.acceptDedicated()
		f.s.HalfClosed() // before the next command
		f.newestSends("+OK\r\n")
		conn.takeOutput()
		f.sends(wait)
		if !f.client.closed || !conn.aborted || len(f.loop.dialled) != 2 {
			t.Errorf("%s: closed: %v; %d connections were made", wait, f.client.closed, len(f.loop.dialled))
		}
	}
}
