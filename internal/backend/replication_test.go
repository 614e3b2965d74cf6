package backend

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/resp"
)

var (
	replicaX = Replica{Address: "127.0.0.1:7003", RunID: "x"}
	replicaY = Replica{Address: "127.0.0.1:7004", RunID: "y"}
)

// gateScene is a ready shared connection to a primary whose replies wait for replicaX.
type gateScene struct {
	*testLoop
	c          *Conn
	primary, x *testPeer
}

func newGateScene(t *testing.T) *gateScene {
	g := &gateScene{testLoop: newTestLoop(t)}
	g.server.opt.Dedicated = 2
	g.c = g.server.Conn(2, 0)
	g.primary = g.ready(7, "r1")
	g.await(replicaX)
	g.x = g.acceptLink("x")
	return g
}

func (l *testLoop) await(replicas ...Replica) {
	l.server.Replicate(&Replication{Term: 1, Awaited: replicas})
}

// acceptLink accepts the dial of a link as the process with this run id, and confirms its subscription if it asks for one.
func (l *testLoop) acceptLink(runID string) *testPeer {
	l.t.Helper()
	peer := l.acceptDial()
	peer.received = ""
	info := "run_id:" + runID + "\r\n"
	peer.send(fmt.Sprintf("+OK\r\n$%d\r\n%s\r\n", len(info), info))
	if strings.Contains(peer.received, "SSUBSCRIBE") {
		peer.send("*3\r\n$10\r\nssubscribe\r\n$1\r\nc\r\n:1\r\n")
	}
	peer.received = ""
	return peer
}

// barriers ends the iteration, and returns the echoes for the barriers that the primary has received since the last call.
func (p *testPeer) barriers() (echoes []string) {
	p.loop.endIteration()
	for rest := []byte(p.received); len(rest) > 0; {
		var one []byte
		one, rest, _ = resp.Element(rest)
		if strings.Contains(string(one), "SPUBLISH") {
			echoes = append(echoes, strings.Replace(string(one), "SPUBLISH", "smessage", 1))
		}
	}
	p.received = ""
	return echoes
}

// barrier is barriers for exactly one.
func (p *testPeer) barrier() (echo string) {
	p.loop.t.Helper()
	echoes := p.barriers()
	if len(echoes) != 1 {
		p.loop.t.Fatalf("barriers: %q, want one", echoes)
	}
	return echoes[0]
}

// block sends a BLPOP on a new dedicated connection.
func (g *gateScene) block(seq uint64) (*Dedicated, *testPeer) {
	d := g.server.Dedicated(2, 0, &testHolder{})
	peer := g.ready(8, "r1")
	d.SendBlocking(g, seq, request("BLPOP k 0"), true, NoTimeout)
	return d, peer
}

func TestRepliesWaitForTheEchoOfTheirBatch(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	g.read(g.c, 2)
	first := g.primary.barrier()
	g.write(g.c, 3)
	second := g.primary.barrier()
	g.primary.sendInPieces(":1\r\n$1\r\n1\r\n:0\r\n-ERR no\r\n:0\r\n", 3)
	g.expect(1, "")
	g.x.send(first)
	g.expect(1, ":1\r\n.")
	g.expect(2, "$1\r\n1\r\n.")
	g.expect(3, "")
	g.x.send(second)
	g.expect(3, "-ERR no\r\n.")
	if more := g.primary.barriers(); len(more) > 0 || g.c.InFlight() > 0 {
		t.Errorf("further barriers %q, and %d pending requests", more, g.c.InFlight())
	}
}

func TestEchoOfAnotherConnectionConfirmsNothing(t *testing.T) {
	g := newGateScene(t)
	other := g.server.Conn(2, 1)
	otherPeer := g.acceptDial()
	otherPeer.replyHandshake(8, "r1")
	otherPeer.send("+OK\r\n")
	g.write(g.c, 1)
	g.write(other, 2)
	echo := otherPeer.barrier()
	g.primary.send(":1\r\n:0\r\n")
	g.x.send(echo)
	otherPeer.send(":2\r\n")
	g.expect(1, "")
	g.expect(2, ":2\r\n.")
}

func TestPendingRequestWaitsForAReplicaThatBecomesAwaited(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	g.x.send(g.primary.barrier())
	g.await(replicaX, replicaY)
	g.primary.send(":1\r\n:0\r\n")
	g.expect(1, "")
	y := g.acceptLink("y")
	g.advance(0)
	y.send(g.primary.barrier())
	g.expect(1, ":1\r\n.")
}

