package foreign

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"time"

	"ringmain/internal/hostname"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// Dial implements ioloop.Loop.
func (l *Loop) Dial(address string, timeout time.Duration, h ioloop.Handler) {
	l.dial(address, timeout, h, nil)
}

// DialTLS connects like Dial, but with TLS. The timeout includes the handshake. cfg returns the TLS
// settings, which must contain the server's name. cfg is called on another goroutine, and may block
// briefly.
//
// With TLS 1.3, Opened may already have been called when the server refuses the client's
// certificate. The error is then passed to Closed.
func (l *Loop) DialTLS(address string, timeout time.Duration, cfg func() *tls.Config, h ioloop.Handler) {
	l.dial(address, timeout, h, cfg)
}

// dial connects to an address, with TLS if secure is not nil. secure returns the TLS settings.
func (l *Loop) dial(address string, timeout time.Duration, h ioloop.Handler, secure func() *tls.Config) {
	path, isUnix, err := driver.UnixPath(address)
	var to driver.HostPort
	if err == nil && !isUnix {
		to, err = driver.ParseHostPort(address)
	}
	if err != nil {
		l.iter.DialFailed(h, err)
		return
	}
	l.dials.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, timeout)
		defer cancel()
		var c net.Conn
		var err error
		if isUnix {
			c, err = driver.Connected(dialer.DialContext(ctx, "unix", path))
		} else {
			c, err = l.dialTCP(ctx, to)
		}
		if err == nil && secure != nil {
			c, err = handshake(ctx, tls.Client(c, secure()))
		}
		l.notify(func() { l.dialled(c, err, h) })
	})
}

// dialTCP resolves the host if it is a name, and connects. If ctx ends first, dialTCP returns an
// error.
func (l *Loop) dialTCP(ctx context.Context, to driver.HostPort) (_ net.Conn, err error) {
	ips := []netip.Addr{to.IP}
	if !to.IP.IsValid() {
		if ips, err = driver.Resolve(ctx, l.lookup, to.Host); err != nil {
			return nil, err
		}
	}
	return driver.Connected(hostname.Dial(ctx, dialer, ips, to.Port))
}

var dialer = &net.Dialer{KeepAliveConfig: driver.ServerKeepAlive}

// handshake performs the TLS handshake. It closes c if there is an error.
func handshake(ctx context.Context, c *tls.Conn) (net.Conn, error) {
	if err := c.HandshakeContext(ctx); err != nil {
		_ = c.NetConn().Close()
		if ctx.Err() == context.DeadlineExceeded {
			err = ioloop.ErrDialTimeout
		}
		return nil, fmt.Errorf("%w: %w", ioloop.ErrTLS, err)
	}
	return c, nil
}

// dialled handles the result of dial.
func (l *Loop) dialled(c net.Conn, err error, h ioloop.Handler) {
	switch {
	case l.ctx.Err() != nil:
		if err == nil {
			_ = socketOf(c).Close()
		}
		h.Opened(nil, ioloop.ErrAborted)
	case err == nil:
		l.start(c, h, false)
	default:
		h.Opened(nil, err)
	}
}
