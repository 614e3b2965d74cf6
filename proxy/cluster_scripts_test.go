package proxy

import (
	"errors"
	"strings"
	"testing"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/multi"
	"ringmain/proxy/session"
	"ringmain/router"
)

// The first script for a node follows a probe. These are the replies to the probe, MULTI, the script and EXEC.
func TestOnlyErrorsOfTheNodeRedirectAScript(t *testing.T) {
	const (
		passed  = "$-1\r\n"
		queued  = "+OK\r\n+QUEUED\r\n"
		aborted = "-EXECABORT Transaction discarded because of previous errors.\r\n"
		denied  = "-NOPERM no\r\n"
		busy    = "-BUSY running a script\r\n"
	)
	long := "-CLUSTERDOWN " + strings.Repeat("x", 2*session.MaxReason) + "\r\n"
	for _, test := range []struct{ name, replies, want string }{ // want is "" for a redirect
		{"result", passed + queued + "*1\r\n*1\r\n:1\r\n", "*1\r\n:1\r\n"},
		{"own error", moved("k") + queued + "*1\r\n" + moved("k"), moved("k")},
		{"long own error", passed + queued + "*1\r\n" + long, long},
		{"redirect when queued", passed + "+OK\r\n" + moved("k") + aborted, ""},
		{"redirect at EXEC", passed + queued + moved("k"), ""},
		{"other error when queued", busy + "+OK\r\n" + busy + aborted, busy},
		{"result without MULTI", passed + denied + "+QUEUED\r\n" + denied, "+QUEUED\r\n"},
		{"own error without MULTI", passed + denied + moved("k") + denied, moved("k")},
		{"long own error without MULTI", passed + denied + long + denied, long},
		{"redirect without MULTI", moved("k") + denied + moved("k") + denied, ""},
	} {
		for split := 1; split <= len(test.replies); split++ {
			f := newClusterScene(t)
			f.sends("EVAL script 1 k\r\n")
			f.answers(0, test.replies[:split])
			f.answers(0, test.replies[split:])
			want := test.want
			if want == "" {
				f.answers(1, passed+queued+"*1\r\n:2\r\n")
				want = ":2\r\n"
			}
			f.expectsInFlight(test.name, 0, 0)
			if got := f.client.takeOutput(); got != want || count(f.core, "copiedBytes") != 0 {
				t.Fatalf("%s, split at %d: the client gets %q, and %d bytes are kept", test.name, split, got, count(f.core, "copiedBytes"))
			}
		}
	}
}

// losesServer closes the connection to server 0, which also refuses the connection that would confirm the kill.
func (sc *scene) losesServer() {
	before := len(sc.loop.dialled)
	sc.loop.dialled[0].Closed(nil)
	for _, h := range sc.loop.dialled[before:] {
		h.Opened(nil, errors.New("refused"))
	}
}

func TestScriptIsUncertainIfItsNodeIsLost(t *testing.T) {
	for _, test := range []struct {
		replies string
		unsent  int // bytes
	}{
		{"", 0},
		{"$-1\r\n+OK\r\n+QUEUED\r\n", 0},
		{"$-1\r\n-NOPERM no MULTI\r\n", len(session.RequestExec)},
	} {
		core, loop := newUnconnectedCore(t, router.Pool{Cluster: true, Slots: 2}, 2, nil)
		conn := &fakeConn{}
		core.Backends[0].Cluster = true
		loop.dialled[0].Opened(conn, nil)
		useNodes(t, core, 0)
		sc := (&scene{T: t, core: core, loop: loop}).newClient(1)
		sc.server(handshakeReplies)
		sc.sends("EVAL script 1 k\r\n")
		sc.server(test.replies)
		conn.buffered = test.unsent
		sc.losesServer()
		if got := sc.client.takeOutput(); !strings.HasPrefix(got, "-UNCERTAIN ") || strings.Count(got, "\n") != 1 {
			t.Errorf("after %q, the client gets %q", test.replies, got)
		}
	}
}

// Without MULTI, the node has executed the first command.
func TestTransactionIsNotSentAgainIfMULTIWasRefused(t *testing.T) {
	f := newClusterScene(t)
	f.sends("MULTI\r\nINCR k\r\nEVAL script 1 k\r\nEXEC\r\n")
	f.client.takeOutput()
	f.answers(0, "-NOPERM no\r\n:1\r\n"+moved("k")+"-ERR EXEC without MULTI\r\n")
	f.gets("-" + multi.ErrNoMulti + "NOPERM no\r\n")
}

func TestErrorsOfScriptsDoNotCountAsOutages(t *testing.T) {
	sc := newScene(t)
	sc.sends("EVAL script 1 k\r\nEVAL script 1 k\r\nEVAL script 1 k\r\n")
	sc.server("-CLUSTERDOWN own\r\n-UNCERTAIN own\r\n")
	sc.losesServer()
	got := (*private[[]*metric.Commands](sc.core, "families"))[command.ByName([]byte("eval")).ID()].Results
	if got[metric.ResultError] != 2 || got[metric.ResultClusterDown] != 0 || got[metric.ResultUncertain] != 1 {
		t.Errorf("the results are %v", got)
	}
}
