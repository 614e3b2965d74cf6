package presence

import (
	"net/netip"
	"slices"
)

// This file decides which clients count as one, because each member may see them at another address.

// alwaysLocal has the usual loopback addresses, and those from which Istio's sidecar passes clients on.
var alwaysLocal = []netip.Prefix{
	netip.MustParsePrefix("127.0.0.1/32"), netip.MustParsePrefix("::1/128"),
	netip.MustParsePrefix("127.0.0.6/32"), netip.MustParsePrefix("::6/128"),
}

var loopbackNetwork = netip.MustParsePrefix("127.0.0.0/8")

// localClients returns tenure.Roster.Local, sorted.
func (r *roll) localClients() []netip.Prefix {
	local := r.self.appendLocal(slices.Clone(alwaysLocal))
	for _, m := range r.others { // also those that are gone, so that a crash moves only that member's clients
		local = m.appendLocal(local)
	}
	slices.SortFunc(local, netip.Prefix.Compare)
	return slices.Compact(local)
}

// appendLocal appends the addresses at which members can see a client on the entry's machine.
func (e entry) appendLocal(local []netip.Prefix) []netip.Prefix {
	host, _ := netip.ParseAddr(e.Host) // invalid if it is unknown
	if host.IsValid() && !host.IsLoopback() {
		local = append(local, loopbackNetwork)
	}
	for _, ip := range append([]netip.Addr{host}, e.Machine...) {
		if ip = ip.Unmap(); ip.IsValid() {
			local = append(local, netip.PrefixFrom(ip, ip.BitLen()))
		}
	}
	return local
}
