//go:build linux

package epoll

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop"
	"ringmain/internal/ioloop/driver"
)

// If the process or the system has run out of file descriptors or memory, Serve waits for acceptPause before it accepts
// connections again.
const acceptPause = 100 * time.Millisecond

// Listener accepts connections for loops.
type Listener struct {
	address string
	// file is the listening socket. A net.Listener would be slower: its method Accept registers each new connection with
	// Go's poller, which the loops do not use.
	file   *os.File
	raw    syscall.RawConn
	socket *socketFile // nil for TCP
	done   chan struct{}
	once   sync.Once
	// stopping is set by Stop. Stop also sets a deadline in the past, which interrupts Serve.
	stopping atomic.Bool
	// handedOver is set by HandOver. From then on, another Listener uses the same socket.
	handedOver atomic.Bool
}

// Listen starts to listen on an address: host:port or unix:/path. If the host is a name with several addresses, Listen
// uses the first IPv4 address, or if there is none, the first IPv6 address. A Unix socket gets the mode 0660, and
// replaces an old socket that is no longer in use. If the address is in use, the error is EADDRINUSE.
func Listen(address string) (*Listener, error) {
	path, isUnix, err := driver.UnixPath(address)
	if err != nil {
		return nil, err
	}
	l := &Listener{address: address, done: make(chan struct{})}
	if isUnix {
		l.file, l.socket, err = listenUnix(path)
	} else {
		l.file, l.address, err = listenTCP(address)
	}
	if err != nil {
		return nil, err
	}
	if l.raw, err = l.file.SyscallConn(); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// listenTCP returns the listening socket and its address. If the port was 0, the address has the
// port that the system has chosen.
func listenTCP(address string) (*os.File, string, error) {
	network := "tcp"
	if ap, err := netip.ParseAddrPort(address); err == nil && ap.Addr().Is4() {
		network = "tcp4" // so that 0.0.0.0 does not include IPv6
	}
	ln, err := new(net.ListenConfig).Listen(context.Background(), network, address)
	if err != nil {
		return nil, "", err
	}
	file, err := ln.(*net.TCPListener).File()
	if err = errors.Join(err, ln.Close()); err != nil {
		return nil, "", err
	}
	return file, ln.Addr().String(), nil
}

// Addr returns the address of the listener, with the real port.
func (l *Listener) Addr() string { return l.address }

// Stop makes Serve return. Before Serve returns, it still passes on the connections that the kernel has already accepted.
// Without Stop, Close would reset these connections. Close must still be called afterwards. Stop can be called from any
// goroutine.
func (l *Listener) Stop() error {
	l.stopping.Store(true)
	return l.file.SetReadDeadline(time.Unix(1, 0))
}

// acceptRemaining accepts the connections in the kernel's queue, without waiting for more.
func (l *Listener) acceptRemaining(take func(*Accepted)) error {
	for {
		var fd int
		err := l.raw.Control(func(listenFD uintptr) { fd = l.acceptNow(int(listenFD)) })
		if err != nil || fd < 0 {
			return err
		}
		take(&Accepted{fd: fd, tcp: l.socket == nil})
	}
}

// acceptNow accepts a connection from the kernel's queue. It returns -1 if there is none, or if
// accepting fails.
func (l *Listener) acceptNow(listenFD int) int {
	for {
		fd, _, err := unix.Accept4(listenFD, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch {
		case err == nil:
			return fd
		case err != unix.EINTR && err != unix.ECONNABORTED && !transient(err):
			return -1
		}
	}
}

// Close makes Serve return. It also removes the file of a Unix socket, unless HandOver was called, or another process has
// replaced the file. Close can be called from any goroutine. Further calls do nothing.
func (l *Listener) Close() (err error) {
	l.once.Do(func() {
		close(l.done)
		if l.socket != nil && !l.handedOver.Load() {
			err = l.socket.remove()
		}
		err = errors.Join(err, l.file.Close())
	})
	return err
}

// Serve calls take(c) for each new connection c. take must not block, and becomes the owner of c. If no file descriptors
// or memory are left, Serve calls pausing(err), and then accepts no connections for acceptPause. Serve returns nil after
// Stop, HandOver or Close.
func (l *Listener) Serve(take func(*Accepted), pausing func(error)) error {
	for {
		var fd int
		var err error
		readErr := l.raw.Read(func(listenFD uintptr) bool {
			fd, _, err = unix.Accept4(int(listenFD), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
			return err != unix.EAGAIN
		})
		switch {
		case readErr != nil && l.handedOver.Load():
			return nil
		case readErr != nil && l.stopping.Load() && errors.Is(readErr, os.ErrDeadlineExceeded):
			return l.acceptRemaining(take)
		case readErr != nil: // closed
			select {
			case <-l.done:
				return nil
			default:
				return fmt.Errorf("accept on %s: %w", l.Addr(), readErr)
			}
		case err == nil:
			take(&Accepted{fd: fd, tcp: l.socket == nil})
		case outOfResources(err):
			pausing(err)
			l.pauseAccepting()
		case err == unix.EINTR || err == unix.ECONNABORTED || transient(err):
		default:
			return fmt.Errorf("accept on %s: %w", l.Addr(), err)
		}
	}
}

// outOfResources reports whether err means that the process or the system has no file descriptors
// or memory left.
func outOfResources(err error) bool {
	return err == unix.EMFILE || err == unix.ENFILE || err == unix.ENOBUFS || err == unix.ENOMEM
}

// transient reports whether err concerns only one connection. In this case, Serve can still accept other connections. The
// manual page accept(2) lists these errors under "Error handling".
func transient(err error) bool {
	switch err {
	case unix.ENETDOWN, unix.EPROTO, unix.ENOPROTOOPT, unix.EHOSTDOWN, unix.ENONET,
		unix.EHOSTUNREACH, unix.EOPNOTSUPP, unix.ENETUNREACH, unix.EPERM, unix.ETIMEDOUT:
		return true
	}
	return false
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
type Accepted struct {
	fd  int
	tcp bool
	tls *session // nil without TLS
}

// RemoteAddr returns the client's address as text.
func (a *Accepted) RemoteAddr() string { return addressOf(a.fd, unix.Getpeername, true) }

// Attach passes the connection to a loop. If the loop has stopped or its queue is full, Attach
// closes the connection and returns false.
func (a *Accepted) Attach(l *Loop, h ioloop.Handler) bool {
	l.clients.Add(1)
	if l.Post(func() { l.adopt(a, h) }) {
		return true
	}
	l.clients.Add(-1)
	_ = unix.Close(a.fd)
	return false
}

// Refuse sends a message and closes the connection. A message that does not fit into the kernel's
// buffer is truncated.
func (a *Accepted) Refuse(message []byte) {
	if a.tls != nil {
		message = a.tls.encryptFinal(message)
	}
	_, _ = write(a.fd, message)
	_ = unix.Shutdown(a.fd, unix.SHUT_WR)
	_ = unix.Close(a.fd)
}

// unixSendBuffer is the size in bytes that Ringmain requests for the send buffer of a Unix socket. Unlike that of TCP, it does not
// grow by itself, and what does not fit must be copied. The kernel limits it to net.core.wmem_max, and then doubles it.
const unixSendBuffer = 512 << 10

// adopt adds an accepted connection to the loop, and calls the handler's Opened.
func (l *Loop) adopt(a *Accepted, h ioloop.Handler) {
	if a.tcp {
		tune(a.fd, l.keepAlive)
	} else {
		_ = unix.SetsockoptInt(a.fd, unix.SOL_SOCKET, unix.SO_SNDBUF, unixSendBuffer)
	}
	c := &conn{l: l, h: h, fd: a.fd, tls: a.tls, accepted: true}
	events := uint32(unix.EPOLLIN)
	if c.peer.Client, _ = h.(ioloop.Client); c.peer.Awaited() {
		events |= unix.EPOLLRDHUP
	}
	if err := l.add(c, events); err != nil {
		_ = unix.Close(a.fd)
		l.clients.Add(-1)
		h.Opened(nil, err)
		return
	}
	c.opened()
}
