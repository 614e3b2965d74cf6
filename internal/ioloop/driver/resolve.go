package driver

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"ringmain/internal/ioloop"
)

// Resolver returns the addresses of a host name, in any order. It must return when ctx ends,
// because a stopping loop waits for it. It can be called concurrently.
type Resolver func(ctx context.Context, host string) ([]netip.Addr, error)

// goResolver does not use the C library, whose resolver cannot be interrupted.
var goResolver = net.Resolver{PreferGo: true}

// LookUp is the default Resolver, which asks the system's name servers.
func LookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	return goResolver.LookupNetIP(ctx, "ip", host)
}

// Resolve returns the address of a host name. It returns an error if the name does not have exactly
// one address.
func Resolve(ctx context.Context, r Resolver, host string, timeout time.Duration) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ips, err := r(ctx, host)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("%w: %w", ioloop.ErrNoAddress, err)
	}
	return onlyOne(host, ips)
}

// localhost has the addresses of the local machine for IPv4 and IPv6.
var localhost = []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}

// onlyOne returns the only address of a name. Several addresses are an error: they could belong to different
// servers, and commands on the same key would then reach different servers. There is one exception: for the two
// addresses of localhost, onlyOne returns 127.0.0.1.
func onlyOne(host string, ips []netip.Addr) (netip.Addr, error) {
	distinct := make([]netip.Addr, 0, len(ips))
	for _, ip := range ips {
		distinct = append(distinct, ip.Unmap())
	}
	slices.SortFunc(distinct, netip.Addr.Compare) // IPv4 first
	distinct = slices.Compact(distinct)
	switch {
	case len(distinct) == 0:
		return netip.Addr{}, fmt.Errorf("%w: %q has no address", ioloop.ErrNoAddress, host)
	case len(distinct) == 1 || slices.Equal(distinct, localhost):
		return distinct[0], nil
	}
	return netip.Addr{}, fmt.Errorf("%w: %q has %d addresses, but a node is one server (give it the address or "+
		"the name of one of them): %s", ioloop.ErrNoAddress, host, len(distinct), list(distinct))
}

// maxListed is the maximum number of addresses in an error message.
const maxListed = 16

// list returns the first addresses as text, for an error message.
func list(ips []netip.Addr) string {
	var names []string
	for _, ip := range ips[:min(len(ips), maxListed)] {
		names = append(names, ip.String())
	}
	if len(ips) > maxListed {
		names = append(names, "…")
	}
	return strings.Join(names, ", ")
}
