package quorums

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/credentials"
	"ringmain/internal/embedded"
	"ringmain/internal/ioloop"
)

// findServers prepares the connections to a quorum's servers. If these servers are embedded, it starts them first.
func (all *Quorums) findServers(q *runner) error {
	addresses := q.cfg.Nodes
	q.names = addresses
	if q.cfg.Embedded > 0 {
		if err := all.startEmbedded(q); err != nil {
			return fmt.Errorf("quorum %q: %w", q.name, err)
		}
		addresses = q.embedded.Addrs()
	}
	dial, err := all.dialer(q)
	if err != nil {
		return fmt.Errorf("quorum %q: %w", q.name, err)
	}
	for i, address := range addresses {
		options := all.connOptions(q)
		options.Name, options.Address, options.Dial = q.names[i], address, dial
		q.options = append(q.options, options)
	}
	return nil
}

type dialFunc = func(ioloop.Loop, string, time.Duration, ioloop.Handler)

// dialer returns the function that connects to a quorum's servers with TLS, or nil for connections without TLS.
func (all *Quorums) dialer(q *runner) (dialFunc, error) {
	if !q.cfg.Secure.On {
		return nil, nil
	}
	secrets, err := credentials.ReadCertificates("quorums."+q.name+".tls", q.cfg.Secure.Files(), all.Log, credentials.ForServers)
	if err != nil {
		return nil, err
	}
	secure := secrets.Dialer(&q.cfg.Secure)
	if q.cfg.Secure.Optional {
		return backend.OptionalTLS(ioloop.Loop.Dial, secure), nil
	}
	return secure, nil
}

// connOptions returns the options that are the same for all servers of a quorum. The caller adds the name, the address and
// the dialer.
func (all *Quorums) connOptions(q *runner) *backend.Options {
	timeout := time.Duration(q.cfg.NodeTimeout)
	login := all.Passwords.Of("quorums."+q.name+".auth", q.cfg.Auth.Password)
	learned := &backend.Facts{}
	learned.SetIdleTimeout(backend.MinIdleTimeout) // assume the shortest idle timeout that servers can have, until their own setting is known
	return &backend.Options{
		Pool:    q.name,
		Connect: time.Duration(q.cfg.Timeouts.Connect), Request: timeout, Slow: timeout,
		Username: q.cfg.Auth.Username, Password: login.Password, NextPassword: login.Next, ClientName: all.ClientName,
		Backoff: backend.Backoff{Min: 10 * time.Millisecond, Max: 100 * time.Millisecond},
		Queue:   quorumQueue, Facts: learned, Fence: &backend.Fence{}, Unordered: true, Rand: rand.New(all.World).Float64, Log: withoutWarnings(all.Log),
	}
}

// startEmbedded starts the embedded servers of a quorum. After a reload, q may already have the servers of the
// former runner (see embeddedFor). Then startEmbedded only sets their names.
func (all *Quorums) startEmbedded(q *runner) (err error) {
	if q.embedded == nil {
		if q.embedded, err = embedded.StartPrecise(q.cfg.Embedded, all.Log); err != nil {
			return err
		}
		all.Log.Warn("quorum on embedded servers: its locks and counters are gone when Ringmain stops", "quorum", q.name, "servers", q.cfg.Embedded)
	}
	q.names = nil
	for i := range q.cfg.Embedded {
		q.names = append(q.names, fmt.Sprintf("embedded-%d", i+1))
	}
	return nil
}
