package looptest

import (
	"crypto/tls"
	"net"
	"testing"
	"time"
)

// Secrets has the TLS settings for both ends of a test's connections.
type Secrets struct{ Server, Client *tls.Config }

// tlsPeer is a Peer with TLS and a real TCP socket.
type tlsPeer struct {
	*tls.Conn
	tcp *net.TCPConn
}

// DialTLS implements Harness.DialPeer for TLS.
func (s Secrets) DialTLS(t testing.TB, address string) Peer {
	t.Helper()
	dialer := &tls.Dialer{NetDialer: &net.Dialer{Timeout: Patience}, Config: s.Client}
	c, err := dialer.DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(Patience)); err != nil {
		t.Fatal(err)
	}
	p := tlsPeer{Conn: c.(*tls.Conn)}
	p.tcp = p.NetConn().(*net.TCPConn)
	return p
}

// CloseWrite closes TLS and the TCP connection for writing.
func (p tlsPeer) CloseWrite() error {
	if err := p.Conn.CloseWrite(); err != nil {
		return err
	}
	return p.tcp.CloseWrite()
}

func (p tlsPeer) Reset() error {
	if err := p.tcp.SetLinger(0); err != nil {
		return err
	}
	return p.tcp.Close()
}
