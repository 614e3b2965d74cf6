package proxy

import (
	"strings"
	"testing"
	"time"
)

// failsOver takes the only server out after the given silence, and connects to its successor.
func (f *poolScene) failsOver(silence time.Duration) {
	server := f.core.Servers.Server(0)
	conn := f.loop.dialled[0]
	f.runsFor(silence)
	server.SetDown("does not answer")
	conn.Closed(nil)
	server.SetDown("")
	f.runsFor(time.Second)
	f.loop.dialled[0] = f.loop.dialled[len(f.loop.dialled)-1]
	f.loop.dialled[0].Opened(&fakeConn{}, nil)
	f.answers(0, handshakeReplies+"+PONG\r\n")
	f.answers(0, ":1\r\n") // to CLIENT KILL
	f.runIteration()
}

// newSlowScene is newWaitingScene with a timeouts.slow of 5 s. Its witnesses never connect.
func newSlowScene(t *testing.T) *poolScene {
	f := newWaitingScene(t, 1)
	opt := f.core.Backends[0]
	opt.Slow, opt.Connect = 5*time.Second, time.Minute
	return f
}

func TestLateCommandIsSentOnceAndLaterOnesWaitForItsReply(t *testing.T) {
	f := newSlowScene(t)
	server, other := f.core.Servers.Server(0), f.newClient(2)
	f.sends("INCR k\r\n")
	f.runsFor(3 * time.Second)
	left := other.sends("GET k\r\n")
	if n := server.InFlight(); n != 1 || left == "" {
		t.Fatalf("%d commands are pending, and the later one has left %q", n, left)
	}
	f.answers(0, ":1\r\n")
	f.gets(":1\r\n")
	f.runIteration()
	other.sends(left)
	f.answers(0, "$1\r\n1\r\n")
	other.gets("$1\r\n1\r\n")
}

func TestReadThatMayHaveSilencedItsServerExcusesTheNextOne(t *testing.T) {
	for request, suspect := range map[string]bool{"GET k\r\n": false, "HGETALL k\r\n": true, "SCAN 0\r\n": true} {
		f := newSlowScene(t)
		f.sends(request)
		f.failsOver(3 * time.Second)
		if got := f.core.Backends[0].Facts.Slow(); got != suspect {
			t.Errorf("%q excuses the next server: %v", request, got)
		}
		const empty = "*2\r\n$1\r\n0\r\n*0\r\n"
		f.answers(0, empty)
		f.gets(empty)
	}
}

func TestReadThatHasSilencedTwoServersOrOutlastedItsExcuseIsNotSentAgain(t *testing.T) {
	for _, silences := range [][]time.Duration{{2 * time.Second, 2 * time.Second}, {6 * time.Second}} {
		f := newSlowScene(t)
		f.sends("HGETALL k\r\n")
		for _, silence := range silences {
			f.failsOver(silence)
		}
		if got := f.client.takeOutput(); !strings.HasPrefix(got, "-ERR this read may be") || f.core.Servers.Server(0).InFlight() > 0 {
			t.Errorf("after silences of %v, the client gets %q", silences, got)
		}
		f.expectsClosed(false)
	}
}

func TestProxyThatHasStoodStillDoesNotBlameARead(t *testing.T) {
	for _, runsAgainFor := range []time.Duration{0, 10 * time.Millisecond} { // the failure can come before the timers, or after them
		f := newSlowScene(t)
		f.sends("HGETALL k\r\n")
		f.loop.now = f.loop.now.Add(30 * time.Second)
		f.failsOver(runsAgainFor)
		f.gets("")
		f.answers(0, "*0\r\n")
		f.gets("*0\r\n")
	}
}

func TestStallOfTheProxyEarnsASuspectNoThirdAttempt(t *testing.T) {
	f := newSlowScene(t)
	f.sends("HGETALL k\r\n")
	f.failsOver(2 * time.Second)
	f.loop.now = f.loop.now.Add(3 * time.Second)
	f.loop.dialled[0].Closed(nil)
	f.runIteration()
	if got := f.client.takeOutput(); !strings.HasPrefix(got, "-ERR this read may be") {
		t.Errorf("the client gets %q", got)
	}
}

func TestTimeAtASilentServerCountsTowardsTheWait(t *testing.T) {
	f := newSlowScene(t)
	f.core.Backends[0].Wait = 3 * time.Second
	f.sends("GET k\r\n")
	f.runsFor(3 * time.Second)
	f.loop.dialled[0].Closed(nil)
	f.runsFor(500 * time.Millisecond)
	f.expectsClosed(true)
}
