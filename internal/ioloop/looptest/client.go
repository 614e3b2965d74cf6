package looptest

import (
	"bytes"
	"io"

	"ringmain/internal/ioloop"
)

// clientProbe is a probe that implements ioloop.Client.
type clientProbe struct {
	*probe
	left, deaf bool // PeerLeft was called; the peer reads no more
	onLeft     func()
}

// PeerLeft implements ioloop.Client.
func (p *clientProbe) PeerLeft(reads bool) {
	defer p.e.enter("PeerLeft")()
	p.checkOpen("PeerLeft")
	if p.deaf || p.left && reads {
		p.e.Errorf("PeerLeft(%v) tells nothing new", reads)
	}
	if p.left, p.deaf = true, !reads; p.onLeft != nil {
		p.onLeft()
	}
}

// ReadsLittle implements ioloop.Client.
func (p *clientProbe) ReadsLittle() bool { return false }

// pausedClient connects a blocking socket to a clientProbe that has paused at once.
func (e *env) pausedClient() (*clientProbe, Peer) {
	e.Helper()
	p := &clientProbe{probe: newProbe(e)}
	p.opened = p.pause
	peer := e.h.DialPeer(e.T, e.h.Listen(e.T, e.loop, func() ioloop.Handler { return p }))
	e.wait("the connection is open", func() bool { return p.conn != nil })
	return p, peer
}

// getsAll resumes, and checks that the input arrives before its end.
func (p *clientProbe) getsAll(text []byte) {
	p.e.Helper()
	p.e.do(p.resume)
	p.e.wait("HalfClosed is called", func() bool { return p.half })
	p.e.do(func() {
		if !bytes.Equal(p.got, text) {
			p.e.Errorf("%d of %d bytes have arrived", len(p.got), len(text))
		}
	})
}

// clientTests are about ioloop.Client.
var clientTests = []test{
	{"a paused Client hears that its peer has closed, and can still reply", func(e *env) {
		text := pattern(500)
		server, peer := e.pausedClient()
		send(e, peer, string(text))
		mustSucceed(e, peer.CloseWrite())
		e.wait("PeerLeft is called", func() bool { return server.left })
		server.getsAll(text)
		e.do(func() {
			server.conn.Write([]byte("bye"))
			server.closeAfterFlush()
		})
		if b, err := io.ReadAll(peer); string(b) != "bye" || err != nil {
			e.Errorf("the peer reads %q, %v", b, err)
		}
		mustSucceed(e, peer.Close())
		e.wait("the connection is closed", func() bool { return server.closed && server.closeErr == nil })
	}},
	{"a Client that resumes in PeerLeft gets its kept input before the end", func(e *env) {
		server, peer := e.pausedClient()
		e.do(func() {
			server.data = func(b []byte) int {
				if server.left {
					return len(b)
				}
				server.pause()
				return 0
			}
			server.onLeft = server.resume
			server.onHalf = func() {
				if string(server.got) != "x" {
					e.Errorf("HalfClosed is called after the input %q", server.got)
				}
			}
			server.resume()
		})
		send(e, peer, "x")
		e.wait("Data is called", func() bool { return server.calls > 0 })
		mustSucceed(e, peer.CloseWrite())
		e.wait("HalfClosed is called", func() bool { return server.half })
	}},
	{"a Client gets all input although its output fails", func(e *env) {
		text := pattern(500)
		server, peer := e.pausedClient()
		send(e, peer, string(text))
		mustSucceed(e, peer.Close())
		e.wait("PeerLeft is called", func() bool { return server.left })
		isBuffered := false // a Unix socket already knows that the peer reads no more
		e.do(func() {
			server.conn.Write(make([]byte, tooMuch))
			isBuffered = server.conn.Buffered() > 0
		})
		e.wait("the output is discarded", func() bool { return server.deaf && server.conn.Buffered() == 0 && (server.drained > 0 || !isBuffered) })
		server.getsAll(text)
		e.do(func() {
			if server.conn.Write([]byte("x")); server.conn.Buffered() != 0 || server.closed {
				e.Errorf("%d bytes are buffered, closed: %v", server.conn.Buffered(), server.closed)
			}
			server.closeAfterFlush()
		})
		e.wait("the connection is closed", func() bool { return server.closed && server.closeErr != nil })
		expectNoMemory(e)
	}},
}
