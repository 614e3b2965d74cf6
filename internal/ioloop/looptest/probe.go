package looptest

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"ringmain/internal/ioloop"
)

// longTimeout is a timeout that should never expire.
const longTimeout = time.Minute

// probe is a handler that records all calls and checks the rules for them. Tests can set the functions opened, data,
// onDrain, onHalf and onClosed. The methods of Handler call them. A probe must only be used on the loop.
type probe struct {
	e    *env
	conn ioloop.Conn

	openErr  error // the error of Opened
	got      []byte
	calls    int   // the number of calls of Data
	lastData int   // the iteration of the last call of Data
	drained  int   // the number of calls of Drained
	half     bool  // HalfClosed was called
	closed   bool  // Closed was called
	closeErr error // the error of Closed
	ending   bool  // only Closed may still be called
	finished bool  // Opened had an error, or Closed was called

	rest    []byte // the bytes that the last call of Data did not consume
	resumed bool   // Resume was called since the last call of Data
	paused  bool

	opened   func()
	data     func(b []byte) int // nil: consume everything
	onDrain  func()
	onHalf   func()
	onClosed func()
}

var _ ioloop.Handler = (*probe)(nil)

func newProbe(e *env) *probe { return &probe{e: e} }

func (p *probe) Opened(c ioloop.Conn, err error) {
	defer p.e.enter("Opened")()
	if p.conn != nil || p.finished {
		p.e.Errorf("Opened is called twice")
	}
	if (c == nil) == (err == nil) {
		p.e.Errorf("Opened(%v, %v): want either a connection or an error", c, err)
	}
	p.conn, p.openErr = c, err
	p.finished = err != nil
	if p.opened != nil {
		p.opened()
	}
}

func (p *probe) Data(b []byte) int {
	defer p.e.enter("Data")()
	p.checkOpen("Data")
	switch {
	case len(b) == 0:
		p.e.Errorf("Data is called without input")
	case p.paused:
		p.e.Errorf("Data is called while paused")
	case !bytes.HasPrefix(b, p.rest):
		p.e.Errorf("Data does not begin with the bytes that were not consumed")
	case len(b) == len(p.rest) && !p.resumed:
		p.e.Errorf("Data is called again without new input or Resume")
	}
	p.calls++
	p.resumed = false
	p.lastData = p.e.iteration
	n := len(b)
	if p.data != nil {
		n = p.data(b)
	}
	if len(p.got)+n > cap(p.got) {
		p.got = slices.Grow(p.got, len(p.got)+n) // append grows a large slice in small steps, and copies it each time
	}
	p.got = append(p.got, b[:n]...)
	p.rest = append(p.rest[:0], b[n:]...)
	return n
}

func (p *probe) Drained() {
	defer p.e.enter("Drained")()
	p.checkOpen("Drained")
	if n := p.conn.Buffered(); n > ioloop.LowWater {
		p.e.Errorf("Drained is called with %d bytes buffered", n)
	}
	p.drained++
	if p.onDrain != nil {
		p.onDrain()
	}
}

func (p *probe) HalfClosed() {
	defer p.e.enter("HalfClosed")()
	p.checkOpen("HalfClosed")
	if p.half {
		p.e.Errorf("HalfClosed is called twice")
	}
	p.half = true
	if p.onHalf != nil {
		p.onHalf()
	}
}

func (p *probe) Closed(err error) {
	defer p.e.enter("Closed")()
	if p.conn == nil || p.finished {
		p.e.Errorf("Closed is called before Opened, after Opened with an error, or twice")
	}
	p.ending, p.finished, p.closed, p.closeErr = true, true, true, err
	if p.onClosed != nil {
		p.onClosed()
	}
}

// checkOpen fails the test if the driver must not call this method now.
func (p *probe) checkOpen(method string) {
	if p.conn == nil || p.ending {
		p.e.Errorf("%s is called before Opened, or after Closed, CloseAfterFlush or Abort", method)
	}
}

func (p *probe) pause() {
	p.paused = true
	p.conn.Pause()
}

func (p *probe) resume() {
	p.paused, p.resumed = false, true
	p.conn.Resume()
}

func (p *probe) closeAfterFlush() {
	p.ending = true
	p.conn.CloseAfterFlush()
}

func (p *probe) abort() {
	p.ending = true
	p.conn.Abort()
}

// echo makes the probe send its input back.
func (p *probe) echo() *probe {
	p.data = func(b []byte) int {
		p.conn.Write(b)
		return len(b)
	}
	return p
}

// base is the text that patterns consist of (see pattern). Its length is a prime number, so that errors are noticed
// with every buffer size.
var base = sync.OnceValue(func() []byte {
	b := make([]byte, 1_000_003)
	x := uint32(1)
	for i := range b {
		x = x*1664525 + 1013904223
		b[i] = byte(x >> 24)
	}
	return b
})

// pattern returns n pseudo-random bytes.
func pattern(n int) []byte {
	b := make([]byte, 0, n)
	for len(b) < n {
		b = append(b, base()[:min(n-len(b), len(base()))]...)
	}
	return b
}
