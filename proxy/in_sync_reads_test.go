package proxy

import (
	"testing"

	"ringmain/internal/backend"
	"ringmain/router"
)

func TestReadThatHasFailedOnAReplicaOnlyExcusesAPrimaryThatAnswers(t *testing.T) {
	core, loop := newUnconnectedCore(t, router.Pool{}, 1, nil)
	opt, primary, toPrimary := core.Backends[0], loop.dialled[0], &fakeConn{keep: true}
	opt.Reads = backend.ReadsReplica
	core.Servers.Server(0).Replicate(&backend.Replication{ReadsPass: true, Readable: []backend.Replica{{Address: "r", RunID: "x"}}})
	core.Servers.Server(0).Readers()[0].Conn(2, 0)
	replica := loop.dialled[len(loop.dialled)-1]
	replica.Opened(&fakeConn{}, nil)
	replica.Data([]byte(handshakeReplies))
	primary.Opened(toPrimary, nil)
	primary.Data([]byte(handshakeReplies))
	sc := &scene{T: t, core: core, loop: loop, client: &fakeConn{keep: true}, s: core.NewSession(1, router.ByRoutes)}
	sc.s.Opened(sc.client, nil)

	sc.sends("HGETALL k\r\n")
	replica.Closed(nil)
	if sc.runIteration(); opt.Facts.Slow() {
		t.Fatal("a primary that may be dead is excused")
	}
	primary.Data([]byte("+PONG\r\n"))
	if sc.runIteration(); !opt.Facts.Slow() {
		t.Errorf("the read excuses no silence, and the primary has got %q", toPrimary.takeOutput())
	}
	primary.Data([]byte("*0\r\n"))
	sc.gets("*0\r\n")
}
