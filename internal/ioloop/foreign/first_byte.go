package foreign

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"

	"ringmain/internal/ioloop/driver"
)

// HasTLS reports whether Handshake has succeeded.
func (a *Accepted) HasTLS() bool {
	_, secure := a.net.(*tls.Conn)
	return secure
}

// OffersTLS waits for the client's first byte, and reports whether it begins a handshake. The byte stays in the input. If ctx ends first,
// the result is false. After an error, such as io.EOF, the caller must call Refuse. OffersTLS must not be called on a loop.
func (a *Accepted) OffersTLS(ctx context.Context) (bool, error) {
	tcp, ok := a.net.(*net.TCPConn)
	if !ok {
		return false, nil // Unix sockets have no TLS
	}
	first := make([]byte, 1)
	err := driver.ReadUntil(ctx, tcp, func() error {
		_, err := io.ReadFull(tcp, first)
		return err
	})
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return false, nil
	case err != nil:
		return false, err
	}
	a.net = &peeked{tcp, first}
	return first[0] == driver.TLSHandshake, nil
}

// peeked is a socket whose first byte has been read, because Go has no portable way to leave it there.
type peeked struct {
	*net.TCPConn
	unread []byte
}

// Read returns the first byte, and then reads from the socket.
func (p *peeked) Read(b []byte) (int, error) {
	if len(p.unread) == 0 {
		return p.TCPConn.Read(b)
	}
	n := copy(b, p.unread)
	p.unread = p.unread[n:]
	return n, nil
}
