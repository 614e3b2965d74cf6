package simtest

import (
	"bytes"
	"cmp"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/sim"
)

// holdConn is a connection from the proxy to a server. A test can hold back its traffic, in each
// direction separately. Data that the proxy has sent is delivered when the test releases it, even
// if the proxy has closed the connection in the meantime.
type holdConn struct {
	core ioloop.Handler
	loop ioloop.Loop
	ioConn
	holdOut bool // hold back data for the server
	holdIn  bool // hold back data for the proxy
	out, in []byte
	closed  bool
}

// holdConns has the connections to the servers in a scene, in the order in which they were opened.
type holdConns struct {
	all     []*holdConn
	holdNew bool
}

func (v *holdConns) tap(loop ioloop.Loop, _ string, h ioloop.Handler) ioloop.Handler {
	return &holdHandler{v, &holdConn{core: h, loop: loop}}
}

// holdHandler adds a connection to the list once it is open.
type holdHandler struct {
	list *holdConns
	*holdConn
}

func (v *holdHandler) Opened(c ioloop.Conn, err error) {
	if err != nil {
		v.core.Opened(nil, err)
		return
	}
	v.ioConn, v.holdOut = c, v.list.holdNew
	v.list.all = append(v.list.all, v.holdConn)
	v.core.Opened(v.holdConn, nil)
}

func (v *holdConn) Write(b []byte) {
	if v.holdOut {
		v.out = append(v.out, b...)
	} else {
		v.ioConn.Write(b)
	}
}

func (v *holdConn) Data(b []byte) int {
	if v.holdIn {
		v.in = append(v.in, b...)
	} else if !v.closed {
		v.core.Data(b)
	}
	return len(b)
}

func (v *holdConn) Drained()    { v.core.Drained() }
func (v *holdConn) HalfClosed() { v.ioConn.Abort() }

func (v *holdConn) Closed(err error) {
	if !v.closed {
		v.closed = true
		v.core.Closed(err)
	}
}

// Abort closes the connection for the proxy, but not for the network.
func (v *holdConn) Abort() {
	if !v.closed {
		v.closed = true
		v.loop.AtEnd(func() { v.core.Closed(ioloop.ErrAborted) })
	}
}

// releaseOut sends the held data to the server.
func (v *holdConn) releaseOut() {
	v.holdOut = false
	v.ioConn.Write(v.out)
	v.out = nil
}

// releaseIn delivers the held data to the proxy.
func (v *holdConn) releaseIn() {
	v.holdIn = false
	v.Data(v.in)
	v.in = nil
}

// releaseReply delivers one reply to the proxy, and holds the rest.
func (v *holdConn) releaseReply() {
	n, _ := element(v.in)
	if n > 0 && !v.closed {
		v.core.Data(bytes.Clone(v.in[:n]))
	}
	v.in = v.in[n:]
}

// script is a scene in which the test decides when data arrives: it has holdConns to its servers,
// and clients that the test controls directly.
type script struct {
	*scene
	*holdConns
	t *testing.T
}

func newScript(t *testing.T, seed uint64) *script {
	return newScriptWith(t, seed, options{servers: 1, loops: 1})
}

func newScriptWith(t *testing.T, seed uint64, o options) *script {
	v := &holdConns{}
	o.spares = cmp.Or(o.spares, -1)
	o.tap = v.tap
	s := &script{newScene(seed, nil, o), v, t}
	s.w.Slow(proxyHost, s.servers[0].Loop.Host(), 0.01) // so that the times in the tests are exact
	return s
}

// connect returns a client that uses this protocol. The proxy's connection to the server for this
// protocol is then open, too.
func (s *script) connect(protocol string) *sim.Peer {
	p := s.peer(s.t)
	s.do(p, "HELLO", protocol)
	s.do(p, "GET", "warm")
	return p
}

