package hostname

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Connect opens a TCP connection to a peer that has no run id for Admit, such as a member of the store. So it uses the last known
// addresses while the resolver fails, but not once it denies the name. cfg is nil without TLS. timeout includes the handshake, and 0
// leaves the limit to ctx.
func (b *Book) Connect(ctx context.Context, address string, timeout time.Duration, cfg *tls.Config) (net.Conn, error) {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	conn, err := b.connect(ctx, address)
	if err != nil || cfg == nil {
		return conn, err
	}
	if cfg.ServerName == "" {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(address)
	}
	secure := tls.Client(conn, cfg)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secure, nil
}

func (b *Book) connect(ctx context.Context, address string) (net.Conn, error) {
	host, service, isName := split(address)
	if !isName {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	if err != nil {
		return nil, err
	}
	ips, err := b.LookUp(ctx, host)
	b.with(address, func(_, _ string, n *name) { err = cmp.Or(err, n.gone) })
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	// Unlike Order, this keeps the resolver's order within a family, which may spread the load.
	slices.SortStableFunc(ips, func(x, y netip.Addr) int { return x.BitLen() - y.BitLen() })
	return Dial(ctx, &net.Dialer{}, ips, uint16(port))
}
