package health

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/pace"
)

// A server stands still for 0.8 s of each second, so each regular probe times out.
func TestServerThatAnswersBetweenTheProbesStaysUp(t *testing.T) {
	const timeout, runsAfter = 500 * time.Millisecond, 800 * time.Millisecond
	d := NewDetector(1, usual, start, func() float64 { return 0.5 })
	first, _ := d.Next()
	for now := first; now.Before(start.Add(time.Minute)); {
		d.Due(now)
		outcome, took := silent(now), timeout
		if left := runsAfter - now.Sub(first)%time.Second; left < timeout {
			outcome, took = healthy(now), max(left, 0)
			first = now.Add(usual.Interval) // the next stall begins with the next probe
		}
		if change, changed := d.Probed(now.Add(took), 0, outcome, false); changed {
			t.Fatalf("after %v, the server is %v", now.Sub(start), change.State)
		}
		now, _ = d.Next()
	}
}

// The server takes a connection only after two probes have timed out.
func TestSlowHandshakeOutlastsItsProbe(t *testing.T) {
	var dials atomic.Int64
	takes := make(chan struct{})
	address := fakeServer(t, func(conn redcon.Conn, _ []string) {
		<-takes
		conn.WriteError("ERR unknown command")
	})
	p := NewProber(pace.Real{}, Target{Timeout: 500 * time.Millisecond, Dial: func(ctx context.Context) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}})
	defer p.Close()
	p.wasSilent = true // the client library sometimes dials twice in the probe that finds this
	for range 2 {
		if got := p.Probe(t.Context()); !isSilence(got) {
			t.Errorf("the outcome is %+v", got)
		}
	}
	close(takes)
	for giveUp := time.Now().Add(testTimeout); isSilence(p.Probe(t.Context())); {
		if time.Now().After(giveUp) {
			t.Fatal("no probe gets an answer")
		}
	}
	if dials.Load() != 1 {
		t.Errorf("the server gets %d connections, want one", dials.Load())
	}
}

// The server answers the greeting only after a probe has timed out, and nothing after that.
func TestHandshakeThatMakesProgressExcusesAFewProbes(t *testing.T) {
	const timeout = 300 * time.Millisecond
	answers := make(chan struct{}, 1)
	address := fakeServer(t, func(conn redcon.Conn, _ []string) {
		<-answers
		conn.WriteError("ERR unknown command")
	})
	defer close(answers)
	p := NewProber(pace.Real{}, Target{Network: "tcp", Address: address, Timeout: timeout})
	defer p.Close()
	p.wasSilent = true
	if got := p.Probe(t.Context()); !isSilence(got) {
		t.Fatalf("without any answer, the outcome is %+v", got)
	}
	answers <- struct{}{}
	for giveUp := time.Now().Add(testTimeout); p.Probe(t.Context()).Kind != Busy; {
		if time.Now().After(giveUp) {
			t.Fatal("the answer to the greeting excuses no probe")
		}
	}
	if got := p.Probe(t.Context()); !isSilence(got) {
		t.Errorf("one answer excuses a second probe: %+v", got)
	}
	for excused := 1; excused <= maxExcused; excused++ {
		if got := p.excuse(Outcome{Failed, isSilent}, true); isSilence(got) != (excused == maxExcused) {
			t.Errorf("after %d excuses, the outcome is %+v", excused, got)
		}
	}
}

// frozenConn is a connection of a process that stands still during its first read.
type frozenConn struct {
	net.Conn
	stall time.Duration
}

func (c *frozenConn) Read(b []byte) (int, error) {
	time.Sleep(c.stall)
	c.stall = 0
	return c.Conn.Read(b)
}

func TestStandstillOfThisProcessDoesNotFailAProbe(t *testing.T) {
	const timeout = 500 * time.Millisecond
	for name, c := range map[string]struct {
		stall, answer    time.Duration
		hasFailed, reads bool
	}{
		"the server is late":                {0, 600 * time.Millisecond, false, false},
		"the answer has arrived meanwhile":  {time.Second, 100 * time.Millisecond, true, true},
		"the server has stood still, too":   {time.Second, 1300 * time.Millisecond, false, true},
		"it has also missed the last probe": {time.Second, 1300 * time.Millisecond, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			own, server := net.Pipe()
			written := make(chan struct{})
			time.AfterFunc(c.answer, func() {
				defer close(written)
				_, _ = server.Write([]byte("+")) // fails if nobody reads it
			})
			p := NewProber(pace.Real{}, Target{Timeout: timeout})
			p.hasFailed.Store(c.hasFailed)
			conn := &patientConn{Conn: &frozenConn{own, c.stall}, probing: p.target.probing}
			if err := conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) == c.reads {
				t.Errorf("%s: the read ends with %v", name, err)
			}
			_ = own.Close()
			<-written
		})
	}
}