// reply returns the next reply to a client.
func (s *script) reply(p *sim.Peer) string {
	var got []byte
	for {
		if n, err := element(got); err != nil {
			s.t.Fatal(err)
		} else if n > 0 {
			return string(got[:n])
		}
		b := make([]byte, 4096)
		n, err := p.Read(b)
		if err != nil {
			s.t.Fatalf("reading a reply: %v (after %q)", err, got)
		}
		got = append(got, b[:n]...)
	}
}

// do sends a command, and returns the reply.
func (s *script) do(p *sim.Peer, args ...string) string {
	sendTo(s.t, p, args...)
	return s.reply(p)
}

// wantReply checks the beginning of the next reply.
func (s *script) wantReply(p *sim.Peer, prefix string) {
	s.t.Helper()
	if got := s.reply(p); len(got) < len(prefix) || got[:len(prefix)] != prefix {
		s.t.Fatalf("reply %q, want one that begins with %q", got, prefix)
	}
}

// wantStored checks the value of a key on its server.
func (s *script) wantStored(key, want string) {
	s.t.Helper()
	if got, _ := s.owner(key).Get(0, key); got != want {
		s.t.Errorf("%s holds %q, want %q", key, got, want)
	}
}

// at runs the simulation until point has passed since start.
func (s *script) at(start, point time.Duration) { s.w.Run(start + point) }

func TestDelayedWriteIsNotExecutedAfterOneOnTheNewConnection(t *testing.T) {
	for seed := range uint64(50) {
		s := newScript(t, seed)
		a, b := s.connect("2"), s.connect("2")
		s.all[0].holdOut = true
		sendTo(s.t, a, "SET", "k", "v1")
		s.wantReply(a, "-UNCERTAIN ")
		s.run(60 * time.Millisecond) // longer than the pause before the proxy connects again
		sendTo(s.t, b, "SET", "k", "v2")
		s.wantReply(b, "+OK")
		s.all[0].releaseOut()
		s.run(time.Second)
		s.wantStored("k", "v2")
	}
}

func TestDelayedWriteIsNotExecutedAfterOneOfTheOtherProtocol(t *testing.T) {
	for seed := range uint64(50) {
		s := newScript(t, seed)
		a, b := s.connect("2"), s.connect("3")
		s.all[0].holdOut = true
		s.holdNew = true // the first connection is not replaced yet
		sendTo(s.t, a, "SET", "k", "v1")
		s.wantReply(a, "-UNCERTAIN ")
		s.run(10 * time.Millisecond)
		sendTo(s.t, b, "SET", "k", "v2")
		s.wantReply(b, "+OK")
		s.all[0].releaseOut()
		s.run(time.Second)
		s.wantStored("k", "v2")
	}
}

// The proxy closes the first connection, and sends the CLIENT KILL for it on the connection with
// the other protocol. When this happens, the other connection is late with a reply. It recovers
// before the first connection is replaced.
func TestClosedConnectionIsKilledThroughAnotherThatHasJustRecovered(t *testing.T) {
	for seed := range uint64(50) {
		s := newScript(t, seed)
		a, b := s.connect("2"), s.connect("3")
		first, other := s.all[0], s.all[1]
		first.holdOut, other.holdIn, s.holdNew = true, true, true
		began := s.w.Now()
		sendTo(s.t, b, "GET", "x")
		s.at(began, 100*time.Millisecond)
		sendTo(s.t, b, "GET", "y")
		s.at(began, 120*time.Millisecond)
		sendTo(s.t, a, "SET", "k", "v1")
		s.at(began, 150*time.Millisecond)
		other.releaseReply()
		s.wantReply(b, "_")
		s.wantReply(b, "-CLUSTERDOWN ")   // after 300 ms, when the GET of y times out
		s.at(began, 335*time.Millisecond) // the SET has timed out after 320 ms
		other.releaseIn()                 // y's reply: this connection has recovered
		s.wantReply(a, "-UNCERTAIN ")
		s.at(began, 345*time.Millisecond)
		sendTo(s.t, b, "SET", "k", "v2")
		s.wantReply(b, "+OK")
		first.releaseOut()
		s.run(time.Second)
		s.wantStored("k", "v2")
		if t.Failed() {
			t.Fatalf("with seed %d", seed)
		}
	}
}
