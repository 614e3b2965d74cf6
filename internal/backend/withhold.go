package backend

import "time"

// A permit can expire between the moment when requests are accepted and the end of that iteration, if the process stands still. They
// must not be sent then. Closing the connection would prevent that, but would also cost the replies to all earlier requests. So a
// connection keeps its output until the permit has been checked, and *withholds* it if the permit has expired. The next permit
// releases it, provided that the loop still follows the same plan: the requests would then be sent to the same place again.

const (
	// maxStagedRequest is the size in bytes from which a request is not copied, and so cannot be withheld.
	maxStagedRequest = bulkValue
	// keptStaged is the size in bytes up to which a shared connection keeps its memory for staged output.
	keptStaged = 64 << 10
	// maxWithheld is how long after the end of its permit output may still be released. A client that waits for longer may have given up,
	// and written through another proxy.
	maxWithheld = 5 * time.Second
)

// staging is the output of a connection that waits for a check of the permit.
type staging struct {
	active   bool // output goes to bytes
	withheld bool // the check has failed
	bytes    []byte
	// The permit under which the withheld output was accepted: its end by Clock, and Server.plans.
	until time.Duration
	plans uint64
}

// NewPlan must be called whenever the loop follows another plan, before it gets a permit for that. Withheld requests then fail.
func (s *Server) NewPlan() { s.plans++ }

// output passes bytes to the ready connection, or stages them.
func (c *Conn) output(b []byte) {
	if st := &c.staging; st.active && (len(b) < maxStagedRequest || st.withheld) {
		st.bytes = append(st.bytes, b...)
		return
	}
	c.unstage()
	c.conn.Write(b)
}

// outputPieces is output for pieces that the caller gives up.
func (c *Conn) outputPieces(pieces [][]byte) {
	if c.staging.withheld {
		for _, b := range pieces {
			c.output(b)
		}
		return
	}
	c.unstage()
	c.conn.WritePieces(pieces)
}

// unstage passes the staged output to the ready connection. Further output follows it directly.
func (c *Conn) unstage() {
	st := &c.staging
	if !st.active {
		return
	}
	if len(st.bytes) > 0 {
		c.conn.Write(st.bytes)
	}
	st.active, st.withheld, st.bytes = false, false, st.bytes[:0]
	if cap(st.bytes) > keptStaged || c.dedicated != nil {
		st.bytes = nil
	}
}

// unsent returns how many bytes of output the kernel has not accepted. c.conn must not be nil.
func (c *Conn) unsent() int { return len(c.staging.bytes) + c.conn.Buffered() }

// withhold is called when the permit p has expired before the requests that it has allowed were sent.
func (c *Conn) withhold(p *permitUse) {
	st := &c.staging
	if !st.active {
		c.abort(ReasonNoPermit, nil)
		return
	}
	st.withheld, st.until, st.plans = true, p.until, p.plans
	c.reviewWithheldLater()
}

func (c *Conn) reviewWithheldLater() {
	epoch := c.epoch
	c.server.loop.After(permitPoll, func() {
		if c.state == ready && c.epoch == epoch {
			c.reviewWithheld()
		}
	})
}

// Leaver is a Receiver whose client can disconnect.
type Leaver interface {
	// HasLeft reports whether the client has closed its connection, so that it may be repeating its commands elsewhere.
	HasLeft() bool
}

// withholdsAbandoned reports whether the withheld output has a write of a client that has left.
func (c *Conn) withholdsAbandoned() bool {
	sent := c.written - uint64(len(c.staging.bytes))
	for p := c.queue.tail; p > c.queue.head && c.queue.at(p-1).end > sent; p-- {
		e := c.queue.at(p - 1)
		if client, ok := e.to.(Leaver); ok && e.mayWrite && client.HasLeft() {
			return true
		}
	}
	return false
}

// reviewWithheld puts withheld output under a new permit, or closes the connection if none will do.
func (c *Conn) reviewWithheld() {
	s, st := c.server, &c.staging
	c.deadlines.standStill(s.loop.Elapsed())
	switch {
	case st.plans != s.plans || s.opt.Permit.now() >= st.until+maxWithheld || c.withholdsAbandoned():
		c.abort(ReasonNoPermit, nil)
	case s.permitted():
		st.withheld = false
		c.usePermit()
	case s.awaitsPermit():
		c.reviewWithheldLater()
	default:
		c.abort(ReasonNoPermit, nil)
	}
}
