package health

import (
	"errors"
	"net"
	"time"
)

// alertTimeout limits the wait for a TLS alert after a write has failed. Usually, the alert has
// already arrived.
const alertTimeout = 100 * time.Millisecond

// alertConn is a TLS connection. With TLS 1.3, a server can refuse the client's certificate after
// the handshake, while the client is already sending a request. If sending this request fails,
// alertConn returns the server's alert instead of the write error. Only one goroutine may use it.
type alertConn struct{ net.Conn }

// Write implements net.Conn. If writing fails and the server has sent a TLS alert, Write returns
// this alert as the error.
func (r alertConn) Write(b []byte) (int, error) {
	n, err := r.Conn.Write(b)
	if err == nil {
		return n, nil
	}
	_ = r.SetReadDeadline(time.Now().Add(alertTimeout))
	if _, readErr := r.Read(make([]byte, 1)); IsTLSAlert(readErr) {
		err = readErr
	}
	return n, err
}

// IsTLSAlert reports whether an error is a TLS alert from the other side. For example, the other
// side sends an alert if it requires a certificate.
func IsTLSAlert(err error) bool {
	var opError *net.OpError
	return errors.As(err, &opError) && opError.Op == "remote error" // crypto/tls sets this text for alerts
}
