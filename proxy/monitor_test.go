package proxy

import (
	"regexp"
	"strings"
	"testing"

	"ringmain/proxy/monitor"
	"ringmain/proxy/session"
)

// lines returns what the client has received, without the times.
func (sc *scene) lines() string {
	return regexp.MustCompile(`\+\d+\.\d{6} \[`).ReplaceAllString(sc.client.takeOutput(), "+T [")
}

func (sc *scene) expectsLines(want string) {
	sc.Helper()
	if got := sc.lines(); got != want {
		sc.Errorf("the monitor gets %q, want %q", got, want)
	}
}

func TestMonitorShowsCommandsOfAllLoops(t *testing.T) {
	sc, loop, other := newTwoLoops(t)
	sc.sends("MONITOR\r\n")
	near := sc.newClient(3)
	near.sends("set a \"b\\n\\x01\xff\"\r\n")
	sc.expectsLines("+OK\r\n+T [0 client] \"set\" \"a\" \"b\\n\\x01\\xff\"\r\n")
	other.sends("GET a\r\nPING\r\n")
	sc.expectsLines("")
	loop.endIteration()
	if len(sc.loop.posted) != 1 {
		t.Fatalf("%d calls were posted for one iteration", len(sc.loop.posted))
	}
	sc.loop.runPosted()
	sc.expectsLines("+T [0 client] \"GET\" \"a\"\r\n+T [0 client] \"PING\"\r\n")
}

// As in Redis, a second MONITOR gets no reply, and invalid commands are not shown.
func TestMonitorHidesSecretsAndAdminCommands(t *testing.T) {
	sc := newScene(t)
	sc.sends("MONITOR\r\nMONITOR\r\n")
	near := sc.newClient(3)
	near.sends("AUTH u secret\r\nHELLO 2 AUTH u secret\r\nCLIENT NOSUCH\r\nGET\r\nCLIENT LIST\r\nSHUTDOWN\r\nCLIENT ID\r\nCONFIG GET save\r\n")
	sc.expectsLines("+OK\r\n+T [0 client] \"AUTH\" \"(redacted)\" \"(redacted)\"\r\n" +
		"+T [0 client] \"HELLO\" \"2\" \"AUTH\" \"(redacted)\" \"(redacted)\"\r\n+T [0 client] \"CLIENT\" \"ID\"\r\n")
}

func TestMonitorShowsTransactionOnExec(t *testing.T) {
	sc := newScene(t)
	sc.sends("MONITOR\r\n")
	near := sc.newClient(3)
	near.sends("MULTI\r\nSET a b\r\nPING\r\n")
	sc.expectsLines("+OK\r\n+T [0 client] \"MULTI\"\r\n")
	near.sends("EXEC\r\n")
	sc.expectsLines("+T [0 client] \"SET\" \"a\" \"b\"\r\n+T [0 client] \"PING\"\r\n+T [0 client] \"EXEC\"\r\n")
}

func TestMonitorRefusesKeyCommandsUntilReset(t *testing.T) {
	sc := newScene(t)
	sc.sends("MONITOR\r\nGET a\r\nPING\r\n")
	sc.expectsLines("+OK\r\n-" + errKeyspace + "\r\n+PONG\r\n+T [0 client] \"PING\"\r\n")
	sc.sends("RESET\r\n")
	sc.expectsLines("+RESET\r\n")
	sc.sends("PING\r\n")
	sc.expectsLines("+PONG\r\n")
	sc.sends("MONITOR\r\n")
	sc.s.Closed(nil)
	if sc.core.Peers.Intercepting() || private[monitor.Shared](sc.core.Peers, "monitors").Any() {
		t.Error("commands are still intercepted without any client in MONITOR")
	}
}

func TestClientPauseDoesNotAffectMonitor(t *testing.T) {
	sc := newScene(t)
	sc.sends("MONITOR\r\n")
	sc.newClient(3).sends("CLIENT PAUSE 1000\r\n")
	if left := sc.sends("PING\r\n"); left != "" {
		t.Errorf("the session has not processed %q", left)
	}
}

func TestMonitorThatReadsNothingIsDisconnected(t *testing.T) {
	sc := newScene(t)
	sc.core.Limits.ClientOutput = session.SoftPushed
	sc.sends("MONITOR\r\n")
	near := sc.newClient(3)
	echo := "ECHO " + strings.Repeat("x", 60<<10) + "\r\n"
	for range 2 * session.SoftPushed / len(echo) {
		near.sends(echo)
		near.client.takeOutput()
	}
	if !sc.client.aborted || near.client.aborted {
		t.Errorf("disconnected: the monitor %v, the other %v", sc.client.aborted, near.client.aborted)
	}
}

func TestMonitorOfBusyLoopIsDisconnected(t *testing.T) {
	sc, loop, other := newTwoLoops(t)
	sc.sends("MONITOR\r\n")
	echo := "ECHO " + strings.Repeat("x", 60<<10) + "\r\n"
	for range 3 * monitor.MaxQueue / len(echo) {
		other.sends(echo)
		other.client.takeOutput()
		loop.endIteration()
	}
	if n := (*private[*monitor.Loop](other.core, "monitors")).Queued(); n > monitor.MaxQueue {
		t.Errorf("%d bytes are held", n)
	}
	for range 3 {
		sc.loop.runPosted()
		loop.runPosted()
	}
	if !sc.client.aborted {
		t.Error("the monitor missed lines, but is still connected")
	}
}

// For the slow log, the session writes each inline command into a shared buffer, in the format of ordinary commands. This
// must not overwrite the line for MONITOR.
func TestMonitorLinesAreIntactBehindPendingReply(t *testing.T) {
	f := newPoolScene(t, 2)
	f.sends("MONITOR\r\nPUBSUB NUMPAT\r\n")
	f.answers(1, ":1\r\n") // this reply is held, so MONITOR lines are, too
	f.client.takeOutput()
	near := &poolScene{f.newClient(2)}
	near.sends("AUTH secret\r\n")
	f.answers(0, ":2\r\n")
	if got := f.lines(); got != ":2\r\n+T [0 client] \"AUTH\" \"(redacted)\"\r\n" {
		t.Errorf("the monitor gets %q", got)
	}
}
