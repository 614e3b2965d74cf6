package foreign

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

const (
	// After an error, for example if there are no file descriptors left, Serve waits for acceptPause before it accepts
	// connections again.
	acceptPause = 100 * time.Millisecond
	// stopTime is how long Serve continues after Stop, to accept the connections in the system's
	// queue.
	stopTime = 50 * time.Millisecond
	// refuseTime is the maximum time that Refuse blocks.
	refuseTime = 10 * time.Millisecond
)

// Listener accepts connections for loops.
type Listener struct {
	address  string
	net      deadliner
	done     chan struct{}
	once     sync.Once
	stopping atomic.Bool
}

// deadliner is a listener for which Accept can have a deadline.
type deadliner interface {
	net.Listener
	SetDeadline(time.Time) error
}

// Listen starts to listen on an address: host:port or unix:/path. If the host is a name with several addresses, Listen
// uses the first one. A Unix socket gets the mode 0660, and replaces an old socket that is no longer in use.
func Listen(address string) (*Listener, error) {
	path, isUnix, err := driver.UnixPath(address)
	if err != nil {
		return nil, err
	}
	l := &Listener{address: address, done: make(chan struct{})}
	if isUnix {
		l.net, err = listenUnix(path)
	} else {
		l.net, l.address, err = listenTCP(address)
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// listenTCP returns a listener and its address. If the port was 0, the address has the port that the system has chosen.
func listenTCP(address string) (deadliner, string, error) {
	network := "tcp"
	if ap, err := netip.ParseAddrPort(address); err == nil && ap.Addr().Is4() {
		network = "tcp4" // so that 0.0.0.0 does not include IPv6
	}
	l, err := net.Listen(network, address)
	if err != nil {
		return nil, "", err
	}
	return l.(*net.TCPListener), l.Addr().String(), nil
}

// listenUnix listens on a Unix socket. If there is an old socket at path, listenUnix replaces it, unless a process still
// listens on it.
func listenUnix(path string) (deadliner, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		if c, err := net.Dial("unix", path); err == nil {
			_ = c.Close()
			return nil, fmt.Errorf("another process listens on %s", path)
		}
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o660); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l.(*net.UnixListener), nil
}

// Addr returns the address of the listener, with the real port.
func (l *Listener) Addr() string { return l.address }

// Stop makes Serve return soon. Before Serve returns, it still passes on the connections that the system has already
// accepted. Close must still be called. Stop can be called from any goroutine.
func (l *Listener) Stop() error {
	l.stopping.Store(true)
	return l.net.SetDeadline(time.Now().Add(stopTime))
}

// Close makes Serve return. It can be called from any goroutine. Further calls do nothing.
func (l *Listener) Close() (err error) {
	l.once.Do(func() {
		close(l.done)
		err = l.net.Close()
	})
	return err
}

// Serve calls take(c) for each new connection c. take must not block, and becomes the owner of c. After an error, Serve
// calls pausing(err), and then accepts no connections for acceptPause. Serve returns nil after Stop or Close.
func (l *Listener) Serve(take func(*Accepted), pausing func(error)) error {
	for {
		c, err := l.net.Accept()
		switch {
		case err == nil:
			take(&Accepted{c})
		case l.stopping.Load() && errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed):
			return nil
		default:
			pausing(err)
			l.pauseAccepting()
		}
	}
}

// pauseAccepting waits for acceptPause, or until Close is called.
func (l *Listener) pauseAccepting() {
	t := time.NewTimer(acceptPause)
	defer t.Stop()
	select {
	case <-t.C:
	case <-l.done:
	}
}

// Accepted is a new connection that does not belong to a loop yet. Call Handshake if it should use
// TLS, and then either Attach or Refuse.
type Accepted struct{ net net.Conn }

// RemoteAddr returns the client's address as text.
func (a *Accepted) RemoteAddr() string { return addressOf(a.net, a.net.RemoteAddr, true) }

// Handshake performs the TLS handshake as the server. It blocks, but only until ctx ends, so it
// must not be called on a loop. Call Attach or Refuse afterwards. If there is an error, the
// connection is closed and must not be used any more.
func (a *Accepted) Handshake(ctx context.Context, cfg *tls.Config) error {
	c := tls.Server(a.net, cfg)
	if err := c.HandshakeContext(ctx); err != nil {
		if half, ok := a.net.(driver.HalfCloser); ok {
			driver.RefuseTLS(half, err)
		}
		_ = a.net.Close()
		return err
	}
	a.net = c
	return nil
}

// Attach passes the connection to a loop. If the loop has stopped or its queue is full, Attach
// closes the connection and returns false.
func (a *Accepted) Attach(l *Loop, h ioloop.Handler) bool {
	l.clients.Add(1)
	if l.Post(func() { l.start(a.net, h, true) }) {
		return true
	}
	l.clients.Add(-1)
	_ = socketOf(a.net).Close()
	return false
}

// Refuse tries to send a message for at most refuseTime, and then closes the connection.
func (a *Accepted) Refuse(message []byte) {
	_ = a.net.SetWriteDeadline(time.Now().Add(refuseTime))
	_, _ = a.net.Write(message)
	_ = closeWrite(a.net)
	_ = socketOf(a.net).Close()
}
