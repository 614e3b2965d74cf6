package health

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/pace"
)

func pausing(time.Time) Outcome { return Outcome{Failed, pausesWrites} }

func TestServerThatPausesWritesIsDownFromSixSecondsUntilThePauseEnds(t *testing.T) {
	c := newSimulation(t, usual)
	c.slow = true // a paused script is pending
	for range 3 {
		c.server = pausing
		c.pass(maxPause - 100*time.Millisecond)
		c.server = healthy
		c.pass(usual.Interval)
	}
	c.expect(Up, 0)
	c.server = pausing
	c.pass(maxPause + usual.Interval + 100*time.Millisecond)
	c.expect(Down, 1)
	c.pass(time.Minute)
	c.expect(Down, 1)
	c.server = healthy
	c.pass(2 * usual.Interval)
	c.expect(Up, 2)
}

func TestSilentServerStaysDownIfItThenPausesWrites(t *testing.T) {
	c := newSimulation(t, usual)
	c.server = silent
	c.pass(5 * time.Second)
	c.server = pausing
	c.pass(time.Minute)
	if c.expect(Down, 2); c.changes[1].Reason != pausesWrites {
		t.Errorf("the reason is %q", c.changes[1].Reason)
	}
}

func TestProbeTellsAPauseFromARefusedWrite(t *testing.T) {
	var pauses atomic.Bool
	address := fakeServer(t, func(conn redcon.Conn, args []string) {
		switch args[0] {
		case "ping":
			conn.WriteString("PONG")
		case "info":
			conn.WriteBulkString("run_id:r1\r\n")
		case "hdel":
			if !pauses.Load() {
				conn.WriteError("NOPERM no permissions to run 'hdel'")
			}
		default:
			conn.WriteError("ERR unknown command")
		}
	})
	p := NewProber(pace.Real{}, Target{Network: "tcp", Address: address, Timeout: 100 * time.Millisecond, UnusedKey: "k"})
	defer p.Close()
	for _, want := range []Outcome{{Kind: OK}, {Failed, pausesWrites}, {Failed, pausesWrites}, {Kind: OK}} {
		pauses.Store(want.Kind == Failed)
		got := p.Probe(t.Context())
		for giveUp := time.Now().Add(testTimeout); Silent(got.Reason) && time.Now().Before(giveUp); { // on a busy machine
			got = p.Probe(t.Context())
		}
		if got != want {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}
}
