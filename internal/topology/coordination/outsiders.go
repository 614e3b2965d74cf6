package coordination

import (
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

// MergeOutsiders returns each proxy in the lists once, in the order of their names.
func MergeOutsiders(lists ...[]state.Outsider) []state.Outsider {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b state.Outsider) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, state.Outsider.IsSameProxy)
}
