package even

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// costOfChoice returns the cost of a choice of primaries, by the definition in Primaries.
func costOfChoice(nodes []Node, chosen []string) (cost placementCost) {
	inPool, inAll := map[[2]string]int{}, map[string]int{}
	for i, n := range nodes {
		o := n.Options[slices.IndexFunc(n.Options, func(o Option) bool { return o.Address == chosen[i] })]
		cost[unevenInPool] += inPool[[2]string{n.Pool, o.Machine}]
		cost[unevenInAll] += inAll[o.Machine]
		inPool[[2]string{n.Pool, o.Machine}]++
		inAll[o.Machine]++
		if !o.IsPrimary {
			cost[switches]++
		}
		if !o.IsConfigured {
			cost[notConfigured]++
		}
	}
	return cost
}

// lowestCost tries all choices that begin with chosen.
func lowestCost(nodes []Node, chosen []string) placementCost {
	if len(chosen) == len(nodes) {
		return costOfChoice(nodes, chosen)
	}
	var costs []placementCost
	for _, o := range nodes[len(chosen)].Options {
		costs = append(costs, lowestCost(nodes, append(chosen, o.Address)))
	}
	return slices.MinFunc(costs, func(a, b placementCost) int { return slices.Compare(a[:], b[:]) })
}

func TestEvenPrimariesAreTheBestOfAllChoicesAndStay(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		nodes := make([]Node, 1+r.IntN(7))
		for i := range nodes {
			nodes[i].Pool = fmt.Sprint("pool", r.IntN(2))
			size := 1 + r.IntN(3)
			configured := r.IntN(size)
			for k := range size {
				nodes[i].Options = append(nodes[i].Options, Option{
					Address: fmt.Sprint(i, ":", k), Machine: fmt.Sprint(r.IntN(4)), IsPrimary: k == 0, IsConfigured: k == configured,
				})
			}
		}
		chosen := Primaries(nodes)
		if got, want := costOfChoice(nodes, chosen), lowestCost(nodes, nil); got != want {
			t.Fatalf("seed %d: %v costs %v, want %v, for %+v", seed, chosen, got, want, nodes)
		}
		for i, n := range nodes {
			for k := range n.Options {
				n.Options[k].IsPrimary = n.Options[k].Address == chosen[i]
			}
		}
		if again := Primaries(nodes); !slices.Equal(again, chosen) {
			t.Fatalf("seed %d: %v becomes %v", seed, chosen, again)
		}
	}
}

func TestEvenPrimariesFindALongChainOfSwitches(t *testing.T) {
	const size = 500
	nodes := make([]Node, size)
	for i := range nodes { // machine 0 has two primaries, and the last machine none
		nodes[i] = Node{Pool: "main", Options: []Option{
			{Address: "present", Machine: fmt.Sprint(max(0, i-1)), IsPrimary: true}, {Address: "next", Machine: fmt.Sprint(i)},
		}}
	}
	if chosen := Primaries(nodes); chosen[0] != "present" || slices.Contains(chosen[1:], "present") {
		t.Errorf("got %v", chosen)
	}
}
