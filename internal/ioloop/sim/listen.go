package sim

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"ringmain/internal/ioloop"
)

// synRetry is how long a kernel waits before it retransmits a lost SYN. This time doubles with each
// retry.
const synRetry = time.Second

// listener accepts connections. This happens in the kernel, even if the loop is paused.
type listener struct {
	address string
	loop    *Loop
	accept  func() ioloop.Handler
	closed  bool
}

// Listen makes loop accept connections at an address, which is host:port. For each new connection, the loop calls accept
// to get its handler. The returned function closes the listener, and resets the connections that the loop has not
// accepted yet. Listen panics if the address is in use.
func (w *World) Listen(address string, loop *Loop, accept func() ioloop.Handler) (close func()) {
	if _, _, err := net.SplitHostPort(address); err != nil {
		panic("sim: Listen: " + err.Error())
	}
	if w.listeners[address] != nil {
		panic("sim: Listen: address in use: " + address)
	}
	l := &listener{address: address, loop: loop, accept: accept}
	w.listeners[address] = l
	loop.listeners = append(loop.listeners, l)
	return l.close
}

// close closes the listener, and resets the connections that its loop has not accepted yet.
func (l *listener) close() {
	if l.closed {
		return
	}
	l.closed = true
	delete(l.loop.w.listeners, l.address)
	for i := 0; i < len(l.loop.conns); {
		c := l.loop.conns[i]
		if c.state != waiting || c.backlog != l {
			i++
			continue
		}
		c.s.close(true)
		c.detach()
	}
}

// dial is an attempt to connect, made by a host's kernel.
type dial struct {
	w        *World
	from     string // the host
	address  string
	try      int // how often the SYN was sent again
	canceled bool
	done     func(s *socket, err error) // called once, unless the dial is canceled
}

// connect starts to connect from a host to an address. done gets the result, unless the dial is canceled first.
func (w *World) connect(from, address string, done func(*socket, error)) *dial {
	d := &dial{w: w, from: from, address: address, done: done}
	d.syn()
	return d
}

// hostAt returns the host that listens on an address. If no host does, the address itself counts as a host.
func (w *World) hostAt(address string) string {
	if l := w.listeners[address]; l != nil {
		return l.loop.host
	}
	return hostOf(address)
}

// hostOf returns the host in a loop's name, which is the part before the first slash.
func hostOf(name string) string {
	host, _, _ := strings.Cut(name, "/")
	return host
}

// syn sends the SYN, the first packet of the TCP handshake.
func (d *dial) syn() {
	if d.canceled {
		return
	}
	to := d.w.hostAt(d.address)
	d.w.at(d.w.now+d.w.delay(d.from, to), d.synArrives)
}

// retry sends the SYN again later, because a partition has blocked the SYN or the reply.
func (d *dial) retry() {
	d.w.at(d.w.now+synRetry<<min(d.try, 6), d.syn)
	d.try++
}

// synArrives makes the other host reply, unless a partition has blocked the SYN.
func (d *dial) synArrives() {
	to := d.w.hostAt(d.address)
	if d.w.cut(d.from, to) {
		d.retry()
		return
	}
	l := d.w.listeners[d.address]
	d.w.at(d.w.now+d.w.delay(to, d.from), func() { d.answered(to, l) })
}

// answered is called when the reply of the other host arrives: the SYN-ACK of a listener, or a
// refusal if l is nil.
func (d *dial) answered(to string, l *listener) {
	w := d.w
	switch {
	case d.canceled:
	case w.cut(to, d.from):
		d.retry()
	case l == nil:
		d.done(nil, syscall.ECONNREFUSED)
	default:
		local := w.ephemeral(d.from)
		client := w.newSocket(d.from, local, d.address)
		server := w.newSocket(to, d.address, local)
		client.peer, server.peer = server, client
		server.backlog = l
		client.push(segment{kind: segAck})
		d.done(client, nil)
	}
}

// accepted is called when the kernel of the listening host has completed the TCP handshake.
func (w *World) accepted(s *socket) {
	l := s.backlog
	s.backlog = nil
	if l.closed {
		s.close(true)
		return
	}
	c := &Conn{l: l.loop, s: s, state: waiting, backlog: l, local: s.local, remote: s.remote}
	s.conn = c
	l.loop.add(c)
	c.serveLater()
}

// ephemeral returns a new local address for a host.
func (w *World) ephemeral(host string) string {
	w.ports[host]++
	name := host
	if h, _, err := net.SplitHostPort(host); err == nil {
		name = h
	}
	return net.JoinHostPort(name, fmt.Sprint(30000+w.ports[host]))
}

// resolve returns an error if address is malformed or its name cannot be resolved. All names can be
// resolved, except those that end in .invalid.
func resolve(address string) error {
	host, _, err := net.SplitHostPort(address)
	if err == nil && strings.HasSuffix(host, ".invalid") {
		return ioloop.ErrNoAddress
	}
	return err
}
