package coordination

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"ringmain/internal/peers"
	"ringmain/internal/state"
)

// OutsidersIn returns one connection of each outsider in the reply to CLIENT LIST.
func OutsidersIn(clientList string) (found []state.Outsider) {
	conns := peers.ConnsIn(clientList)
	settled := map[string]bool{} // the proxies that follow, or are in found
	for _, conn := range conns {
		if conn.Kind == peers.Planned {
			settled[conn.Process()] = true
		}
	}
	for _, conn := range conns {
		name := conn.Process()
		if conn.IsUnplanned() && !conn.Subscribes && !settled[name] { // subscriptions keep the names from before a plan
			settled[name] = true
			found = append(found, state.Outsider{Name: name, Address: conn.Address})
		}
	}
	return found
}

// EarlierProxiesIn returns the hosts in a reply to CLIENT LIST whose proxies may not know a format from 3 on: those that read notices
// under the name of an earlier release, and outsiders, which do not tell their release.
func EarlierProxiesIn(clientList string, format int) (hosts []string) {
	knowing := state.CountingFormat
	switch {
	case format >= state.RosterFormat:
		knowing = state.RosterFormat
	case format >= state.DatabasesFormat:
		knowing = state.DatabasesFormat
	}
	var addresses []string
	for _, conn := range peers.ConnsIn(clientList) {
		if conn.Kind == peers.Notices || conn.Kind == peers.Plans && conn.Format < knowing {
			addresses = append(addresses, conn.Address)
		}
	}
	for _, outsider := range OutsidersIn(clientList) {
		addresses = append(addresses, outsider.Address)
	}
	for _, address := range addresses {
		host, _, _ := net.SplitHostPort(address) // a socket has none
		hosts = append(hosts, cmp.Or(host, address))
	}
	return hosts
}

// MergeOutsiders returns each proxy in the lists once, in the order of their names.
func MergeOutsiders(lists ...[]state.Outsider) []state.Outsider {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b state.Outsider) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, state.Outsider.IsSameProxy)
}
