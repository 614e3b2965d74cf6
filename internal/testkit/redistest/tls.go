package redistest

import (
	"fmt"
	"strconv"
	"testing"
)

// TLSFiles are a server's files for TLS, in PEM.
type TLSFiles struct{ Cert, Key, CA string }

// TLSServer is a redis-server with a port for TLS. It also has a port without TLS, which the methods of Server use.
type TLSServer struct {
	*Server
	tlsPort int
}

// Addr returns the address for TLS.
func (s *TLSServer) Addr() string { return fmt.Sprintf("127.0.0.1:%d", s.tlsPort) }

// StartTLS is like Start, but the server also has a port for TLS. Clients need a certificate that files.CA has signed, unless
// options contain "tls-auth-clients", "no".
func StartTLS(t testing.TB, files TLSFiles, options ...string) *TLSServer {
	t.Helper()
	s := &TLSServer{}
	p, err := Redis(append([]string{"tls-cert-file", files.Cert, "tls-key-file", files.Key, "tls-ca-cert-file", files.CA}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	plain := p.Args
	p.Args = func(port int, dir string) ([]string, error) {
		args, err := plain(port, dir)
		if err == nil && s.Server == nil { // only at the first start, so that a restart keeps the port
			s.tlsPort, err = freePort()
		}
		return append(args, "--tls-port", strconv.Itoa(s.tlsPort)), err
	}
	s.Server = StartProgram(t, p)
	return s
}
