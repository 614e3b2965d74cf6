package presence

import (
	"net/netip"
	"slices"
	"strings"
)

// This file decides which clients count as one, because each member may see them at another address.

// alwaysLocal has the usual loopback addresses, and those from which Istio's sidecar passes clients on.
var alwaysLocal = []netip.Prefix{
	netip.MustParsePrefix("127.0.0.1/32"), netip.MustParsePrefix("::1/128"),
	netip.MustParsePrefix("127.0.0.6/32"), netip.MustParsePrefix("::6/128"),
}

var loopbackNetwork = netip.MustParsePrefix("127.0.0.0/8")

// localClients returns tenure.Roster.Local, sorted. It is nil if members of 0.6.0 may answer, and outdated then has their Sentinel
// listeners. listed is the result of the method listed.
func (r *roll) localClients(listed []string) (local []netip.Prefix, outdated []string) {
	groups := true
	local = r.self.appendLocal(slices.Clone(alwaysLocal))
	for _, m := range r.others { // also those that are gone, so that a crash moves only that member's clients
		if m.mayAnswer(listed) && !m.GroupsLocal {
			groups, outdated = false, append(outdated, m.Sentinels...)
		}
		local = m.appendLocal(local)
	}
	if !groups {
		return nil, outdated
	}
	slices.SortFunc(local, netip.Prefix.Compare)
	return slices.Compact(local), nil
}

// reportOutdated logs the Sentinel listeners that keep local clients from being grouped, if the members agree otherwise and they are news.
func (w *Watch) reportOutdated(addresses []string) {
	if !w.agreement.wanted {
		return
	}
	slices.Sort(addresses)
	list := strings.Join(addresses, " ")
	if list != "" && list != w.agreement.outdated {
		w.set.Log.Warn("members can disagree about local clients, because others run 0.6.0: upgrade them, or wait an hour if they have crashed",
			"listeners", list)
	}
	w.agreement.outdated = list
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
