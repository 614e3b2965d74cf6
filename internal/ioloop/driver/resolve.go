package driver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"ringmain/internal/hostname"
	"ringmain/internal/ioloop"
)

// Resolver returns the addresses of a host name, in any order. It must return when ctx ends,
// because a stopping loop waits for it. It can be called concurrently.
type Resolver func(ctx context.Context, host string) ([]netip.Addr, error)

// LookUp is the default Resolver. It asks the system's name servers, and returns the last known addresses if these fail.
func LookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	return hostname.System.LookUp(ctx, host)
}

// Resolve returns the addresses of a host name, in the order of hostname.Order. It returns an error if there is none.
func Resolve(ctx context.Context, r Resolver, host string) ([]netip.Addr, error) {
	ips, err := r(ctx, host)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ioloop.ErrNoAddress, err)
	case len(ips) == 0:
		return nil, fmt.Errorf("%w: %q has no address", ioloop.ErrNoAddress, host)
	}
	return hostname.Order(ips), nil
}

// Connected returns the result of a net.Dialer, with ErrDialTimeout in place of a timeout.
func Connected(c net.Conn, err error) (net.Conn, error) {
	if netError := net.Error(nil); errors.As(err, &netError) && netError.Timeout() {
		err = ioloop.ErrDialTimeout
	}
	return c, err
}
