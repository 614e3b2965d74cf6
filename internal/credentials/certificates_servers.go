package credentials

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/config"
)

// presented has the chains that servers have shown in their latest handshakes. Any goroutine may use it.
type presented struct {
	mu     sync.Mutex
	chains map[serverName]sighting
}

// serverName is an address with tls.server_name, by which the server may choose its certificate.
type serverName struct{ address, name string }

// sighting is the result of a handshake. chain is empty if it is not known.
type sighting struct {
	chain []Validity
	at    time.Time
}

// maxPresented limits the servers for one set of files, because discovery keeps finding new addresses.
const maxPresented = 8192

func (p *presented) note(server serverName, chain []*x509.Certificate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.chains == nil {
		p.chains = map[serverName]sighting{}
	}
	if p.chains[server] = (sighting{validities(chain), time.Now()}); len(p.chains) > maxPresented {
		delete(p.chains, slices.MinFunc(slices.Collect(maps.Keys(p.chains)), func(a, b serverName) int { return p.chains[a].at.Compare(p.chains[b].at) }))
	}
}

func (p *presented) of(server serverName) sighting {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.chains[server]
}

// askTimeout limits a handshake that only looks at a certificate.
const askTimeout = 3 * time.Second

// ask makes a handshake with a server to see its present certificate, and sends nothing else. If the server is down, the last one counts.
func (c *Certificates) ask(ctx context.Context, address string, settings *config.PoolTLS) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	server := serverName{address, settings.ServerName}
	conn, err := (&tls.Dialer{Config: c.For(address, settings)}).DialContext(ctx, "tcp", address)
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		c.servers.note(server, []*x509.Certificate{invalid.Cert})
	} else if err != nil && settings.Optional { // it may speak plain text now
		c.servers.note(server, nil)
	}
	if err != nil {
		return
	}
	end := func() { _ = conn.Close() }
	defer end()
	defer context.AfterFunc(ctx, end)()
	// The server closes first, because it would log a reset as an error.
	_ = conn.(*tls.Conn).CloseWrite()
	_, _ = io.CopyN(io.Discard, conn, 1<<10)
}