func TestLinkRefusesAnotherProcess(t *testing.T) {
	g := newGateScene(t)
	g.x.close()
	if restarted := g.acceptLink("other"); !restarted.aborted {
		t.Error("the link uses a replica that has restarted")
	}
}

func TestLateEchoIsAskedForAgain(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	g.primary.barrier()
	g.primary.send(":1\r\n:0\r\n")
	g.advance(lateEcho)
	g.x.send(g.primary.barrier())
	g.expect(1, ":1\r\n.")
}

func TestDropReleasesRepliesThatAreHeldBeyondTheirDeadline(t *testing.T) {
	g := newGateScene(t)
	suspected := false
	g.server.opt.Suspect = func(bool) { suspected = true }
	g.write(g.c, 1)
	g.primary.barrier()
	g.primary.send(":1\r\n:0\r\n")
	g.x.close()
	g.advance(3 * time.Second)
	g.write(g.c, 2)
	g.advance(time.Second + time.Second/2)
	g.await()
	g.expect(1, "")
	g.advance(time.Second / 2)
	g.expect(1, ":1\r\n.")
	if suspected || g.c.Refusal() != nil || g.primary.aborted {
		t.Errorf("suspected: %v, refusal: %v, closed: %v", suspected, g.c.Refusal(), g.primary.aborted)
	}
	g.advance(time.Second)
	if !g.primary.aborted {
		t.Error("the deadline of the second request still stands still")
	}
}

func TestWriteIsUncertainIfItsEchoNeverComes(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	g.primary.send(":1\r\n")
	g.advance(minHold)
	g.primary.deliverAbort()
	g.confirmKill(7, "r1")
	if got := g.outcome(1); !strings.HasPrefix(got, "!UNCERTAIN ") || !strings.Contains(got, replicaX.Address) {
		t.Errorf("got %q", got)
	}
}

