package proxy

import (
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/router"
)

// newReplicaReadScene returns a client of a node whose replica answers reads, and the connections to both servers.
func newReplicaReadScene(t *testing.T) (sc *scene, opt *backend.Options, primary, replica ioloop.Handler) {
	core, loop := newUnconnectedCore(t, router.Pool{}, 1, nil)
	opt, primary = core.Backends[0], loop.dialled[0]
	opt.Reads = backend.ReadsReplica
	core.Servers.Server(0).Replicate(&backend.Replication{ReadsPass: true, Readable: []backend.Replica{{Address: "r", RunID: "x"}}})
	core.Servers.Server(0).Readers()[0].Conn(2, 0)
	replica = loop.dialled[len(loop.dialled)-1]
	replica.Opened(&fakeConn{}, nil)
	replica.Data([]byte(handshakeReplies))
	primary.Opened(&fakeConn{}, nil)
	primary.Data([]byte(handshakeReplies))
	sc = &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}
	sc.s.Opened(sc.client, nil)
	return sc, opt, primary, replica
}

func TestReadThatHasFailedOnAReplicaOnlyExcusesAPrimaryThatAnswers(t *testing.T) {
	sc, opt, primary, replica := newReplicaReadScene(t)
	sc.sends("HGETALL k\r\n")
	replica.Closed(nil)
	if sc.runIteration(); opt.Facts.Slow() {
		t.Fatal("a primary that may be dead is excused")
	}
	primary.Data([]byte("+PONG\r\n"))
	if sc.runIteration(); !opt.Facts.Slow() {
		t.Error("the read excuses no silence")
	}
	primary.Data([]byte("*0\r\n"))
	sc.gets("*0\r\n")
}

func TestReadWhoseLateReplyFromAReplicaIsDiscardedExcusesThePrimary(t *testing.T) {
	for took, excuses := range map[time.Duration]bool{0: false, 500 * time.Millisecond: true} {
		sc, opt, primary, replica := newReplicaReadScene(t)
		sc.sends("HGETALL k\r\n")
		sc.loop.now = sc.loop.now.Add(took)
		replica.Data([]byte("-MASTERDOWN\r\n"))
		if sc.runIteration(); excuses {
			primary.Data([]byte("+PONG\r\n"))
			sc.runIteration()
		}
		if opt.Facts.Slow() != excuses {
			t.Errorf("after %v at the replica, the read excuses the primary: %v", took, !excuses)
		}
		primary.Data([]byte("*0\r\n"))
		sc.gets("*0\r\n")
	}
}

func TestReadThatHasSilencedAReplicaAndThePrimaryIsNotSentAgain(t *testing.T) {
	for atReplica, fails := range map[time.Duration]bool{0: false, 500 * time.Millisecond: true} {
		sc, opt, primary, replica := newReplicaReadScene(t)
		sc.core.Waits, opt.Wait, opt.Slow = true, time.Minute, time.Minute
		sc.sends("HGETALL k\r\n")
		sc.runsFor(atReplica)
		replica.Closed(nil)
		sc.runIteration()
		primary.Data([]byte("+PONG\r\n"))
		sc.runsFor(2 * time.Second)
		primary.Closed(nil)
		sc.runIteration()
		if got := sc.client.takeOutput(); strings.HasPrefix(got, "-ERR this read may be") != fails {
			t.Errorf("after %v at the replica, the client gets %q", atReplica, got)
		}
	}
}
