package simtest

import (
	"bytes"
	"slices"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/peers"
	"ringmain/internal/testkit/history"
	"ringmain/resp"
)

// wire is a connection from a process to a server. The network can delay its requests, even beyond its end, and a mutant can change
// its traffic.
type wire struct {
	ioloop.Handler
	ioConn
	r    *failoverRun
	p    *process
	to   *groupServer
	loop ioloop.Loop
	kind wireKind

	late     []byte // requests that are delayed
	closed   bool
	outlives bool // it was closed while requests were delayed

	// Only runs with a mutant use the other fields.
	pending [][]string // the requests without a reply
	channel string     // to which it subscribes
}

type wireKind int

const (
	forClients wireKind = iota
	forEchoes
	forControl
	forNotices
)

// stall delays the requests on wires.
type stall struct {
	hits  func(c *wire, requests []byte) bool
	until time.Duration
}

// tapOf returns the tap for the connections of a process's event loops, or for those of its rerouter.
func (r *failoverRun) tapOf(p *process, own bool) tap {
	return func(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
		r.dials++
		c := &wire{Handler: h, r: r, p: p, to: r.serverAt(address), loop: loop}
		if own {
			c.kind = forControl
		}
		return c
	}
}

// stall delays requests for a while.
func (r *failoverRun) stall(lasts time.Duration, hits func(c *wire, requests []byte) bool) {
	r.stalls = append(r.stalls, stall{hits, r.w.Now() + lasts})
}

func (c *wire) Opened(conn ioloop.Conn, err error) {
	if err != nil {
		c.Handler.Opened(nil, err)
		return
	}
	c.ioConn = conn
	c.r.wires = append(c.r.wires, c)
	c.Handler.Opened(c, nil)
}

func (c *wire) WritePieces(pieces [][]byte) { c.Write(bytes.Join(pieces, nil)) }

func (c *wire) Write(b []byte) {
	r := c.r
	switch {
	case c.kind == forClients && bytes.Contains(b, []byte("SSUBSCRIBE")):
		c.kind = forEchoes
	case c.kind == forControl && bytes.Contains(b[:min(len(b), 200)], []byte(peers.PlansName)):
		c.kind = forNotices
	}
	if r.mutant.isSet() {
		b = c.mutateRequests(b)
	}
	k := slices.IndexFunc(r.stalls, func(s stall) bool { return r.w.Now() < s.until && s.hits(c, b) })
	if k < 0 && c.late == nil {
		c.ioConn.Write(b)
		return
	}
	if c.late == nil {
		c.loop.After(r.stalls[k].until-r.w.Now(), c.release)
	}
	c.late = append(c.late, b...)
}

func (c *wire) release() {
	c.ioConn.Write(c.late)
	c.late = nil
	if c.closed {
		c.ioConn.CloseAfterFlush()
	}
}

func (c *wire) Abort() {
	if c.late == nil {
		c.ioConn.Abort()
		return
	}
	c.outlives = true
	if !c.closed {
		c.loop.AtEnd(func() { c.Handler.Closed(ioloop.ErrAborted) })
	}
	c.end()
}

// Buffered counts delayed requests as sent.
func (c *wire) Buffered() int {
	if c.outlives {
		return 0
	}
	return c.ioConn.Buffered()
}

func (c *wire) end() {
	c.closed = true
	c.r.wires = slices.DeleteFunc(c.r.wires, func(other *wire) bool { return other == c })
}

func (c *wire) HalfClosed() {
	if !c.closed {
		c.Handler.HalfClosed()
	}
}

func (c *wire) Closed(err error) {
	if !c.closed {
		c.end()
		c.Handler.Closed(err)
	}
}

func (c *wire) Data(b []byte) (used int) {
	if !c.r.mutant.isSet() && !c.closed {
		return c.Handler.Data(b)
	}
	for !c.closed {
		n, err := element(b[used:])
		if n == 0 || err != nil {
			return used
		}
		c.mutateReply(b[used : used+n])
		used += n
	}
	return len(b)
}

func (c *wire) mutateRequests(b []byte) (changed []byte) {
	for len(b) > 0 {
		n, _ := element(b)
		args := stringsIn(history.Parse(b[:n]))
		b = b[n:]
		if c.r.mutant.sends != nil {
			args = c.r.mutant.sends(c, args)
		}
		if args[0] == "SSUBSCRIBE" {
			c.channel = args[1]
		}
		c.pending = append(c.pending, args)
		changed = resp.AppendCommand(changed, args...)
	}
	return changed
}

func (c *wire) mutateReply(reply []byte) {
	var request []string
	if !bytes.Contains(reply[:min(len(reply), 20)], []byte("smessage")) && len(c.pending) > 0 {
		request = c.pending[0]
		c.pending = c.pending[1:]
	}
	if c.r.mutant.gets == nil {
		c.Handler.Data(reply)
	} else {
		c.r.mutant.gets(c, request, reply)
	}
}