func TestHeldReplyDoesNotPassWhenTheConnectionEnds(t *testing.T) {
	for name, end := range map[string]func(*gateScene){
		"crash":    func(g *gateScene) { g.primary.close() },
		"new term": func(g *gateScene) { g.server.Replicate(&Replication{Term: 2}) },
		"no copies": func(g *gateScene) {
			g.server.Replicate(&Replication{Term: 1, RefusesWrites: true, MinCopies: 2})
		},
	} {
		g := newGateScene(t)
		g.write(g.c, 1)
		g.primary.send(":1\r\n")
		end(g)
		g.advance(0)
		g.primary.deliverAbort()
		g.refuseWitness()
		if got := g.outcome(1); !strings.HasPrefix(got, "!UNCERTAIN ") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestReplyNeedsAPermitEvenWithoutAnAwaitedReplica(t *testing.T) {
	g := newGateScene(t)
	g.await()
	permit := &Permit{}
	permit.Set(Clock() + time.Hour)
	g.server.opt.Permit = permit
	g.write(g.c, 1)
	g.endIteration()
	permit.Set(0)
	g.primary.send(":1\r\n")
	g.advance(time.Second)
	g.expect(1, "")
	permit.Set(Clock() + time.Hour)
	g.advance(reviewInterval)
	g.expect(1, ":1\r\n.")
}

func TestReadsOnlyNeedThePermitIfReplicasAnswerReads(t *testing.T) {
	g := newGateScene(t)
	g.server.opt.Reads = ReadsAny
	g.server.Replicate(&Replication{Term: 1, Awaited: []Replica{replicaX}, ReadsPass: true})
	g.read(g.c, 1)
	if echoes := g.primary.barriers(); len(echoes) > 0 {
		t.Errorf("barriers for a read: %q", echoes)
	}
	g.write(g.c, 2)
	g.primary.send("$-1\r\n:1\r\n")
	g.expect(1, "$-1\r\n.")
	g.expect(2, "")
}

// The first token is refused, so one echo ends the inspection of both replies.
func TestEachReplyOfAnInspectionPassesTheGate(t *testing.T) {
	l, c, primary := newTokenLoop(t)
	l.await(replicaX)
	x := l.acceptLink("x")
	c.Send(l, 1, hpersist, true, false)
	x.send(primary.barrier())
	c.Send(l, 2, hpersist, true, false)
	received := primary.received
	second := primary.barrier()
	primary.received = received
	primary.send(":1\r\n" + busy + ":0\r\n:2\r\n" + primary.takeEchoes()[0])
	l.expect(2, "")
	x.send(second)
	l.expect(1, ":1\r\n.")
	l.expect(2, ":2\r\n.")
}

func TestBlockingRequestGetsItsBarrierAfterItsReply(t *testing.T) {
	g := newGateScene(t)
	d, peer := g.block(1)
	if echoes := peer.barriers(); len(echoes) > 0 || !d.Blocked() {
		t.Fatalf("barriers: %q, blocked: %v", echoes, d.Blocked())
	}
	peer.send("*-1\r\n")
	g.expect(1, "")
	g.x.send(peer.barrier())
	g.expect(1, "*-1\r\n.")
	d.Return()
	if peer.aborted {
		t.Error("a pending barrier has cost the connection")
	}
}

func TestReplyBeforeABlockingRequestIsConfirmedOnTheSharedConnection(t *testing.T) {
	g := newGateScene(t)
	d := g.server.Dedicated(2, 0, &testHolder{})
	peer := g.ready(8, "r1")
	d.Conn().Send(g, 1, request("CLIENT CACHING yes"), false, false)
	d.SendBlocking(g, 2, request("BLPOP k 0"), true, NoTimeout)
	if echoes := peer.barriers(); len(echoes) > 0 {
		t.Fatalf("barriers behind a blocking request: %q", echoes)
	}
	peer.send("+OK\r\n")
	g.x.send(g.primary.barrier())
	g.expect(1, "+OK\r\n.")
	peer.send("*-1\r\n")
	g.expect(2, "")
}

func TestPushDoesNotOvertakeAHeldReply(t *testing.T) {
	g := newGateScene(t)
	h := &testHolder{}
	d := g.server.Dedicated(2, 0, h)
	peer := g.ready(8, "r1")
	g.read(d.Conn(), 1)
	echo := peer.barrier()
	peer.send(">1\r\n+early\r\n$-1\r\n>1\r\n+late\r\n")
	if len(h.pushes) != 1 {
		t.Errorf("before the echo: %q", h.pushes)
	}
	g.x.send(echo)
	if len(h.pushes) != 2 {
		t.Errorf("after the echo: %q", h.pushes)
	}
}

func TestDrainWaitsForHeldReplies(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	drained := false
	g.server.Drain(AllDatabases, func() { drained = true })
	echo := g.primary.barrier()
	g.primary.send(":1\r\n+PONG\r\n:0\r\n")
	if drained {
		t.Error("drained before the echo")
	}
	g.x.send(echo)
	if !drained {
		t.Error("not drained after the echo")
	}
}

func TestWritesAreRefusedWithoutEnoughCopies(t *testing.T) {
	g := newGateScene(t)
	g.server.Replicate(&Replication{Term: 1, RefusesWrites: true, MinCopies: 2})
	g.write(g.c, 1)
	g.c.SendMulti(g, 2, request("MULTI"), true)
	g.c.SendQueued(g, 3, request("INCR k"), false)
	g.c.Send(g, 4, request("EXEC"), true, false)
	_, blocked := g.block(5)
	const want = `!NOREPLICAS node "b" (127.0.0.1:7002) of pool "main" has fewer than 2 servers in sync (min_copies), ` +
		`so it refuses writes: bring a replica back, or lower min_copies`
	for seq := range uint64(5) {
		g.expect(seq+1, want)
	}
	if sent := g.primary.received + blocked.received; sent != "" {
		t.Errorf("the server got %q", sent)
	}
	g.read(g.c, 6)
	g.c.Send(g, 7, request("PUBLISH c m"), true, false)
	g.primary.send("$-1\r\n:0\r\n")
	g.expect(6, "$-1\r\n.")
	g.expect(7, ":0\r\n.")
}

func TestGateAllocatesNothing(t *testing.T) {
	g := newGateScene(t)
	g.c.conn = quietConn{g.primary}
	link := g.server.gate.links[0].conn.conn
	read, replies := []byte(get), []byte("$-1\r\n:0\r\n")
	var echo []byte
	allocations := testing.AllocsPerRun(100, func() {
		g.c.Send(discard{}, 0, read, false, false)
		g.server.gate.sendBarriers()
		g.atEnd = g.atEnd[:0]
		g.c.Data(replies)
		echo = append(echo[:0], g.server.gate.buffer...)
		copy(echo[len("*3\r\n$8\r\n"):], "smessage")
		link.Data(echo)
	})
	if allocations > 0 || g.c.InFlight() > 0 {
		t.Errorf("%v allocations, and %d pending requests", allocations, g.c.InFlight())
	}
}

// quietConn forgets its output.
type quietConn struct{ *testPeer }

func (quietConn) Write([]byte) {}
