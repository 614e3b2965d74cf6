package simtest

import (
	"bytes"
	"errors"
	"syscall"
	"time"

	"ringmain/health"
	"ringmain/internal/ioloop"
	"ringmain/resp"
)

// probeTimeout is how long a probe waits for its reply.
const probeTimeout = 60 * time.Millisecond

// healthChecker runs the proxy's health checks: the real detector, with probes that send PING on a new connection
// each.
type healthChecker struct {
	p        *incarnation
	detector *health.Detector
	timer    ioloop.Timer
}

func newHealthChecker(p *incarnation) *healthChecker {
	w := &healthChecker{p: p}
	w.detector = health.NewDetector(p.f.kind.servers, healthSettings, p.f.control().Now(), p.f.w.Rand().Float64)
	return w
}

func (w *healthChecker) begin() { w.probeDue() }

// probeDue starts the probes that are due.
func (w *healthChecker) probeDue() {
	loop := w.p.f.control()
	for _, i := range w.detector.Due(loop.Now()) {
		pr := &probe{w: w, server: i}
		loop.Dial(w.p.f.servers[i].Address(), probeTimeout, pr)
		pr.timer = loop.After(probeTimeout, func() { pr.end(health.Outcome{Kind: health.Failed, Reason: "does not answer"}) })
	}
	w.schedule()
}

// schedule sets the timer for the next probe.
func (w *healthChecker) schedule() {
	if w.timer != nil {
		w.timer.Stop()
	}
	if at, ok := w.detector.Next(); ok {
		loop := w.p.f.control()
		w.timer = loop.After(max(0, at.Sub(loop.Now())), w.probeDue)
	}
}

// suspect handles a report from the data path that a server may be down. It may be called on any loop.
func (w *healthChecker) suspect(server int, refused bool) {
	loop := w.p.f.control()
	loop.Post(func() {
		w.detector.Suspect(loop.Now(), server, refused)
		w.schedule()
	})
}

// probed passes the outcome of a probe to the detector, and tells the controller if the server is
// up or down now.
func (w *healthChecker) probed(server int, o health.Outcome) {
	change, changed := w.detector.Probed(w.p.f.control().Now(), server, o, false)
	if changed {
		w.p.f.w.Logf("health", "server %d is %v: %s", server, change.State, change.Reason)
		down := ""
		if change.State == health.Down {
			down = change.Reason
		}
		w.p.driver.healthChanged(server, down)
	}
	w.schedule()
}

// probe is one PING. It implements ioloop.Handler.
type probe struct {
	w      *healthChecker
	server int
	conn   ioloop.Conn
	timer  ioloop.Timer
	over   bool
}

func (p *probe) Opened(c ioloop.Conn, err error) {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		p.end(health.Outcome{Kind: health.Failed, Reason: "refuses connections"})
	case err != nil:
		p.end(health.Outcome{Kind: health.Failed, Reason: "is unreachable"})
	case p.over:
		c.Abort()
	default:
		p.conn = c
		c.Write(resp.AppendCommand(nil, "PING"))
	}
}

func (p *probe) Data(b []byte) int {
	if bytes.IndexByte(b, '\n') < 0 {
		return 0
	}
	if bytes.HasPrefix(b, []byte("+PONG")) {
		p.end(health.Outcome{Kind: health.OK})
	} else {
		p.end(health.Outcome{Kind: health.Failed, Reason: "is loading its data"})
	}
	return len(b)
}

func (p *probe) Drained()    {}
func (p *probe) HalfClosed() { p.conn.Abort() }
func (p *probe) Closed(error) {
	p.end(health.Outcome{Kind: health.Failed, Reason: "closes connections"})
}

// end reports the outcome of the probe. Only the first call counts.
func (p *probe) end(o health.Outcome) {
	if p.over {
		return
	}
	p.over = true
	p.timer.Stop()
	if p.conn != nil {
		p.conn.Abort()
	}
	p.w.probed(p.server, o)
}
