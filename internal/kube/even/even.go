// Package even chooses the primaries of nodes so that they are spread evenly over machines.
package even

import "slices"

// Node is what Primaries knows about a node.
type Node struct {
	Pool string
	// Options is not empty.
	Options []Option
}

// Option is a server that may be the primary of its node.
type Option struct {
	Address, Machine string
	// IsPrimary is set if it is the primary now, and IsConfigured if the file names it as such.
	IsPrimary, IsConfigured bool
}

// placementCost is what a choice of primaries minimizes. The first difference decides.
type placementCost [4]int

// The indexes of a placementCost.
const (
	unevenInPool = iota
	unevenInAll
	switches
	notConfigured
)

// Primaries returns the address of a primary for each node. It spreads those of each pool evenly over the machines, and then those
// of all pools together. Among such results, it takes one with the fewest switches, and then with the most configured primaries.
//
// This is a flow of minimum cost: each node sends one unit through a pool's part of a machine, and through that machine, to a sink. Each
// further unit on the same way costs more. Moving single primaries would not do: a machine may only get one through a chain of switches.
func Primaries(nodes []Node) []string {
	type place struct{ pool, machine string } // pool is "" for the whole machine
	sink := len(nodes)
	g := &flowGraph{out: make([][]int, sink+1)}
	vertices, units := map[place]int{}, map[place]int{}
	// widen lets one more unit pass from a place to the vertex next, and returns the place's vertex.
	widen := func(p place, next, kind int) int {
		if units[p] == 0 {
			vertices[p] = len(g.out)
			g.out = append(g.out, nil)
		}
		var cost placementCost
		cost[kind] = units[p]
		units[p]++
		g.connect(vertices[p], next, cost)
		return vertices[p]
	}
	for i, node := range nodes {
		for _, option := range node.Options {
			var cost placementCost
			if !option.IsPrimary {
				cost[switches] = 1
			}
			if !option.IsConfigured {
				cost[notConfigured] = 1
			}
			machine := widen(place{"", option.Machine}, sink, unevenInAll)
			g.connect(i, widen(place{node.Pool, option.Machine}, machine, unevenInPool), cost)
		}
	}
	for i := range nodes {
		g.send(i, sink)
	}
	chosen := make([]string, len(nodes))
	for i, node := range nodes {
		chosen[i] = node.Options[slices.IndexFunc(g.out[i], func(e int) bool { return !g.edges[e].isFree })].Address
	}
	return chosen
}

// flowGraph has edges for one unit each. The edge e^1 is the reverse of e, and is free while e is in use.
type flowGraph struct {
	edges []flowEdge
	out   [][]int // indexes of edges, by vertex
}

type flowEdge struct {
	to     int
	cost   placementCost
	isFree bool
}

func (g *flowGraph) connect(from, to int, cost placementCost) {
	var refund placementCost
	for k := range cost {
		refund[k] = -cost[k]
	}
	g.out[from] = append(g.out[from], len(g.edges))
	g.out[to] = append(g.out[to], len(g.edges)+1)
	g.edges = append(g.edges, flowEdge{to, cost, true}, flowEdge{from, refund, false})
}

// send routes one unit on the cheapest way, which must exist. It may reroute earlier units. Costs can be negative, hence Bellman-Ford.
func (g *flowGraph) send(source, sink int) {
	costs := map[int]placementCost{source: {}}
	via := map[int]int{} // the last edge of the way to a vertex
	isQueued := map[int]bool{}
	for queue := []int{source}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		isQueued[from] = false
		for _, e := range g.out[from] {
			edge, cost := g.edges[e], costs[from]
			for k := range cost {
				cost[k] += edge.cost[k]
			}
			if best, isKnown := costs[edge.to]; !edge.isFree || isKnown && slices.Compare(cost[:], best[:]) >= 0 {
				continue
			}
			costs[edge.to], via[edge.to] = cost, e
			if edge.to != sink && !isQueued[edge.to] {
				isQueued[edge.to] = true
				queue = append(queue, edge.to)
			}
		}
	}
	for v := sink; v != source; v = g.edges[via[v]^1].to {
		g.edges[via[v]].isFree, g.edges[via[v]^1].isFree = false, true
	}
}
