//go:build linux

package epoll

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/hostname"
	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// userTimeout is how long a server's kernel may acknowledge nothing.
const userTimeout = 30 * time.Second

// If the queue of a Unix socket is full, the loop tries again to connect after unixRetry. It must do so, because the
// kernel does not report when there is room again.
const unixRetry = 10 * time.Millisecond

// Dial implements ioloop.Loop.
func (l *Loop) Dial(address string, timeout time.Duration, h ioloop.Handler) {
	l.dial(address, timeout, h, nil)
}

// DialTLS connects like Dial, but with TLS. The timeout includes the handshake. cfg returns the TLS settings, which
// must contain the server's name. cfg is called on another goroutine, and may block briefly. The error that is passed
// to Opened can come from crypto/tls.
//
// With TLS 1.3, Opened may already have been called when the server refuses the client's certificate. The error is then
// passed to Closed.
func (l *Loop) DialTLS(address string, timeout time.Duration, cfg func() *tls.Config, h ioloop.Handler) {
	l.dial(address, timeout, h, cfg)
}

// dial connects to an address, with TLS if secure is not nil. secure returns the TLS settings.
func (l *Loop) dial(address string, timeout time.Duration, h ioloop.Handler, secure func() *tls.Config) {
	path, isUnix, err := driver.UnixPath(address)
	switch {
	case err != nil:
		l.iter.DialFailed(h, err)
	case isUnix:
		l.dialUnix(path, timeout, h, secure)
	default:
		l.dialTCP(address, timeout, h, secure)
	}
}

// dialTCP dials a host:port. If the host is a name, it is resolved first.
func (l *Loop) dialTCP(address string, timeout time.Duration, h ioloop.Handler, secure func() *tls.Config) {
	to, err := driver.ParseHostPort(address)
	switch {
	case err != nil:
		l.iter.DialFailed(h, err)
	case to.IP.IsValid():
		l.dialTo(netip.AddrPortFrom(to.IP, to.Port), timeout, h, secure)
	default:
		l.lookUp(to.Host, to.Port, timeout, h, secure)
	}
}

// lookUp resolves a name on a separate goroutine and then connects. shutDown waits for the
// goroutine.
func (l *Loop) lookUp(host string, port uint16, timeout time.Duration, h ioloop.Handler, secure func() *tls.Config) {
	deadline := l.iter.Now().Add(timeout)
	l.work.Go(func() {
		ip, err := l.choose(host, port, timeout)
		l.mustPost(func() {
			switch remaining := deadline.Sub(l.iter.Now()); {
			case l.ctx.Err() != nil:
				h.Opened(nil, ioloop.ErrAborted)
			case err != nil:
				h.Opened(nil, err)
			case remaining <= 0:
				h.Opened(nil, ioloop.ErrDialTimeout)
			default:
				l.dialTo(netip.AddrPortFrom(ip, port), remaining, h, secure)
			}
		})
	})
}

// choose returns the address of a name. If there are several, it finds the first one that accepts a connection. It blocks.
func (l *Loop) choose(host string, port uint16, timeout time.Duration) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(l.ctx, timeout)
	defer cancel()
	ips, err := driver.Resolve(ctx, l.lookup, host)
	if err != nil {
		return netip.Addr{}, err
	}
	if len(ips) == 1 {
		return ips[0], nil
	}
	trial, err := driver.Connected(hostname.Dial(ctx, &net.Dialer{}, ips, port))
	if err != nil {
		return netip.Addr{}, err
	}
	defer trial.Close()
	return trial.RemoteAddr().(*net.TCPAddr).AddrPort().Addr(), nil
}

// mustPost posts f, and waits if the queue is full.
func (l *Loop) mustPost(f func()) {
	for !l.Post(f) {
		select {
		case <-l.ctx.Done():
			l.Post(f) // the loop is stopping: shutDown waits for this goroutine, and then calls f
			return
		case <-time.After(time.Millisecond):
		}
	}
}

