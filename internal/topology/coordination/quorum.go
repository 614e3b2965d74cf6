package coordination

import "ringmain/internal/state"

// This file says which nodes must confirm a plan, and which must hear of a change. Each set of the first kind overlaps each of the second.

// Majority returns the smallest number of servers that is more than half of n.
func Majority(n int) int { return n/2 + 1 }

// voters returns the number of nodes in a plan.
func voters(servers []state.Planned) (n int) {
	for _, s := range servers {
		if s.Name != "" {
			n++
		}
	}
	return n
}

// standsAlone reports whether each node of a pool confirms the plan for its own keys, and for no others. That is so in a durable pool
// of one or two nodes, where a majority would not survive any failure.
func standsAlone(nodes int, durable bool) bool { return durable && nodes <= 2 }

// Quorum returns how many of a pool's nodes must confirm a plan, so that a proxy may use any of them.
func Quorum(nodes int, durable bool) int {
	if standsAlone(nodes, durable) {
		return 1
	}
	return Majority(nodes)
}

// NodesStandAlone is standsAlone for the plan of a pool.
func NodesStandAlone(p *state.Plan, durable bool) bool {
	return standsAlone(voters(p.Servers), durable)
}

// A proxy that is cut off can keep the plan that announces a change of the list for ever, while later changes follow the rules of the next
// list. So the next two methods demand what either list does.

// quorumOf returns how many nodes must confirm the plan.
func quorumOf(p *state.Plan, durable bool) int {
	grows := p.Moves() && !standsAlone(voters(p.Change.Next), durable)
	return Quorum(voters(p.Servers), durable && !grows)
}

// needsConfirmationBy reports whether the permit for the node in a slot needs this node's own confirmation. Each change to any other node
// reaches a majority, so that one stays in use while it is busy or has evicted its notice.
func needsConfirmationBy(p *state.Plan, slot int, durable bool) bool {
	node := &p.Servers[slot]
	shrinks := p.Moves() && standsAlone(voters(p.Change.Next), durable)
	return node.Name != "" && (node.IsReplicated() || NodesStandAlone(p, durable) || shrinks)
}
