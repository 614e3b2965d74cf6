package credentials

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"net"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/ioloop"
)

// For returns the TLS configuration for connections to a server. address is the host:port of the server.
// settings has the TLS settings of its pool or quorum. It may block while it reads the files, or tries changed ones.
func (c *Certificates) For(address string, settings *config.PoolTLS) *tls.Config {
	return c.complete(c.configFor(peer{address, *settings}).Clone(), address, settings)
}

// complete adds the name and the check of a server to cfg, and returns it.
func (c *Certificates) complete(cfg *tls.Config, address string, settings *config.PoolTLS) *tls.Config {
	host, _, _ := net.SplitHostPort(address) // the address is valid, because the configuration was checked
	cfg.ServerName = cmp.Or(settings.ServerName, host)
	cfg.InsecureSkipVerify = !settings.ChecksName()
	cfg.VerifyConnection = func(state tls.ConnectionState) (err error) {
		chains := state.VerifiedChains
		if settings.Verify == config.VerifyCA {
			options := x509.VerifyOptions{Roots: cfg.RootCAs, Intermediates: x509.NewCertPool()}
			for _, issuer := range state.PeerCertificates[1:] { // crypto/tls has checked that there is a certificate
				options.Intermediates.AddCert(issuer)
			}
			chains, err = state.PeerCertificates[0].Verify(options)
		}
		if len(chains) > 0 {
			c.servers.note(serverName{address, settings.ServerName}, longestLasting(chains))
		}
		return err
	}
	return cfg
}

// secureDialer is implemented by event loops that support TLS connections.
type secureDialer interface {
	DialTLS(address string, timeout time.Duration, cfg func() *tls.Config, h ioloop.Handler)
}

// Dialer returns a function that opens TLS connections to the servers of a pool or a quorum.
func (c *Certificates) Dialer(settings *config.PoolTLS) func(ioloop.Loop, string, time.Duration, ioloop.Handler) {
	return func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler) {
		loop.(secureDialer).DialTLS(address, timeout, func() *tls.Config { return c.For(address, settings) }, h)
	}
}

// PinnedDialer is like Dialer for a server with a self-signed certificate, whose SHA-256 is given in hex. host is the server name to ask for.
func PinnedDialer(host, certificate string) func(ioloop.Loop, string, time.Duration, ioloop.Handler) {
	cfg := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		if sum := sha256.Sum256(state.PeerCertificates[0].Raw); hex.EncodeToString(sum[:]) != certificate {
			return errors.New("another program answers there")
		}
		return nil
	}
	return func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler) {
		loop.(secureDialer).DialTLS(address, timeout, func() *tls.Config { return cfg }, h)
	}
}
