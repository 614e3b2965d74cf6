package proxy

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/metric"
	"ringmain/proxy/tracking"
	"ringmain/resp"
)

func invalidationOf(key string) string {
	return ">2\r\n$10\r\ninvalidate\r\n" + string(resp.AppendCommand(nil, key))
}

// newRedirection returns a client that redirects to another one, both in RESP3. The last elements of loop.dialled are its
// connections.
func newRedirection(t *testing.T, servers int) (f *poolScene, target *scene) {
	f = newPoolScene(t, servers)
	target = f.newClient(2)
	target.sends("HELLO 3\r\n")
	f.sends("HELLO 3\r\nCLIENT TRACKING ON REDIRECT 2\r\n")
	for _, h := range f.loop.dialled[servers:] {
		h.Opened(&fakeConn{}, nil)
		h.Data([]byte("%0\r\n+OK\r\n:10\r\n$8\r\nrun_id:x\r\n"))
	}
	for i := range servers {
		f.answers(servers+2*i+1, "+OK\r\n") // each follows a shared connection
	}
	f.client.takeOutput()
	target.client.takeOutput()
	return f, target
}

func TestRedirectedInvalidationWaitsForTheReplyWithTheOldValue(t *testing.T) {
	f, target := newRedirection(t, 2)
	key := f.keyOf(1, "k")
	f.sends("GET " + f.keyOf(0, "k") + "\r\nGET " + key + "\r\n")
	f.answers(5, "$3\r\nold\r\n"+invalidationOf(key))
	target.gets("")
	f.answers(3, "_\r\n")
	f.gets("_\r\n$3\r\nold\r\n")
	target.gets(invalidationOf(key))
}

func TestRedirectedFlushIsReportedOnce(t *testing.T) {
	f, target := newRedirection(t, 2)
	all := string(tracking.InvalidateAll)
	f.answers(3, all)
	f.answers(5, all)
	target.gets(all)
	f.answers(5, all) // only one server is flushed
	f.loop.now = f.loop.now.Add(time.Second)
	f.runIteration()
	target.gets(all)
}

func TestTargetDropsAllKeysWhenTheTrackingClientIsCutOff(t *testing.T) {
	f, target := newRedirection(t, 1)
	f.s.Cut(metric.CutOutput, "it is a test")
	f.s.Closed(nil)
	target.gets(string(tracking.InvalidateAll))
}

func TestInvalidationsForABusyLoopAreLimited(t *testing.T) {
	sc, otherLoop, target := newTwoLoops(t)
	f := &poolScene{sc}
	exchange := func() {
		otherLoop.runPosted()
		f.loop.runPosted()
	}
	target.sends("HELLO 3\r\n")
	target.client.takeOutput()
	f.sends("HELLO 3\r\nCLIENT TRACKING ON REDIRECT 2\r\n")
	exchange()
	f.acceptDedicatedRESP3()
	f.newestSends("+OK\r\n" + invalidationOf("first"))
	long := invalidationOf(strings.Repeat("k", 1<<20))
	for range 12 {
		if f.newestSends(long); count(f.core, "redirectedBytes") > 4<<20 {
			t.Fatalf("%d bytes wait", count(f.core, "redirectedBytes"))
		}
	}
	f.newestSends(invalidationOf("last"))
	exchange()
	exchange()
	target.gets(invalidationOf("first") + string(tracking.InvalidateAll) + invalidationOf("last"))
	if count(f.core, "redirectedBytes") != 0 {
		t.Errorf("%d bytes are still counted", count(f.core, "redirectedBytes"))
	}
}

// A request that times out before the handshake is never sent.
func TestConnectionThatMissedItsCLIENTTRACKINGIsNotUsed(t *testing.T) {
	f := newPoolScene(t, 1)
	f.sends("HELLO 3\r\n")
	f.client.takeOutput()
	f.sends("CLIENT TRACKING ON\r\n")
	f.runsFor(2 * time.Second)
	f.expectsDedicated(0, 0, 0)
	f.gets("+OK\r\n" + string(tracking.InvalidateAll))
}
