package simtest

import (
	"slices"

	"ringmain/internal/state"
)

// This file says what a node needs in order to serve without the risk of losing a write. It must not ask for more because Ringmain happens
// to need more.

// healNeeds repairs what the victim needs to serve the clients of the witness, and nothing else:
//
//   - the witness, and the servers of neededServers;
//   - in a fleet of three or more nodes, such servers for a majority of the nodes, and two thirds of all servers;
//   - a majority of the members, unless the victim has nothing to decide;
//   - the links from these proxies to each other and to these servers, and among the needed servers of a node.
//
// A fleet gives up no server that only one proxy misses, so the witness also needs its links to the other servers of these nodes.
func (r *progressRun) healNeeds() {
	witness := r.homes[r.witness.host]
	proxies := []*machine{witness}
	if r.shared && !r.goesOnWithoutStore() {
		hasAllLinks := func(m *machine) bool {
			return !slices.ContainsFunc(r.machines, func(other *machine) bool { return m.cut[other] })
		}
		members := bestFirst(bestFirst(r.memberMachines(), hasAllLinks), witness.reaches)
		proxies = append(proxies, members[:len(members)/2+1]...)
	}
	nodes := []*replicaGroup{r.victim}
	needsMajority := r.shared && r.nodes > 2
	if needsMajority {
		others := slices.DeleteFunc(r.listedGroups(), func(g *replicaGroup) bool { return g == r.victim })
		nodes = append(nodes, bestFirst(others, r.hasItsNeeds)[:r.nodes/2]...)
	}
	for _, g := range nodes {
		r.healTogether(proxies, r.neededServers(g)...)
		for _, s := range g.listed {
			if r.shared {
				r.setCut(witness, r.machineOf(s), false)
			}
		}
	}
	for _, s := range r.allServers() {
		if needsMajority && !r.reachesTwoThirds() {
			r.healTogether(proxies, s)
		}
	}
}

// neededServers returns one running process that has all acknowledged writes of a node, and further servers for min_copies. If there is no
// such process, or a restarted sole proxy cannot know which it is, any server may have the latest writes, and it returns them all.
func (r *progressRun) neededServers(g *replicaGroup) []*groupServer {
	copies := slices.DeleteFunc(slices.Clone(g.listed), func(s *groupServer) bool { return !s.hasAllWrites() })
	if len(copies) == 0 || r.lacksRecord(g) {
		return g.listed
	}
	best := bestFirst(bestFirst(copies, func(s *groupServer) bool { return s == g.primary() }), r.works)[0]
	return bestFirst(bestFirst(g.listed, r.works), func(s *groupServer) bool { return s == best })[:r.minCopies]
}

// hasAllWrites reports whether the server's process is the primary or in sync in all the latest records of its node, and has not ended.
func (s *groupServer) hasAllWrites() bool {
	return !s.down && !slices.ContainsFunc(s.group.records(), func(record *state.Replication) bool {
		isIt := func(entry state.Replica) bool { return entry.RunID == s.RunID() }
		return record.Primary != s.RunID() && !slices.ContainsFunc(record.InSync(), isIt)
	})
}

// lacksRecord reports whether a sole proxy has ended, and its successor has not confirmed the record of a node yet.
func (r *progressRun) lacksRecord(g *replicaGroup) bool {
	record := r.witness.statuses[g.key].Replication
	isUnconfirmed := func(entry state.Replica) bool { return entry.Unconfirmed }
	return !r.shared && (!r.witness.runs || record == nil || slices.ContainsFunc(record.Replicas, isUnconfirmed))
}

// goesOnWithoutStore reports whether the victim needs no decision: it is untouched, and the witness runs and reaches enough servers.
func (r *progressRun) goesOnWithoutStore() bool {
	return !r.touched[r.victim] && r.witness.serves && r.reachesTwoThirds() &&
		2*howMany(r.listedGroups(), func(g *replicaGroup) bool { return r.works(g.primary()) && g.primary().ended == nil }) > r.nodes
}

func (r *progressRun) hasItsNeeds(g *replicaGroup) bool {
	needed := r.neededServers(g)
	return howMany(needed, r.works) == len(needed)
}

func (r *progressRun) reachesTwoThirds() bool {
	all := r.allServers()
	return 3*howMany(all, r.works) >= 2*len(all)
}

// works reports whether a server runs, can save, and has its link to the witness.
func (r *progressRun) works(s *groupServer) bool {
	m := r.machineOf(s)
	return !s.down && !s.DiskFull && m.state == machineRuns && !m.cut[r.homes[r.witness.host]]
}

// healTogether repairs some machines, some servers with their machines and disks, and all links among them.
func (r *progressRun) healTogether(machines []*machine, servers ...*groupServer) {
	machines = slices.Clone(machines)
	for _, s := range servers {
		r.setDiskFull(s, false)
		machines = append(machines, r.machineOf(s))
	}
	for _, m := range machines {
		r.repair(m)
		for _, other := range machines {
			r.setCut(m, other, false)
		}
	}
}

// bestFirst returns the good elements of a list and then the others, each in their order.
func bestFirst[T any](list []T, isGood func(T) bool) []T {
	good := slices.DeleteFunc(slices.Clone(list), func(element T) bool { return !isGood(element) })
	return append(good, slices.DeleteFunc(slices.Clone(list), isGood)...)
}
