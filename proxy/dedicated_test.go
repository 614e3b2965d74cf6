package proxy

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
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
	if f.sends(strings.Repeat("x", maxReadAhead+1)); !f.client.paused {
		t.Error("the session still reads")
	}
	f.newestSends("*-1\r\n")
	if !f.client.resumed {
		t.Error("the session did not continue to read")
	}
}

// expectsDedicated checks how many dedicated connections to a server are in use, and how many are
// open.
func (f *poolScene) expectsDedicated(server, inUse, open int) {
	f.Helper()
	if used, all := f.core.Servers.Servers()[server].DedicatedCount(); used != inUse || all != open {
		f.Errorf("%d of %d dedicated connections are in use, want %d of %d", used, all, inUse, open)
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

func TestWaitForDedicatedConnectionsTimesOut(t *testing.T) {
	f := newPoolScene(t, 2)
	for i := range 8 { // the limit of dedicated connections
		n := f.newClient(int64(100 + i))
		n.sends("BLPOP " + f.keyOf(1, "k") + " 0\r\n")
	}
	f.expectsDedicated(1, 8, 8)
	const wait = "WAIT 1 0\r\n"
	for range 2 {
		if left := f.sends(wait); left == "" {
			t.Fatal("it does not wait")
		}
		f.loop.now = f.loop.now.Add(500 * time.Millisecond)
		f.core.Servers.Server(1).Wait(f.s) // Writable is called although no connection is free
		f.s.Writable()
	}
	f.sends(wait)
	f.gets("-" + errNoDedicated + "\r\n")
	f.expectsDedicated(0, 0, 0)
}

func TestClosedSessionNoLongerWaitsForDedicatedConnection(t *testing.T) {
	f := newPoolScene(t, 1)
	for i := range 8 {
		f.newClient(int64(100 + i)).sends("BLPOP k 0\r\n")
	}
	f.sends("BLPOP k 0\r\n")
	f.s.Closed(nil)
	f.client.resumed = false
	f.s.waitsForWritable = true // a call of Writable would reset it
	f.acceptDedicated()
	f.newestSends("*-1\r\n") // a dedicated connection becomes free
	if !f.s.waitsForWritable {
		t.Error("the session still waits for a connection")
	}
}

// If a slow command times out, Ringmain closes its connection. So other clients should not use this
// connection.
func TestCommandThatWasSlowGetsDedicatedConnection(t *testing.T) {
	for _, call := range []string{request("SORT", "l"), request("EVAL", body, "1", "k"), request("EVALSHA", sha, "1", "k")} {
		sc := newScriptScene(t, 1)
		sc.sendsScript()
		sc.callsScript(0, true)
		for _, took := range []time.Duration{slowCommand - 1, slowCommand} {
			sc.sends(call)
			sc.receives(0, call)
			sc.loop.now = sc.loop.now.Add(took)
			sc.answers(0, ":1\r\n")
			sc.gets(":1\r\n")
		}
		sc.sends(call)
		conn := sc.acceptDedicated()
		if got := strings.TrimPrefix(conn.takeOutput(), loading); got != call {
			t.Fatalf("the dedicated connection got %q, want %q", got, call)
		}
		if strings.Contains(call, sha) { // the script was loaded first
			sc.newestSends("$40\r\n" + sha + "\r\n")
		}
		sc.newestSends(":2\r\n")
		sc.gets(":2\r\n")

		// This time, the command was fast, so the next one uses the shared connection again.
		sc.sends(call)
		sc.receives(0, call)
		if sc.core.slowCommands != 0 {
			t.Errorf("%d slow commands seem to be pending", sc.core.slowCommands)
		}
	}
}

func TestFewSlowCommandsHaveDedicatedConnections(t *testing.T) {
	f := newPoolScene(t, 1)
	f.core.Backends[0].Dedicated = 2 * maxSlow
	call := request("SORT", "l")
	f.sends(call)
	f.loop.now = f.loop.now.Add(slowCommand)
	f.answers(0, "*0\r\n")
	for i := range 2 * maxSlow {
		f.newClient(int64(100 + i)).sends(call)
	}
	f.expectsDedicated(0, maxSlow, maxSlow)
}

func TestServerKeepsLargeReplyUntilClientReads(t *testing.T) {
	f := newPoolScene(t, 1)
	f.core.heavy.Learn(f.loop.Elapsed(), command.Lookup([][]byte{[]byte("get")}).ID(), []byte("big"))
	f.sends("GET big\r\n")
	conn := f.acceptDedicated()
	f.newestSends("$3000000\r\n" + strings.Repeat("x", maxHeavyOutput/2))
	if conn.paused {
		t.Error("the proxy does not read the beginning of the reply")
	}
	f.newestSends(strings.Repeat("x", maxHeavyOutput))
	if !conn.paused {
		t.Error("the proxy reads more than the client does")
	}
	f.client.takeOutput()
	f.s.Drained()
	if !conn.resumed {
		t.Error("the proxy does not read the rest of the reply")
	}
}
