package backend

import (
	"math"
	"strings"
	"testing"
	"time"

	"ringmain/internal/metric"
)

const delayStep = 40 * time.Millisecond // two of them are less than lateEcho

// expectDelays checks the sums of the primary's own times and of each replica's delays, in multiples of delayStep.
func (g *gateScene) expectDelays(primary float64, replicas ...float64) {
	g.t.Helper()
	stats := g.server.Stats()
	expect := func(name string, h metric.Histogram, steps float64) {
		g.t.Helper()
		if got := h.Sum / delayStep.Seconds(); math.Abs(got-steps) > 0.01 || h.Count() == 0 {
			g.t.Errorf("%s: %.2f steps in %d observations, want %v", name, got, h.Count(), steps)
		}
	}
	expect("primary", stats.Replies, primary)
	for i, steps := range replicas {
		expect(stats.Replicas[i].Address, stats.Replicas[i].Delay, steps)
	}
}

func TestLateEchoCountsAgainstTheLastReplicaOnly(t *testing.T) {
	g := newGateScene(t)
	g.await(replicaX, replicaY)
	y := g.acceptLink("y")
	g.write(g.c, 1)
	echo := g.primary.barrier()
	g.primary.send(":1\r\n:0\r\n")
	g.x.send(echo)
	g.advance(2 * delayStep)
	y.send(echo)
	g.expectDelays(0, 0, 2)
	if total := g.server.Stats().Duration.Sum; total < delayStep.Seconds() {
		t.Errorf("the whole duration is %v s, so it lacks the hold", total)
	}
}

func TestPrimaryThatExecutesTheBarrierLateDoesNotBlameItsReplica(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	g.write(g.c, 2)
	echo := g.primary.barrier()
	g.primary.send(":1\r\n")
	g.advance(2 * delayStep)
	g.primary.send(":2\r\n:0\r\n")
	g.x.send(echo)
	g.expectDelays(2, 0)
}

func TestReplyBehindAHeldOneIsTimedByItsArrival(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	first := g.primary.barrier()
	g.primary.send(":1\r\n:0\r\n")
	g.write(g.c, 2)
	second := g.primary.barrier()
	g.advance(delayStep / 2)
	g.primary.send(":2\r\n:0\r\n")
	g.advance(delayStep + delayStep/2)
	g.x.send(first + second)
	g.expectDelays(0.5, 2+1.5)
}

func TestTimeInWhichTheGateStopsReadingIsNotThePrimarys(t *testing.T) {
	g := newGateScene(t)
	g.read(g.c, 1)
	g.read(g.c, 2)
	echo := g.primary.barrier()
	g.primary.send("+" + strings.Repeat("v", maxGated) + "\r\n")
	g.advance(2 * delayStep)
	g.x.send(echo)
	g.primary.send(":2\r\n:0\r\n")
	g.expectDelays(0, 2)
}

func TestTimeInABlockingCommandIsNoDelay(t *testing.T) {
	g := newGateScene(t)
	g.write(g.c, 1)
	g.x.send(g.primary.barrier())
	g.primary.send(":1\r\n:0\r\n")
	_, peer := g.block(2)
	g.advance(10 * delayStep)
	peer.send("*2\r\n$1\r\nk\r\n$1\r\nv\r\n")
	echo := peer.barrier()
	peer.send(":0\r\n")
	g.advance(delayStep)
	g.x.send(echo)
	g.expectDelays(0, 1)
}

func TestArrivalsOfALongHoldStayFew(t *testing.T) {
	g := newGateScene(t)
	g.read(g.c, 1)
	g.primary.send("$100000\r\n")
	for range 4000 {
		g.advance(time.Millisecond)
		g.primary.send("v")
	}
	if n := len(g.c.passage.delays.arrivals); n < 2 || n > 256 {
		t.Errorf("%d arrivals", n)
	}
}
