package backend

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// receiptScene is a write, with number 1, whose reply waits while the replica reads its stream.
type receiptScene struct {
	*gateScene
	echo  string
	asked *testPeer
	read  int
	// keepsUp is set if the replica executes all that it reads, and linkIsDead if the probes of the link get no answer.
	keepsUp, linkIsDead bool
}

func newReceiptScene(t *testing.T, minCopies int) *receiptScene {
	s := &receiptScene{gateScene: newGateScene(t), read: 1}
	s.server.Replicate(&Replication{Term: 1, Awaited: []Replica{replicaX}, MinCopies: minCopies})
	s.write(s.c, 1)
	s.echo = s.primary.barrier()
	s.primary.send(":1\r\n:0\r\n")
	return s
}

// run lets the replica read rate bytes per second until the reply is given up, and returns how long it has run.
func (s *receiptScene) run(d time.Duration, rate int) (took time.Duration) {
	for ; took < d && !s.primary.aborted; took += tick {
		s.read += rate / int(time.Second/tick)
		if s.advance(tick); !s.linkIsDead && strings.Contains(s.x.received, "PING") {
			s.x.received = ""
			s.x.send("*2\r\n$4\r\npong\r\n$0\r\n\r\n")
		}
		if s.asked == nil && len(s.dials) > 0 && !s.primary.aborted {
			s.asked = s.acceptDial()
			s.asked.replyHandshake(9, "x")
		}
		if s.asked != nil && strings.Contains(s.asked.received, "replication") {
			executed := 1
			if s.keepsUp {
				executed = s.read
			}
			text := fmt.Sprintf("slave_read_repl_offset:%d\r\nslave_repl_offset:%d\r\n", s.read, executed)
			s.asked.received = ""
			s.asked.sendInPieces(fmt.Sprintf("$%d\r\n%s\r\n", len(text), text), 16)
		}
	}
	return took
}

func TestReplyWaitsForANeededReplicaThatIsReceiving(t *testing.T) {
	s := newReceiptScene(t, 2)
	if took := s.run(4*minHold, 1<<20); s.primary.aborted || s.server.opt.Facts.IsMute(replicaX.Address) {
		t.Fatalf("the replica is given up after %v", took)
	}
	s.expect(1, "")
	s.x.send(s.echo)
	s.expect(1, ":1\r\n.")
}

func TestOverdueWriteWaitsForNoReceivingReplica(t *testing.T) {
	s := newReceiptScene(t, 2)
	s.c.overdue++
	if took := s.run(maxExcuse, 1<<20); took > 2*muteAfter+time.Second {
		t.Errorf("the server refuses requests for %v", took)
	}
}

func TestWaitForAReceivingReplicaIsBounded(t *testing.T) {
	for name, c := range map[string]struct {
		minCopies, rate int
		prepare         func(*receiptScene)
		want            time.Duration
	}{
		"one copy is enough": {1, 1 << 20, func(*receiptScene) {}, minHold},
		"it never ends":      {2, 1 << 20, func(*receiptScene) {}, minHold + maxExcuse},
		"it trickles":        {2, minRate / 2, func(*receiptScene) {}, 2 * minHold},
		"it stops":           {2, 0, func(s *receiptScene) { s.run(10*time.Second, 1<<20) }, minHold},
		"it has caught up":   {2, 1 << 20, func(s *receiptScene) { s.keepsUp = true }, minHold},
		"the link is dead":   {2, 1 << 20, func(s *receiptScene) { s.linkIsDead = true }, minHold},
	} {
		s := newReceiptScene(t, c.minCopies)
		c.prepare(s)
		if took := s.run(2*maxExcuse, c.rate); (took - c.want).Abs() > time.Second {
			t.Errorf("%s: the reply is given up after %v, want %v", name, took, c.want)
		}
	}
}
