package credentials

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"ringmain/internal/config"
)

// This file tries changed files on each server of a pool, a quorum or a store. A server that they would lose keeps the earlier contents.

// peer is a server with the settings for it. It is the key of pemFiles.adopted.
type peer struct {
	address  string
	settings config.PoolTLS
}

// adoption says which contents a peer uses. If newer ones have failed, cause says how, and at when.
type adoption struct {
	contents *contents
	cause    string
	at       time.Time
}

// behind returns the adoption of a peer, and whether the files have changed since.
func (f *pemFiles) behind(p peer) (adoption, bool) {
	value, _ := f.adopted.Load(p)
	a, ok := value.(adoption)
	return a, ok && a.contents != f.current.Load()
}

// quickTrial limits the trial for which a new connection waits.
const quickTrial = 250 * time.Millisecond

// configFor is Config for a new connection to a peer. It tries changed files first, because the server may just have switched.
func (c *Certificates) configFor(p peer) *tls.Config {
	cfg := c.Config()
	was, isBehind := c.behind(p)
	if !isBehind {
		return cfg
	}
	current := c.current.Load()
	if c.try(context.Background(), p, current, quickTrial) != nil {
		return c.make(was.contents.Credentials)
	}
	c.adopted.CompareAndSwap(p, was, adoption{contents: current})
	return c.make(current.Credentials)
}

var errNoAnswer = errors.New("the server does not answer")

// ofStore reports whether the peers are members of Raft, etcd or ZooKeeper, which do not speak the Redis protocol.
func (c *Certificates) ofStore() bool { return strings.HasPrefix(c.place, "topology.") }

// try returns nil if a peer works with these contents, and errNoAnswer if it cannot tell.
func (c *Certificates) try(ctx context.Context, p peer, with *contents, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	plain, err := new(net.Dialer).DialContext(ctx, "tcp", p.address)
	if err != nil {
		return errNoAnswer
	}
	end := func() { _ = plain.Close() }
	defer end()
	defer context.AfterFunc(ctx, end)()
	conn := tls.Client(plain, c.complete(c.make(with.Credentials), p.address, &p.settings))
	if err = c.awaitAcceptance(conn); err == nil {
		_ = conn.CloseWrite() // as in ask
		_, _ = io.CopyN(io.Discard, conn, 1<<10)
	} else if ctx.Err() != nil {
		return errNoAnswer
	}
	return err
}

// awaitAcceptance waits for a sign that a server accepts a new connection, because with TLS 1.3, it rejects a client's certificate only
// after the handshake. The sign is any reply to PING. A store gets no request, and must only end the connection without an alert.
func (c *Certificates) awaitAcceptance(conn *tls.Conn) error {
	if err := conn.Handshake(); err != nil {
		return err
	}
	if c.ofStore() { // after an error of either write, the read fails with a better one
		_ = conn.CloseWrite()
	} else {
		_, _ = io.WriteString(conn, "PING\r\n")
	}
	_, err := conn.Read(make([]byte, 1))
	if c.ofStore() && errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// settle gives a peer the present contents, unless only its earlier ones work. A failure counts for the time pause.
func (c *Certificates) settle(ctx context.Context, p peer, pause time.Duration) {
	was, isBehind := c.behind(p)
	if !isBehind || time.Since(was.at) < pause {
		return
	}
	next := adoption{contents: c.current.Load()}
	switch err := c.try(ctx, p, next.contents, askTimeout); {
	case err == nil:
	case errors.Is(err, errNoAnswer):
		if was.cause != "" && !c.ofStore() { // it may only restart; but a store's member that is down must not hold up a renewal
			next = adoption{was.contents, was.cause, time.Now()}
		}
	default:
		if earlier := c.try(ctx, p, was.contents, askTimeout); earlier == nil {
			next = adoption{was.contents, fmt.Sprintf("%.200s", err), time.Now()}
		} else if errors.Is(earlier, errNoAnswer) {
			return
		}
	}
	if c.adopted.CompareAndSwap(p, was, next) && next.cause != "" && was.cause == "" {
		c.log.Warn("the changed certificates would lose a server: it keeps the earlier ones", "of", c.place, "server", p.address, "cause", next.cause)
	}
}

// peersOf returns the servers of a section that use TLS.
func (f *pemFiles) peersOf(s config.TLSSection) (peers []peer) {
	for _, address := range s.Servers {
		if !s.Settings.Optional || len(f.servers.of(serverName{address, s.Settings.ServerName}).chain) > 0 {
			peers = append(peers, peer{address, *s.Settings})
		}
	}
	return peers
}

// eachPeer calls f for the peers of the latest Refresh.
func (w *CertificateWatch) eachPeer(f func(*Certificates, peer)) {
	for _, s := range *w.sections.Load() {
		for _, p := range s.peers {
			f(s.certificates, p)
		}
	}
}

func (w *CertificateWatch) settle(ctx context.Context, pause time.Duration) {
	var due []func()
	w.eachPeer(func(c *Certificates, p peer) {
		if _, isBehind := c.behind(p); isBehind {
			due = append(due, func() { c.settle(ctx, p, pause) })
		}
	})
	inParallel(len(due), func(i int) { due[i]() })
}

// Try reads all files, tries those that have changed, and returns StaleCredentials. A server that hangs takes a few seconds.
func (w *CertificateWatch) Try(ctx context.Context) []StaleCredential {
	w.Refresh()
	w.settle(ctx, 0)
	return w.StaleCredentials()
}

// StaleCredentials returns the servers that keep earlier contents of the files. It does not block.
func (w *CertificateWatch) StaleCredentials() (list []StaleCredential) {
	w.eachPeer(func(c *Certificates, p peer) {
		if a, isBehind := c.behind(p); isBehind && a.cause != "" {
			list = append(list, StaleCredential{c.place, p.address, a.cause, p.settings})
		}
	})
	return inOrder(list)
}

// Enforce gives all servers the present contents of the files, even if this loses them.
func (w *CertificateWatch) Enforce() {
	w.eachPeer(func(c *Certificates, p peer) { c.adopted.Delete(p) })
}
