package cli

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// costOfChoice returns the cost of a choice of primaries, by the definition in evenPrimaries.
func costOfChoice(nodes []primaryChoice, chosen []string) (cost placementCost) {
	inPool, inAll := map[[2]string]int{}, map[string]int{}
	for i, n := range nodes {
		o := n.options[slices.IndexFunc(n.options, func(o primaryOption) bool { return o.address == chosen[i] })]
		cost[unevenInPool] += inPool[[2]string{n.pool, o.machine}]
		cost[unevenInAll] += inAll[o.machine]
		inPool[[2]string{n.pool, o.machine}]++
		inAll[o.machine]++
		if !o.isPrimary {
			cost[switches]++
		}
		if !o.isConfigured {
			cost[notConfigured]++
		}
	}
	return cost
}

// lowestCost tries all choices that begin with chosen.
func lowestCost(nodes []primaryChoice, chosen []string) placementCost {
	if len(chosen) == len(nodes) {
		return costOfChoice(nodes, chosen)
	}
	var costs []placementCost
	for _, o := range nodes[len(chosen)].options {
		costs = append(costs, lowestCost(nodes, append(chosen, o.address)))
	}
	return slices.MinFunc(costs, func(a, b placementCost) int { return slices.Compare(a[:], b[:]) })
}

func TestEvenPrimariesAreTheBestOfAllChoicesAndStay(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		nodes := make([]primaryChoice, 1+r.IntN(7))
		for i := range nodes {
			nodes[i].pool = fmt.Sprint("pool", r.IntN(2))
			size := 1 + r.IntN(3)
			configured := r.IntN(size)
			for k := range size {
				nodes[i].options = append(nodes[i].options, primaryOption{
					address: fmt.Sprint(i, ":", k), machine: fmt.Sprint(r.IntN(4)), isPrimary: k == 0, isConfigured: k == configured,
				})
			}
		}
		chosen := evenPrimaries(nodes)
		if got, want := costOfChoice(nodes, chosen), lowestCost(nodes, nil); got != want {
			t.Fatalf("seed %d: %v costs %v, want %v, for %+v", seed, chosen, got, want, nodes)
		}
		for i, n := range nodes {
			for k := range n.options {
				n.options[k].isPrimary = n.options[k].address == chosen[i]
			}
		}
		if again := evenPrimaries(nodes); !slices.Equal(again, chosen) {
			t.Fatalf("seed %d: %v becomes %v", seed, chosen, again)
		}
	}
}

func TestEvenPrimariesFindALongChainOfSwitches(t *testing.T) {
	const size = 500
	nodes := make([]primaryChoice, size)
	for i := range nodes { // machine 0 has two primaries, and the last machine none
		nodes[i] = primaryChoice{pool: "main", options: []primaryOption{
			{address: "present", machine: fmt.Sprint(max(0, i-1)), isPrimary: true}, {address: "next", machine: fmt.Sprint(i)},
		}}
	}
	if chosen := evenPrimaries(nodes); chosen[0] != "present" || slices.Contains(chosen[1:], "present") {
		t.Errorf("got %v", chosen)
	}
}
