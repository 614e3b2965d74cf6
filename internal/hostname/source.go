package hostname

import (
	"net"
	"net/netip"
)

// SourceFor returns the address from which this machine would reach a peer, or zero if it has no route there. It sends nothing.
func SourceFor(peer netip.Addr) netip.Addr {
	const anyPort = 9
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(peer, anyPort)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	own, _ := netip.ParseAddrPort(conn.LocalAddr().String())
	return own.Addr().Unmap()
}
