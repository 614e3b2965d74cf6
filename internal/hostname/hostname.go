// Package hostname connects to servers by name. A Book remembers the addresses of each name for the time when the resolver fails. If a
// name has several, all connections of all proxies try them in the same order, so that they agree even if the addresses belong to
// different servers by mistake.
package hostname

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

// maxTried limits the addresses of a name that are used.
const maxTried = 8

// localhost has the addresses of the local machine for IPv4 and IPv6.
var localhost = []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}

// Order returns the distinct addresses in the order in which they are tried: IPv4 first, each family ascending. Of the two addresses of
// localhost, it only returns 127.0.0.1.
func Order(ips []netip.Addr) (ordered []netip.Addr) {
	for _, ip := range ips {
		ordered = append(ordered, ip.Unmap())
	}
	slices.SortFunc(ordered, netip.Addr.Compare)
	if ordered = slices.Compact(ordered); slices.Equal(ordered, localhost) {
		return ordered[:1]
	}
	if first6 := slices.IndexFunc(ordered, netip.Addr.Is6); first6 > maxTried/2 { // the machine may have no IPv4
		ordered = slices.Delete(ordered, maxTried/2, first6)
	}
	return ordered[:min(len(ordered), maxTried)]
}

// Dial connects to the first address that accepts a connection. ordered must not be empty. Each address gets an equal share of the time
// that ctx has left. If all fail, the error is that of the first one.
func Dial(ctx context.Context, d *net.Dialer, ordered []netip.Addr, port uint16) (_ net.Conn, first error) {
	for i, ip := range ordered {
		own := *d
		if end, ok := ctx.Deadline(); ok {
			own.Deadline = time.Now().Add(time.Until(end) / time.Duration(len(ordered)-i))
		}
		conn, err := own.DialContext(ctx, "tcp", netip.AddrPortFrom(ip, port).String())
		if err == nil {
			return conn, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}
