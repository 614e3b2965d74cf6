package hostname

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// patience is how long a connection waits for the resolver if the name has known addresses.
	patience = 100 * time.Millisecond
	// overtakeAfter is how long callers share a pending look-up. A lost packet would otherwise hide a change for several seconds.
	overtakeAfter = time.Second
	// lookUpTimeout lets a look-up get past two dead name servers.
	lookUpTimeout = 12 * time.Second
	// refreshInterval is the least time between the look-ups for which no connection waits.
	refreshInterval = 2 * time.Second
	// maxNames limits the names of a Book, and maxFormer the former addresses of each.
	maxNames, maxFormer = 4096, 64
)

// ErrTaken is wrapped by the errors of Admit.
var ErrTaken = errors.New("another process has its last address")

// errSlow stands for the error of a look-up that is overdue.
var errSlow = errors.New("the name server does not answer in time")

// Book remembers the addresses of host names, so that connections outlive a resolver that fails or hangs. It is no cache: each
// connection asks the resolver. Look-ups run in the background, and outlast their callers by up to lookUpTimeout. Any goroutine may
// use a Book.
type Book struct {
	// Resolve asks the resolver. It must return when ctx ends.
	Resolve func(ctx context.Context, host string) ([]netip.Addr, error)

	// confirm spares the call of Resolve if it returns true. It may be nil. See serviceNames.confirm.
	confirm func(ctx context.Context, host string, known []netip.Addr) bool

	mu    sync.Mutex
	names map[string]*name
}

// System is the Book of all connections in this process. So one that is first needed in a failover finds the addresses that others have used.
var System = &Book{
	Resolve: func(ctx context.Context, host string) ([]netip.Addr, error) {
		return resolver().LookupNetIP(ctx, "ip", host)
	},
	confirm: systemServices.confirm,
}

var systemServices = &serviceNames{
	lookUp: func(ctx context.Context, network, host string) ([]netip.Addr, error) {
		return resolver().LookupNetIP(ctx, network, host)
	},
	canonical: func(ctx context.Context, host string) (string, error) { return resolver().LookupCNAME(ctx, host) },
}

// resolver returns a copy of the default resolver, which would make a look-up join one that hangs.
func resolver() *net.Resolver {
	return &net.Resolver{PreferGo: net.DefaultResolver.PreferGo, StrictErrors: net.DefaultResolver.StrictErrors, Dial: net.DefaultResolver.Dial}
}

// name is what a Book knows about a host name.
type name struct {
	ips    []netip.Addr // of the latest answer that had any; never changed in place
	former []netip.Addr // of earlier answers only
	// latest is the look-up that began last, and applied the last of those that have ended, or nil.
	latest, applied *lookUp
	// slow is set from when a look-up is overdue until one ends in time.
	slow bool
	// gone is the resolver's denial of the name, until it has addresses again.
	gone      error
	processes map[string]string // run ids by port, see Admit
}

// lookUp is one question to the resolver. err is set before done is closed.
type lookUp struct {
	began time.Time
	done  chan struct{}
	err   error
}

// LookUp returns the addresses of a host name, in the resolver's order. If the resolver fails or is slow, they are the last known
// ones. That also holds if it denies the name, so the caller must pass the process that it reaches to Admit.
func (b *Book) LookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	b.mu.Lock()
	n := b.nameOf(host)
	if n.latest == n.applied || time.Since(n.latest.began) >= overtakeAfter {
		b.begin(host, n)
	}
	l, wait := n.latest, lookUpTimeout
	if len(n.ips) > 0 {
		wait = n.patienceWithin(ctx)
	}
	b.mu.Unlock()

	err := l.await(ctx, wait)
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(n.ips) > 0 {
		return slices.Clone(n.ips), nil
	}
	switch {
	case err == nil: // Admit has just discarded the addresses
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	case errors.As(err, new(*net.DNSError)):
		return nil, err
	}
	return nil, &net.DNSError{Err: err.Error(), UnwrapErr: err, Name: host, IsTimeout: errors.Is(err, context.DeadlineExceeded)}
}

// patienceWithin returns how long to wait for the latest look-up. It leaves half of the time of ctx for connecting.
func (n *name) patienceWithin(ctx context.Context) time.Duration {
	if n.isSlow() {
		return 0
	}
	wait := patience - time.Since(n.latest.began)
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)/2)
	}
	return wait
}

func (n *name) isSlow() bool {
	return n.slow || n.latest != n.applied && time.Since(n.latest.began) > patience
}

func (l *lookUp) await(ctx context.Context, limit time.Duration) error {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-l.done:
		return l.err
	case <-timer.C:
		return context.DeadlineExceeded
	case <-ctx.Done():
		return ctx.Err()
	}
}

