package proxy

import (
	"io"
	"testing"
	"time"

	"ringmain/proxy/session"
)

// apart returns the dedicated connection that has exactly these requests.
func (f *forgetScene) apart(requests ...string) *serverConn {
	f.Helper()
	w := f.expects(f.home(0), requests...)
	if inUse, _ := f.core.Servers.Server(0).DedicatedCount(); inUse == 0 || w == f.conns[0] {
		f.Fatalf("%q is on a shared connection", requests)
	}
	return w
}

func TestReadsWhoseConnectionTheServerHasClosedAreRepeatedApart(t *testing.T) {
	for _, reroutes := range []bool{true, false} {
		f := newLeavingScene(t)
		for _, opt := range f.core.Backends {
			opt.Reroutes = reroutes
		}
		f.send("GET @a", "MGET @b")
		f.loses(f.home(0), "GET "+f.a, "MGET "+f.b)
		f.runs(session.MaxPause)
		f.apart("GET " + f.a).replies("$1\r\na\r\n")
		f.runs(time.Millisecond)
		f.apart("MGET " + f.b).replies("*1\r\n$1\r\nb\r\n")
		f.getsReplies("$1", "a", "*1", "$1", "b")
		if inUse, _ := f.core.Servers.Server(0).DedicatedCount(); inUse != 0 {
			t.Errorf("%d dedicated connections are in use", inUse)
		}
	}
}

func TestPartOfASplitReadIsRepeatedApart(t *testing.T) {
	f := newLeavingScene(t)
	f.send("MGET @a @up")
	f.expects(f.home(1), "MGET "+f.up).replies("*1\r\n$-1\r\n")
	f.loses(f.home(0), "MGET "+f.a)
	f.runs(session.MaxPause)
	f.apart("MGET " + f.a).replies("*1\r\n$1\r\na\r\n")
	f.getsReplies("*2", "$1", "a", "$-1")
}

func TestReadThatClosesItsOwnConnectionFails(t *testing.T) {
	f := newLeavingScene(t)
	f.send("GET @a")
	f.loses(f.home(0), "GET "+f.a)
	f.runs(session.MaxPause)
	w := f.apart("GET " + f.a)
	w.closed, w.aborted = true, true
	w.h.Closed(io.EOF)
	f.runs(session.MaxPause)
	f.expectsNothing()
	f.getsReplies(`-CLUSTERDOWN node "a" (a) of pool "main" closed the connection, also one for this command alone`)
}
