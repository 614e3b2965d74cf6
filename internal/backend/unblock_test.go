package backend

import (
	"strings"
	"testing"
	"time"
)

const replyUnblocked = "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"

// worker is a Receiver that implements Resumer.
type worker struct{ *testLoop }

func (worker) Rest() ([]byte, time.Duration) { return nil, NoTimeout }

// addWorker returns the connection of a client that blocks with the request number seq.
func (l *testLoop) addWorker(seq uint64) (*Dedicated, *testPeer) {
	d := l.server.Dedicated(2, 0, anyHolder{})
	peer := l.ready(100+int(seq), "r1")
	d.SendBlocking(worker{l}, seq, request("BLPOP k 0"), true, NoTimeout)
	return d, peer
}

func TestDrainGoesOnWhileWorkersAreBeingUnblocked(t *testing.T) {
	l := newTestLoop(t)
	l.server.opt.Dedicated = 20
	var peers []*testPeer
	for seq := range uint64(11) {
		_, peer := l.addWorker(seq)
		peers = append(peers, peer)
	}
	l.server.DrainDedicated()
	for seq, peer := range peers[:10] {
		l.advance(200 * time.Millisecond)
		peer.send(replyUnblocked)
		l.expect(uint64(seq), replyUnblocked+".")
	}
	if l.advance(500 * time.Millisecond); !peers[10].aborted {
		t.Error("the drain goes on without progress")
	}
}

func TestWorkerIsUnblockedAsSoonAsThereIsAPermit(t *testing.T) {
	l := newTestLoop(t)
	permit := &Permit{Clock: l.Elapsed}
	l.server.opt.Dedicated, l.server.opt.Permit = 1, permit
	permit.Set(l.Elapsed() + time.Hour)
	permit.Await(l.Elapsed() + time.Hour)
	l.server.Conn(2, 0)
	shared := l.ready(7, "r1")
	l.addWorker(1)
	l.endIteration()
	permit.Set(0)
	l.server.DrainDedicated()
	l.endIteration()
	permit.Set(l.Elapsed() + time.Hour)
	l.advance(permitPoll)
	if l.endIteration(); !strings.Contains(shared.received, "UNBLOCK") {
		t.Errorf("the shared connection has sent %q", shared.received)
	}
}

func TestOnlyADrainsOwnUnblockingNeedsNoEcho(t *testing.T) {
	for _, c := range []struct {
		drains      bool
		reply, want string
	}{{true, replyUnblocked, replyUnblocked + "."}, {false, replyUnblocked, ""}, {true, "*2\r\n$1\r\nk\r\n$1\r\nj\r\n", ""}} {
		g := newGateScene(t)
		_, peer := g.addWorker(1)
		if c.drains {
			g.server.DrainDedicated()
		}
		peer.send(c.reply)
		g.expect(1, c.want)
	}
}

// Thousands of workers can lose their connections at once, so each must not send the kills of all the others.
func TestWorkerWhoseReplyIsHeldSendsNoKills(t *testing.T) {
	g := newGateScene(t)
	held, peer := g.addWorker(1)
	other, _ := g.addWorker(2)
	peer.send("*-1\r\n")
	peer.barrier()
	if other.Close(); peer.received != "" || !held.Stale() {
		t.Errorf("the connection has sent %q, and is stale: %v", peer.received, held.Stale())
	}
}