// nameOf returns the entry of a host name. A new one may displace the one that was looked up longest ago. b.mu must be locked.
func (b *Book) nameOf(host string) *name {
	if n := b.names[host]; n != nil {
		return n
	}
	if b.names == nil {
		b.names = map[string]*name{}
	}
	if len(b.names) >= maxNames {
		byAge := func(x, y string) int { return b.names[x].latest.began.Compare(b.names[y].latest.began) }
		delete(b.names, slices.MinFunc(slices.Collect(maps.Keys(b.names)), byAge))
	}
	b.names[host] = &name{processes: map[string]string{}}
	return b.names[host]
}

// begin starts a look-up. b.mu must be locked.
func (b *Book) begin(host string, n *name) {
	l := &lookUp{began: time.Now(), done: make(chan struct{})}
	n.slow = n.isSlow()
	n.latest = l
	known := n.ips
	go func() {
		defer close(l.done)
		ctx, cancel := context.WithTimeout(context.Background(), lookUpTimeout)
		defer cancel()
		ips, err := b.ask(ctx, host, known)
		if err == nil && len(ips) == 0 {
			err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		l.err = err
		n.apply(l, ips)
	}()
}

// ask returns the present addresses of a name that has had the known ones.
func (b *Book) ask(ctx context.Context, host string, known []netip.Addr) ([]netip.Addr, error) {
	if b.confirm != nil && b.confirm(ctx, host, known) {
		return known, nil
	}
	return b.Resolve(ctx, host)
}

// apply stores the result of a look-up, unless a later one has overtaken it. A late answer still counts after a later failure.
func (n *name) apply(l *lookUp, ips []netip.Addr) {
	if n.applied == nil || !l.began.Before(n.applied.began) {
		n.applied = l
		n.slow = time.Since(l.began) > patience
	} else if n.applied.err == nil || isDenial(n.applied.err) {
		return
	}
	if l.err != nil {
		if isDenial(l.err) {
			n.gone = l.err
		}
		return
	}
	n.gone = nil
	n.setAddresses(ips)
}

// isDenial reports whether the resolver has said that a name has no address, as it does for a stopped container.
func isDenial(err error) bool {
	var dns *net.DNSError
	return errors.As(err, &dns) && dns.IsNotFound
}

func (n *name) setAddresses(ips []netip.Addr) {
	former := append(n.former, n.ips...)
	n.ips = nil
	for _, ip := range ips {
		n.ips = append(n.ips, ip.Unmap())
	}
	former = slices.DeleteFunc(former, func(ip netip.Addr) bool { return slices.Contains(n.ips, ip) })
	n.former = former[max(0, len(former)-maxFormer):]
}

// refresh starts a look-up if one is due. b.mu must be locked.
func (b *Book) refresh(host string, n *name) {
	if n.latest == nil || time.Since(n.latest.began) >= refreshInterval {
		b.begin(host, n)
	}
}

// split splits host:port. isName is false for an IP address, and for anything that is no TCP address.
func split(address string) (host, port string, isName bool) {
	host, port, err := net.SplitHostPort(address)
	_, notIP := netip.ParseAddr(host)
	return host, port, err == nil && notIP != nil && host != "" && (port == "" || port[0] != '/')
}

// with calls f under the lock if address is host:port with a name that has been looked up.
func (b *Book) with(address string, f func(host, port string, n *name)) {
	host, port, isName := split(address)
	if !isName {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := b.names[host]; n != nil {
		f(host, port, n)
	}
}

// Prepare looks up the name in host:port in the background. Call it for a peer that may first be needed when others fail.
func (b *Book) Prepare(address string) {
	if host, _, isName := split(address); isName {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.refresh(host, b.nameOf(host))
	}
}

// Admit returns an error if a new connection to host:port must not use the process with this run id. The address of a name that no
// longer exists may have been given away, so it only counts while it leads to the same process as before. Admit does not block.
func (b *Book) Admit(address, runID string) (err error) {
	b.with(address, func(_, port string, n *name) {
		switch {
		case n.gone == nil:
			n.processes[port] = runID
		case runID == "" || runID != n.processes[port]:
			n.setAddresses(nil)
			err = fmt.Errorf("%w, and %w", n.gone, ErrTaken)
		}
	})
	return err
}

// HasLeft reports whether the name in host:port no longer has the address of a connection's peer, but others. It does not block:
// it starts a look-up every refreshInterval, whose result later calls see.
func (b *Book) HasLeft(address, peer string) (left bool) {
	b.with(address, func(host, _ string, n *name) {
		b.refresh(host, n)
		at, err := netip.ParseAddrPort(peer)
		left = err == nil && len(n.ips) > 0 && slices.Contains(n.former, at.Addr().Unmap())
	})
	return left
}

// Known returns the last known addresses of the name in host:port, as ordered by Order, and why the resolver does not confirm them
// now, or nil. It asks nobody.
func (b *Book) Known(address string) (ips []netip.Addr, failure error) {
	b.with(address, func(_, _ string, n *name) {
		ips = Order(n.ips)
		if n.applied != nil {
			failure = n.applied.err
		}
		if failure == nil && n.isSlow() {
			failure = errSlow
		}
	})
	return ips, failure
}
