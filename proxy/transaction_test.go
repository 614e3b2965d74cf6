package proxy

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/multi"
	"ringmain/proxy/users"
	"ringmain/resp"
	"ringmain/router"
)

func TestTransactionIsSentOnExec(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("MULTI\r\nSET a 1\r\nGET a\r\n")
	f.gets("+OK\r\n+QUEUED\r\n+QUEUED\r\n")
	if n := f.core.Servers.Server(0).InFlight(); n != 0 {
		t.Errorf("%d requests are sent before EXEC", n)
	}
	f.sends("EXEC\r\nGET b\r\n")
	if n := f.core.Servers.Server(0).InFlight(); n != 5 { // MULTI, SET, GET, EXEC and GET
		t.Errorf("%d requests are pending, want 5", n)
	}
	f.answers(0, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$1\r\n1\r\n$1\r\n2\r\n")
	f.gets("*2\r\n+OK\r\n$1\r\n1\r\n$1\r\n2\r\n")
}

func TestLocalAnswersInTransactionKeepOrder(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("MULTI\r\nCLIENT GETNAME\r\nGET a\r\nEXEC\r\nCLIENT SETNAME n\r\n")
	f.gets("+OK\r\n+QUEUED\r\n+QUEUED\r\n")
	f.answers(0, "+OK\r\n+QUEUED\r\n*1\r\n$1\r\n1\r\n")
	f.sends("")
	f.gets("*2\r\n$-1\r\n$1\r\n1\r\n")
}

func TestReplyToExecWithLocalAnswersIsNotStreamed(t *testing.T) {
	f := newPoolScene(t, 2)
	slow, quick := f.keyOf(0, "k"), f.keyOf(1, "k")
	f.sends("GET " + slow + "\r\nMULTI\r\nPING\r\nGET " + quick + "\r\nEXEC\r\n")
	f.answers(1, "+OK\r\n+QUEUED\r\n*1\r\n$5\r\nva")
	f.answers(0, "$1\r\n1\r\n")
	f.gets("$1\r\n1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n")
	f.answers(1, "lue\r\n")
	f.gets("*2\r\n+PONG\r\n$5\r\nvalue\r\n")
}

func TestExecReturnsErrorsThatOnlyServerDetects(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("MULTI\r\nSET a 1\r\nEXEC\r\n")
	f.client.takeOutput()
	f.answers(0, "+OK\r\n-OOM command not allowed when used memory > 'maxmemory'.\r\n-EXECABORT Transaction discarded because of previous errors.\r\n")
	f.gets("-EXECABORT Transaction discarded because of previous errors. OOM command not allowed when used memory > 'maxmemory'.\r\n")
}

func TestTransactionIsUncertainIfServerRefusedMulti(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("MULTI\r\nSET a 1\r\nEXEC\r\n")
	f.client.takeOutput()
	f.answers(0, "-NOPERM this user has no permissions to run the 'multi' command\r\n+OK\r\n-ERR EXEC without MULTI\r\n")
	if got := f.client.takeOutput(); !strings.HasPrefix(got, "-UNCERTAIN ") || !strings.Contains(got, "NOPERM") {
		t.Errorf("EXEC: %q", got)
	}
}

func TestQueuedCommandsAreLimitedAndCountAsMemory(t *testing.T) {
	f := newPoolScene(t, 1)
	f.core.Limits.Request.Request = 1 << 20
	f.sends("MULTI\r\n")
	f.client.takeOutput()
	value := strings.Repeat("x", 300<<10)
	for range 3 {
		f.sends(string(resp.AppendCommand(nil, "SET", "a", value)))
	}
	f.gets(strings.Repeat("+QUEUED\r\n", 3))
	if held := count(f.core, "queuedBytes"); held < 900<<10 || f.s.Usage().Held() < held {
		t.Errorf("%d bytes are counted, %d for the client", held, f.s.Usage().Held())
	}
	f.sends(string(resp.AppendCommand(nil, "SET", "a", value)))
	f.gets("-" + multi.ErrTooLarge + "\r\n")
	f.sends("EXEC\r\n")
	f.gets("-" + multi.ErrAbort + "\r\n")
	if count(f.core, "queuedBytes") != 0 {
		t.Errorf("%d bytes are still counted", count(f.core, "queuedBytes"))
	}
	f.sends("MULTI\r\nSET a 1\r\n")
	f.s.Closed(nil)
	if count(f.core, "queuedBytes") != 0 {
		t.Errorf("%d bytes of a client that is gone are still counted", count(f.core, "queuedBytes"))
	}
}

func TestExecIsNilIfWatchConnectionIsLost(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("WATCH a\r\n")
	f.acceptDedicated()
	f.newestSends("+OK\r\n")
	f.gets("+OK\r\n")
	f.loop.dialled[len(f.loop.dialled)-1].Closed(fmt.Errorf("reset"))
	f.sends("MULTI\r\nSET a 1\r\nEXEC\r\n")
	f.gets("+OK\r\n+QUEUED\r\n*-1\r\n")
	f.sends("MULTI\r\nEXEC\r\n")
	f.gets("+OK\r\n*0\r\n")
}

func TestHelloChangesWatchConnection(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("WATCH a\r\n")
	conn := f.acceptDedicated()
	f.newestSends("+OK\r\n")
	f.client.takeOutput()
	conn.takeOutput()
	f.sends("HELLO 3\r\n")
	f.client.takeOutput()
	if got := conn.takeOutput(); got != "*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n" {
		t.Errorf("the dedicated connection got %q", got)
	}
	f.sends("MULTI\r\nGET a\r\nEXEC\r\n")
	f.newestSends("%0\r\n+OK\r\n+QUEUED\r\n*1\r\n_\r\n")
	f.gets("+OK\r\n+QUEUED\r\n*1\r\n_\r\n")
	if _, open := f.core.Servers.Server(0).DedicatedCount(); open != 0 {
		t.Error("other sessions can use the connection")
	}
}

// watches sends WATCH, and returns the connection for it.
func (f *poolScene) watches(key string) *fakeConn {
	f.Helper()
	f.sends("WATCH " + key + "\r\n")
	accept := f.acceptDedicated
	if f.s.Client().Protocol == 3 {
		accept = f.acceptDedicatedRESP3
	}
	conn := accept()
	f.newestSends("+OK\r\n")
	f.gets("+OK\r\n")
	conn.takeOutput()
	return conn
}

func TestWatchConnectionIsReleasedIfServerIsDown(t *testing.T) {
	for _, end := range []string{"UNWATCH\r\n", "MULTI\r\nDISCARD\r\n", "MULTI\r\nGET a\r\nEXEC\r\n"} {
		f := newPoolScene(t, 1)
		f.watches("a")
		f.core.Servers.SetDown(0, "does not answer")
		f.sends(end)
		f.expectsDedicated(0, 0, 0)
	}
}

// The watched keys are lost if their connection cannot follow HELLO.
func TestExecIsNilIfWatchConnectionCouldNotChangeProtocol(t *testing.T) {
	for what, refuse := range map[string]func(*poolScene){
		"the server is down": func(f *poolScene) {
			f.core.Servers.SetDown(0, "does not answer")
			f.sends("HELLO 3\r\n")
			f.core.Servers.SetDown(0, "")
		},
		"the server refuses": func(f *poolScene) {
			f.sends("HELLO 3\r\n")
			f.newestSends("-NOPERM\r\n")
		},
	} {
		f := newPoolScene(t, 1)
		conn := f.watches("a")
		refuse(f)
		f.client.takeOutput()
		conn.takeOutput()
		f.sends("MULTI\r\nSET a 1\r\nEXEC\r\n")
		if got := conn.takeOutput(); got != "" {
			t.Errorf("%s: the connection is sent %q", what, got)
		}
		f.gets("+OK\r\n+QUEUED\r\n_\r\n")
		f.expectsDedicated(0, 0, 0)
	}
}

func TestTransactionWithForbiddenCommandIsAborted(t *testing.T) {
	sc := newScene(t)
	sc.core.Config.Users = users.New(nil)
	sc.core.Config.Users.Add(users.User{Name: "reader", Access: command.AccessRead}, "secret", "")
	sc.core.Config.Local.Users = sc.core.Config.Users
	sc.s = sc.core.NewSession(5, router.ByRoutes)
	sc.s.Opened(sc.client, nil)
	sc.sends("AUTH reader secret\r\nMULTI\r\nSET a b\r\nEXEC\r\n")
	sc.gets("+OK\r\n+OK\r\n" + deniedFor("set") + "-" + multi.ErrAbort + "\r\n")
}

func TestInfoIsQueuedOnceAllLoopsHaveAnswered(t *testing.T) {
	sc, otherLoop, _ := newTwoLoops(t)
	sc.sends("MULTI\r\nINFO cluster\r\nEXEC\r\n")
	sc.gets("+OK\r\n")
	otherLoop.runPosted()
	sc.loop.runPosted()
	sc.gets("+QUEUED\r\n")
	if left := sc.sends("EXEC\r\n"); left != "" {
		t.Fatalf("%q is not executed", left)
	}
	sc.server("+OK\r\n*0\r\n")
	sc.gets("*1\r\n$30\r\n# Cluster\r\ncluster_enabled:0\r\n\r\n")
}

func TestCommandsForAWholePoolCountWithTheirStepsTowardsTheSizeOfATransaction(t *testing.T) {
	sc := newScene(t)
	sc.core.Limits.Request.Request = 2*fanout.MaxStepsSize + 100
	sc.sends("MULTI\r\nRANDOMKEY\r\nRANDOMKEY\r\nRANDOMKEY\r\n")
	sc.gets("+OK\r\n+QUEUED\r\n+QUEUED\r\n-" + multi.ErrTooLarge + "\r\n")
}
