package backend

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/metric"
)

func (l *testLoop) expectWaits(want ...metric.Wait) {
	l.t.Helper()
	if got := l.server.Waits(); !slices.Equal(got, want) {
		l.t.Errorf("the waits are %+v, want %+v", got, want)
	}
}

func TestHeldRepliesAreWaitsForTheirReplica(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	g.write(g.c, 2)
	echo := g.primary.barrier()
	g.primary.send(":1\r\n:2\r\n:0\r\n")
	g.advance(metric.LongWait / 2)
	g.expectWaits()
	g.advance(metric.LongWait / 2)
	g.expectWaits(metric.Wait{Cause: metric.WaitReplica, Replica: replicaX.Address, Commands: 2, Oldest: metric.LongWait})
	g.await()
	g.x.send(echo)
	g.advance(reviewInterval)
	g.expectWaits()
}

func TestBlockedCommandOnlyWaitsWhileItsReplyIsHeld(t *testing.T) {
	g := newGateScene(t)
	_, peer := g.block(1)
	g.advance(3 * time.Second)
	g.expectWaits()
	peer.send("*2\r\n$1\r\nk\r\n$1\r\nv\r\n")
	g.expectWaits()
	g.advance(time.Second)
	g.expectWaits(metric.Wait{Cause: metric.WaitReplica, Replica: replicaX.Address, Commands: 1, Oldest: time.Second})
}

func TestMissingPermitComesBeforeOtherObstacles(t *testing.T) {
	l := newTestLoop(t)
	l.server.Hold()
	if got := l.server.Obstacle(metric.WaitQueue); got != metric.WaitHeld {
		t.Errorf("a held server has the obstacle %s", got)
	}
	l.server.opt.Permit = &Permit{}
	if got := l.server.Obstacle(metric.WaitQueue); got != metric.WaitPermit {
		t.Errorf("a server without a permit has the obstacle %s", got)
	}
}
