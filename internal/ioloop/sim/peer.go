package sim

import (
	"io"
	"syscall"
	"time"
)

// patience is the timeout of a Peer's blocking calls, in virtual time.
const patience = 5 * time.Minute

// Peer is a socket with blocking calls, so that a test can act as a client. These calls run the
// world, so a handler must not make them.
type Peer struct {
	w *World
	s *socket
}

// DialPeer connects from a host to an address.
func (w *World) DialPeer(host, address string) (*Peer, error) {
	p := &Peer{w: w}
	err := error(syscall.ETIMEDOUT)
	d := w.connect(host, address, func(s *socket, e error) { p.s, err = s, e })
	w.RunUntil(func() bool { return p.s != nil || err != syscall.ETIMEDOUT }, patience)
	d.canceled = true
	if err != nil {
		return nil, err
	}
	return p, nil
}

// LocalAddr returns the host:port of this end.
func (p *Peer) LocalAddr() string { return p.s.local }

// Write sends all of b. It waits while the buffer is full.
func (p *Peer) Write(b []byte) (n int, err error) {
	for n < len(b) {
		if p.s.closed || p.s.fin || p.s.reset {
			return n, syscall.ECONNRESET
		}
		if k := p.s.send(b[n:]); k > 0 {
			n += k
		} else if !p.w.RunUntil(func() bool { return p.s.room() > 0 || p.s.reset }, patience) {
			return n, syscall.ETIMEDOUT
		}
	}
	return n, nil
}

// Read waits for input and returns up to len(b) bytes.
func (p *Peer) Read(b []byte) (int, error) {
	s := p.s
	if !p.w.RunUntil(func() bool { return len(s.in) > 0 || s.eof || s.reset || s.closed }, patience) {
		return 0, syscall.ETIMEDOUT
	}
	switch {
	case len(s.in) > 0:
		return copy(b, s.take(min(len(b), len(s.in)))), nil
	case s.reset || s.closed:
		return 0, syscall.ECONNRESET
	}
	return 0, io.EOF
}

// CloseWrite closes the socket for writing. Reading is still possible.
func (p *Peer) CloseWrite() error {
	p.s.shutdownWrite()
	return nil
}

// Close closes the socket. If there is unread input, it sends a reset, otherwise a FIN.
func (p *Peer) Close() error {
	p.s.close(false)
	return nil
}

// Reset closes the socket with a reset.
func (p *Peer) Reset() error {
	p.s.close(true)
	return nil
}

// Pending reports whether Read would return at once.
func (p *Peer) Pending() bool { return len(p.s.in) > 0 || p.s.eof || p.s.reset || p.s.closed }
