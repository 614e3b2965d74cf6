package simtest

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"time"

	"ringmain/health"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
	"ringmain/resp"
)

// probeTimeout is how long a probe waits for its reply.
const probeTimeout = 60 * time.Millisecond

// healthChecker runs the proxy's health checks: the real detector, with probes that send PING on a new connection
// each.
type healthChecker struct {
	s        *scene
	loop     *sim.Loop
	detector *health.Detector
	timer    ioloop.Timer
	probes   map[int]*probe // the latest one for each server
	address  func(server int) string
	changed  func(server int, down string)
}

func (w *healthChecker) begin() { w.probeDue() }

// retire ends the checks of a server.
func (w *healthChecker) retire(server int) {
	delete(w.probes, server)
	w.detector.Retire(server)
}

// probeDue starts the probes that are due.
func (w *healthChecker) probeDue() {
	for _, i := range w.detector.Due(w.loop.Now()) {
		pr := &probe{w: w, server: i}
		w.probes[i] = pr
		w.loop.Dial(w.address(i), probeTimeout, pr)
		pr.timer = w.loop.After(probeTimeout, func() { pr.end(health.Outcome{Kind: health.Failed, Reason: "does not answer"}) })
	}
	w.schedule()
}

// schedule sets the timer for the next probe.
func (w *healthChecker) schedule() {
	if w.timer != nil {
		w.timer.Stop()
	}
	if at, ok := w.detector.Next(); ok {
		w.timer = w.loop.After(max(0, at.Sub(w.loop.Now())), w.probeDue)
	}
}

// suspect handles a report from the data path that a server may be down. It may be called on any loop.
func (w *healthChecker) suspect(server int, refused bool) {
	w.loop.Post(func() {
		w.detector.Suspect(w.loop.Now(), server, refused)
		w.schedule()
	})
}

// probed passes the outcome of a probe to the detector, and tells the controller if the server is
// up or down now.
func (w *healthChecker) probed(server int, o health.Outcome) {
	change, changed := w.detector.Probed(w.loop.Now(), server, o, false)
	if changed {
		w.s.w.Logf("health", "server %d is %v: %s", server, change.State, change.Reason)
		down := ""
		if change.State == health.Down {
			down = change.Reason
		}
		w.changed(server, down)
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
	switch {
	case !bytes.HasPrefix(b, []byte("+PONG")):
		p.end(health.Outcome{Kind: health.Failed, Reason: "is loading its data"})
	case p.findsReplica():
		p.end(health.Outcome{Kind: health.Failed, Reason: "is a replica, where a primary is expected"})
	default:
		p.end(health.Outcome{Kind: health.OK})
	}
	return len(b)
}

// findsReplica stands for the ROLE of a real probe.
func (p *probe) findsReplica() bool {
	return slices.ContainsFunc(p.w.s.servers, func(s *server) bool { return s.Address() == p.conn.RemoteAddr() && s.Primary() != "" })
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
	if p.w.probes[p.server] == p {
		p.w.probed(p.server, o)
	}
}
