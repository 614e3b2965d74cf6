//go:build linux

package epoll

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
	"ringmain/internal/ioloop/looptest"
	"ringmain/internal/testkit/certtest"
)

// tlsHarness is a harness in which all connections use TLS.
type tlsHarness struct {
	*harness
	secrets looptest.Secrets
}

// tlsLoop dials with TLS.
type tlsLoop struct {
	*Loop
	cfg *tls.Config
}

func (l tlsLoop) Dial(address string, timeout time.Duration, h ioloop.Handler) {
	l.DialTLS(address, timeout, func() *tls.Config { return l.cfg }, h)
}

// newSecrets returns new certificates for a server and a client that trust each other.
func newSecrets(t *testing.T) looptest.Secrets {
	t.Helper()
	server, client, err := certtest.MutualTLS()
	if err != nil {
		t.Fatal(err)
	}
	return looptest.Secrets{Server: server, Client: client}
}

func TestDriverConformsWithTLS(t *testing.T) {
	looptest.Run(t, &tlsHarness{newHarness(), newSecrets(t)})
}

func TestDriverConformsWithTLS12(t *testing.T) {
	secrets := newSecrets(t)
	secrets.Server.MaxVersion = tls.VersionTLS12
	looptest.Run(t, &tlsHarness{newHarness(), secrets})
}

func (h *tlsHarness) NewLoop(t testing.TB) ioloop.Loop {
	bare, err := New(WithResolver(noNames))
	if err != nil {
		t.Fatal(err)
	}
	l := tlsLoop{bare, h.secrets.Client}
	h.Start(t, l, bare.Run)
	return l
}

func (h *tlsHarness) Listen(t testing.TB, loop ioloop.Loop, accept func() ioloop.Handler) string {
	ln := mustListen(t, "127.0.0.1:0")
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	take := func(a *Accepted) {
		work.Go(func() {
			// This fails if the client aborts. Other errors make the test fail when it waits for
			// the connection.
			if err := a.Handshake(ctx, h.secrets.Server); err == nil {
				loop.Post(func() { a.Attach(loop.(tlsLoop).Loop, accept()) })
			}
		})
	}
	work.Go(func() {
		if err := ln.Serve(take, func(err error) { t.Error(err) }); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		cancel()
		_ = ln.Close()
		work.Wait()
	})
	return ln.Addr()
}

func (h *tlsHarness) DialPeer(t testing.TB, address string) looptest.Peer {
	return h.secrets.DialTLS(t, address)
}

var _ net.Error = noInput{}

func TestUnsentNeverIncludesBytesTheKernelHas(t *testing.T) {
	buffers := &driver.Buffers{}
	add := func(o *driver.Output, n int) { o.Append(buffers, make([]byte, n)) }
	s, out := &session{}, &driver.Output{}
	add(&s.plain, 50)
	expectUnsent := func(when string, want int) {
		t.Helper()
		if got := s.unsent(out); got != want {
			t.Errorf("%s: %d bytes are unsent, want %d", when, got, want)
		}
	}
	kernelTakes := func(n int) {
		out.Drop(buffers, n)
		s.countSent(n, out)
	}
	expectUnsent("nothing is encrypted", 50)
	// Two records with 100 bytes each. Encryption adds 22 bytes to each.
	add(out, 244)
	s.encrypted = 200
	expectUnsent("nothing is sent", 250)
	kernelTakes(122)
	expectUnsent("the first record is sent", 50+78) // the 22 extra bytes count as if they belonged to the second record
	kernelTakes(121)
	expectUnsent("all but one byte is sent", 50+1)
	// TLS adds a message of its own.
	add(out, 30)
	s.wire.ownBytes = 30
	kernelTakes(1)
	expectUnsent("only TLS's own message is left", 50)
	kernelTakes(30)
	expectUnsent("all is sent", 50)
	add(out, 122)
	s.encrypted = 50
	s.plain.Drop(buffers, 50)
	expectUnsent("the rest is encrypted", 50)
}

// The server accepts no connection, so no handshake ends: one dial times out, the other ends when the loop stops.
func TestDialTimeoutIncludesTLSHandshake(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	h := newHarness()
	loop := h.newLoop(t)
	short, long := newRecorder(), newRecorder()
	cfg := func() *tls.Config { return &tls.Config{ServerName: "localhost"} }
	loop.Post(func() {
		loop.DialTLS(l.Addr().String(), 50*time.Millisecond, cfg, short)
		loop.DialTLS(l.Addr().String(), time.Minute, cfg, long)
	})
	short.wait(t)
	if !errors.Is(short.openErr, ioloop.ErrTLS) || !errors.Is(short.openErr, ioloop.ErrDialTimeout) {
		t.Errorf("Opened(nil, %v)", short.openErr)
	}
	h.Stop(loop)
	if !long.done() || !errors.Is(long.openErr, ioloop.ErrAborted) {
		t.Errorf("when the loop stops: %v", long.openErr)
	}
}

func TestPeerThatDoesNotReadTLSMessagesIsDisconnected(t *testing.T) {
	secrets := newSecrets(t)
	h := &tlsHarness{newHarness(), secrets}
	loop := h.NewLoop(t)
	server := &closer{newRecorder(), make(chan error, 1)}
	peer := h.DialPeer(t, h.Listen(t, loop, func() ioloop.Handler { return server }))
	server.wait(t)
	h.Do(loop, func() {
		// This stands for answers to requests for new keys.
		_, _ = server.conn.(*conn).tls.wire.Write(make([]byte, maxOwn+1))
	})
	if _, err := peer.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if err := <-server.closed; !errors.Is(err, errOwn) {
		t.Errorf("Closed(%v)", err)
	}
}

// closer is a recorder that also records the error of Closed.
type closer struct {
	*recorder
	closed chan error
}

func (c *closer) Closed(err error) { c.closed <- err }
