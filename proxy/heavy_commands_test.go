package proxy

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/command"
	"ringmain/proxy/session"
)

// If a slow command times out, Ringmain closes its connection. So other clients should not use this
// connection.
func TestCommandThatWasSlowGetsDedicatedConnection(t *testing.T) {
	for _, call := range []string{request("SORT", "l"), request("EVAL", body, "1", "k"), request("EVALSHA", sha, "1", "k")} {
		sc := newScriptScene(t, 1)
		sc.sendsScript()
		sc.callsScript(0, true)
		for _, took := range []time.Duration{session.SlowCommand - 1, session.SlowCommand} {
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
		if count(sc.core, "slowCommands") != 0 {
			t.Errorf("%d slow commands seem to be pending", count(sc.core, "slowCommands"))
		}
	}
}

func TestFewSlowCommandsHaveDedicatedConnections(t *testing.T) {
	f := newPoolScene(t, 1)
	f.core.Backends[0].Dedicated = 2 * session.MaxSlow
	call := request("SORT", "l")
	f.sends(call)
	f.loop.now = f.loop.now.Add(session.SlowCommand)
	f.answers(0, "*0\r\n")
	for i := range 2 * session.MaxSlow {
		f.newClient(int64(100 + i)).sends(call)
	}
	f.expectsDedicated(0, session.MaxSlow, session.MaxSlow)
}

func TestServerKeepsLargeReplyUntilClientReads(t *testing.T) {
	f := newPoolScene(t, 1)
	f.core.Heavy.Learn(f.loop.Elapsed(), command.Lookup([][]byte{[]byte("get")}).ID(), []byte("big"))
	f.sends("GET big\r\n")
	conn := f.acceptDedicated()
	f.newestSends("$3000000\r\n" + strings.Repeat("x", session.MaxHeavyOutput/2))
	if conn.paused {
		t.Error("the proxy does not read the beginning of the reply")
	}
	f.newestSends(strings.Repeat("x", session.MaxHeavyOutput))
	if !conn.paused {
		t.Error("the proxy reads more than the client does")
	}
	f.client.takeOutput()
	f.s.Drained()
	if !conn.resumed {
		t.Error("the proxy does not read the rest of the reply")
	}
}
