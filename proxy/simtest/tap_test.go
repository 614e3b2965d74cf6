package simtest

import (
	"time"

	"ringmain/internal/ioloop"
)

// tap wraps the handler of a connection from a core to a server. It sees the traffic between them, and can change it if it
// is a mutant. So the tested code needs no hook.
type tap func(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler

// tapped is a loop that wraps the handlers of its connections with a tap.
type tapped struct {
	ioloop.Loop
	tap tap
}

func (t tapped) Dial(address string, timeout time.Duration, h ioloop.Handler) {
	t.Loop.Dial(address, timeout, t.tap(t.Loop, address, h))
}

// both combines two taps. inner is closer to the core, and outer to the server.
func both(inner, outer tap) tap {
	return func(loop ioloop.Loop, address string, h ioloop.Handler) ioloop.Handler {
		return outer(loop, address, inner(loop, address, h))
	}
}

// rewriter changes the bytes that go to a server.
type rewriter struct {
	ioloop.Handler
	ioConn
	change func([]byte) []byte
}

// ioConn is ioloop.Conn, with a name that can be embedded as an unexported field.
type ioConn = ioloop.Conn

// rewrite is a tap that changes what is written.
func rewrite(change func([]byte) []byte) tap {
	return func(_ ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
		return &rewriter{Handler: h, change: change}
	}
}

func (r *rewriter) Opened(c ioloop.Conn, err error) {
	if err != nil {
		r.Handler.Opened(nil, err)
		return
	}
	r.ioConn = c
	r.Handler.Opened(r, nil)
}

func (r *rewriter) Write(b []byte) { r.ioConn.Write(r.change(b)) }
