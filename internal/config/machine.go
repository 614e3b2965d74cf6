package config

import (
	"net/netip"
	"strings"
)

// Ringmain tells machines apart by the hosts in their servers' addresses. It resolves no names for this, so the answer is the same on
// every proxy, and while DNS fails.

// thisMachine stands for localhost, ::1 and Unix sockets, too.
const thisMachine = "127.0.0.1"

// MachineOf returns the host of a server's address in a normal form, or "" if the address is invalid.
func MachineOf(address string) string {
	a, err := splitAddress(address)
	switch {
	case err != nil:
		return ""
	case a.path != "":
		return thisMachine
	}
	return Machine(a.host)
}

// Machine returns a host name or an IP address in the form of MachineOf, or "" if host is neither.
func Machine(host string) string {
	if inner, isOpen := strings.CutPrefix(host, "["); isOpen && strings.HasSuffix(inner, "]") {
		host = strings.TrimSuffix(inner, "]")
	}
	ip, err := netip.ParseAddr(host)
	name := strings.ToLower(host)
	switch {
	case ip == netip.IPv6Loopback(), name == "localhost", name == "localhost.":
		return thisMachine
	case err == nil:
		return ip.Unmap().String()
	case isHostName(name):
		return strings.TrimSuffix(name, ".")
	}
	return ""
}
