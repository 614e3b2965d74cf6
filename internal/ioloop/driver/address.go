package driver

import (
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	// UnixPrefix is the prefix of the addresses of Unix sockets.
	UnixPrefix = "unix:"
	// MaxUnixPath is the maximum length of a path in sockaddr_un, without the final NUL byte.
	MaxUnixPath = 107
)

// UnixPath returns the path in an address that begins with unix:. ok is false for other addresses.
func UnixPath(address string) (path string, ok bool, err error) {
	path, ok = strings.CutPrefix(address, UnixPrefix)
	switch {
	case !ok:
	case strings.HasPrefix(path, "@") || strings.ContainsRune(path, 0):
		err = fmt.Errorf("address %q: abstract sockets are not supported, because anyone may connect to them; "+
			"give an absolute path", address)
	case !filepath.IsAbs(path):
		err = fmt.Errorf("address %q: the path must be absolute", address)
	case len(path) > MaxUnixPath:
		err = fmt.Errorf("address %q: the path has %d bytes, at most %d are allowed", address, len(path), MaxUnixPath)
	}
	return path, ok, err
}

// HostPort is a parsed TCP address. The host is either a name, in Host, or an IP address, in IP.
type HostPort struct {
	Host string
	IP   netip.Addr
	Port uint16
}

// ParseHostPort parses an address of the form host:port.
func ParseHostPort(address string) (HostPort, error) {
	if ap, err := netip.ParseAddrPort(address); err == nil {
		return HostPort{IP: ap.Addr(), Port: ap.Port()}, nil
	}
	host, port, err := net.SplitHostPort(address)
	number, portErr := strconv.ParseUint(port, 10, 16)
	if err != nil || portErr != nil {
		return HostPort{}, fmt.Errorf("address %q must have the form host:port", address)
	}
	return HostPort{Host: host, Port: uint16(number)}, nil
}