// dialTo starts to connect by TCP. finishDial handles the result.
func (l *Loop) dialTo(ap netip.AddrPort, timeout time.Duration, h ioloop.Handler, secure func() *tls.Config) {
	family, sa, err := sockaddr(ap)
	if err != nil {
		l.iter.DialFailed(h, err)
		return
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		l.iter.DialFailed(h, fmt.Errorf("socket: %w", err))
		return
	}
	tune(fd, driver.ServerKeepAlive)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(userTimeout.Milliseconds()))
	if err := unix.Connect(fd, sa); err != nil && err != unix.EINPROGRESS {
		_ = unix.Close(fd)
		l.iter.DialFailed(h, err)
		return
	}
	c := &conn{l: l, h: h, fd: fd, state: dialling, secure: secure}
	if err := l.add(c, unix.EPOLLOUT); err != nil {
		_ = unix.Close(fd)
		l.iter.DialFailed(h, err)
		return
	}
	c.timer = l.After(timeout, c.dialTimedOut)
}

// dialUnix connects to a Unix socket. The kernel returns the result of connecting at once, but Opened must not be
// called during Dial. So dialUnix uses a timer to connect later.
func (l *Loop) dialUnix(path string, timeout time.Duration, h ioloop.Handler, secure func() *tls.Config) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		l.iter.DialFailed(h, fmt.Errorf("socket: %w", err))
		return
	}
	c := &conn{l: l, h: h, fd: fd, state: dialling, secure: secure}
	l.register(c)
	c.timer = l.After(timeout, c.dialTimedOut)
	l.After(0, func() { c.connectUnix(&unix.SockaddrUnix{Name: path}) })
}

// connectUnix tries to connect to a Unix socket. The result is known at once.
func (c *conn) connectUnix(sa *unix.SockaddrUnix) {
	if c.state != dialling {
		return
	}
	err := unix.Connect(c.fd, sa)
	if err == unix.EAGAIN {
		c.l.After(unixRetry, func() { c.connectUnix(sa) })
		return
	}
	if err == nil {
		err = c.l.control(unix.EPOLL_CTL_ADD, c.fd, unix.EPOLLIN)
	}
	if err != nil {
		c.closeWith(err)
		return
	}
	c.interest = unix.EPOLLIN
	c.connected()
}

// finishDial handles the result of connecting by TCP.
func (c *conn) finishDial() {
	code, err := unix.GetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_ERROR)
	if err == nil && code != 0 {
		err = unix.Errno(code)
	}
	if err == nil && c.LocalAddr() == c.RemoteAddr() {
		// The socket is connected to itself. This can happen if nothing listens on the port, and the kernel chooses the
		// same port for our end of the connection.
		err = unix.ECONNREFUSED
	}
	if err != nil {
		c.closeWith(err)
		return
	}
	c.connected()
}

// connected is called when the socket is connected.
func (c *conn) connected() {
	if c.secure != nil {
		c.startHandshake()
		return
	}
	c.stopDialTimer()
	c.opened()
}

// dialTimedOut is called when the timeout of Dial expires.
func (c *conn) dialTimedOut() {
	if c.state == handshaking {
		c.closeWith(fmt.Errorf("%w: %w", ioloop.ErrTLS, ioloop.ErrDialTimeout))
		return
	}
	c.closeWith(ioloop.ErrDialTimeout)
}

func (c *conn) stopDialTimer() {
	c.timer.Stop()
	c.timer = nil
}

// opened is called when the connection is ready for use. With TLS, this is after the handshake.
func (c *conn) opened() {
	c.state = open
	c.watch(unix.EPOLLIN)
	if c.tls != nil && c.state == open {
		c.tls.attach(c)
	}
	if c.state != open { // watch or attach has failed
		c.h.Opened(nil, c.err)
		c.h = nil
		return
	}
	c.h.Opened(c, nil)
	if c.state == open && (c.Kept() > 0 || c.eof) {
		c.deliverLater()
	}
}

// sockaddr converts an address for system calls.
func sockaddr(ap netip.AddrPort) (family int, sa unix.Sockaddr, err error) {
	addr := ap.Addr().Unmap()
	if addr.Is4() {
		return unix.AF_INET, &unix.SockaddrInet4{Port: int(ap.Port()), Addr: addr.As4()}, nil
	}
	sa6 := &unix.SockaddrInet6{Port: int(ap.Port()), Addr: addr.As16()}
	if zone := addr.Zone(); zone != "" {
		i, err := net.InterfaceByName(zone)
		if err != nil {
			return 0, nil, fmt.Errorf("zone %q of %s: %w", zone, addr, err)
		}
		sa6.ZoneId = uint32(i.Index)
	}
	return unix.AF_INET6, sa6, nil
}
