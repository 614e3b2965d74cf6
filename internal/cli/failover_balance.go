package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/kube/even"
)

// balance spreads the primaries evenly over the machines. It begins once all the replicas that this needs are in sync. At the deadline,
// it does what is possible without the others, and fails.
func (s *switcher) balance(ctx context.Context) error {
	var obstacles []string
	err := s.run(ctx, func(ctx context.Context) (done bool, awaited string, err error) {
		primaries := s.evenWith(func(replicatedNode, api.Replica) bool { return true })
		obstacles = nil
		for i, n := range s.nodes {
			why, mayPass := n.unsettled(), true
			if k := slices.IndexFunc(n.Replication.Replicas, func(r api.Replica) bool { return r.Address == primaries[i] }); k >= 0 {
				why, mayPass = s.obstacle(n, n.Replication.Replicas[k])
			}
			if why == "" {
				continue
			}
			obstacles = append(obstacles, fmt.Sprintf("%s: %s", n, why))
			if mayPass {
				awaited = cmp.Or(awaited, fmt.Sprintf("node %s: %s", n, why))
			}
		}
		if awaited != "" && !s.isOverdue() {
			return false, awaited, nil
		}
		if len(obstacles) > 0 {
			primaries = s.evenWith(func(n replicatedNode, r api.Replica) bool {
				why, _ := s.obstacle(n, r)
				return why == ""
			})
		}
		hasAsked, err := s.promote(ctx, primaries)
		return !hasAsked, "", err
	})
	if err != nil {
		return err
	}
	for _, n := range s.nodes {
		if n.mixesVersions() {
			s.say("note: node %s keeps its primary until its servers have the same version", n)
		}
	}
	for _, obstacle := range obstacles {
		s.say("%s", obstacle)
	}
	if len(obstacles) > 0 {
		return fmt.Errorf("the primaries may not be even yet (%s): see ringmain status, and run this again, or with a longer --wait",
			printable(s.primariesByMachine()))
	}
	if s.switched == 0 {
		s.say("primaries, as before: %s", s.primariesByMachine())
	} else {
		s.say("primaries: %s", s.primariesByMachine())
	}
	return nil
}

// evenWith is even.Primaries for s.nodes, with the replicas for which counts returns true.
func (s *switcher) evenWith(counts func(replicatedNode, api.Replica) bool) []string {
	choices := make([]even.Node, len(s.nodes))
	for i, n := range s.nodes {
		addresses := []string{n.Address}
		for _, r := range n.Replication.Replicas {
			if !r.LastResort && !n.mixesVersions() && counts(n, r) {
				addresses = append(addresses, r.Address)
			}
		}
		choices[i] = n.choice(addresses...)
	}
	return even.Primaries(choices)
}

// mixesVersions reports whether the node is amid an upgrade. A newer primary could cost it its replicas, which evenness is not worth.
func (n replicatedNode) mixesVersions() bool {
	return slices.ContainsFunc(n.Replication.Risks, func(r api.Risk) bool {
		return r.Kind == api.RiskWeaker && r.Aspect == api.AspectVersion
	})
}

// primariesByMachine returns a text such as "2 on m1, 0 on m2".
func (s *switcher) primariesByMachine() string {
	counts := map[string]int{}
	for _, n := range s.nodes {
		for _, r := range n.Replication.Replicas {
			counts[config.MachineOf(r.Address)] += 0
		}
		counts[config.MachineOf(n.Address)]++
	}
	var parts []string
	for _, machine := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d on %s", counts[machine], machine))
	}
	return strings.Join(parts, ", ")
}
