package pools

import (
	"ringmain/internal/config"
	"ringmain/internal/fleet"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// FleetList is the list of servers that a fleet uses, and what a new configuration would do to it.
type FleetList struct {
	Used    *config.Pool // with the servers and hash settings in use
	Outlook string       // see fleet.Fleet.Outlook
}

// FleetLists returns a FleetList for each pool of next that this proxy already serves as part of a fleet, by pool name. Any goroutine
// may call it.
func (all *Pools) FleetLists(next *config.Config) map[string]FleetList {
	lists := map[string]FleetList{}
	for name, p := range all.current.Load().pools {
		if f, ok := p.rerouter.(*fleet.Fleet); ok && next.Pools[name] != nil && f.Plan() != nil {
			lists[name] = FleetList{p.served(), move.WithoutKeys(f.Outlook(next.Pools[name]).Text)}
		}
	}
	return lists
}

// InFleetOrder returns the nodes of next in the order that they get in a fleet that has the nodes of used. The distribution jump
// depends on this order.
func InFleetOrder(used, next *config.Pool) []config.Node {
	list := rerouting.ListOf(used)
	for _, step := range state.Steps(list, rerouting.ListOf(next.WithPrimariesOf(used))) {
		if changed, _, _, err := step.Apply(list); err == nil {
			list = changed
		}
	}
	return nodesOf(list)
}

// nodesOf returns the servers that have keys.
func nodesOf(list []state.Listed) (nodes []config.Node) {
	for _, s := range list {
		if s.Weight > 0 {
			nodes = append(nodes, config.Node{Name: s.Name, Address: s.Address, Weight: s.Weight, Replicas: s.Replicas.List()})
		}
	}
	return nodes
}
