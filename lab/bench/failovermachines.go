package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
)

// machineCount is the number of machines, and of nodes.
const machineCount = 3

// site is a system on three machines, which are groups of processes. Node i has client i, its primary on machine i, and its
// replica on the next one. Target i, a Raft member or a sentinel, is on machine i too. The clients and their proxy are on none.
type site struct {
	deployment
	// appendOnly is the servers' setting of this name.
	appendOnly string
	replicas   []*redistest.Server // by node
}

// siteSetUps starts each failoverSystem on three machines, by name.
var siteSetUps = map[string]func(*site, context.Context) error{
	"sole":     func(s *site, ctx context.Context) error { return s.startRingmain(ctx, (*deployment).soleTopology) },
	"fleet":    func(s *site, ctx context.Context) error { return s.startRingmain(ctx, (*deployment).fleetTopology) },
	"sentinel": (*site).startSentinels,
	"cluster":  (*site).startClusterNodes,
}

// nodesAround returns the node whose primary is on a machine, the one whose replica is there, and the untouched one.
func nodesAround(machine int) [machineCount]int {
	return [...]int{machine, (machine + 2) % machineCount, (machine + 1) % machineCount}
}

// processesOn returns what runs on a machine.
func (s *site) processesOn(machine int) []*redistest.Server {
	nodes := nodesAround(machine)
	processes := []*redistest.Server{s.primaries[nodes[0]], s.replicas[nodes[1]]}
	if len(s.targets) >= machineCount {
		processes = append(processes, s.targets[machine].server)
	}
	return processes
}

// coordinator returns the machine of a fleet's coordinator, or 0 in other systems.
func (s *site) coordinator(ctx context.Context) (machine int, err error) {
	if len(s.admins) < machineCount {
		return 0, nil
	}
	err = await(ctx, "a member coordinates", func() bool {
		machine = slices.IndexFunc(s.admins, func(admin string) bool {
			var list struct {
				Pools []struct{ View struct{ Decides bool } }
			}
			err := json.Unmarshal([]byte(poolsAt(admin)), &list)
			return err == nil && len(list.Pools) > 0 && list.Pools[0].View.Decides
		})
		return machine >= 0
	})
	return machine, err
}

// hasTwoCopies reports whether each node's replica has its link and its copy. With Ringmain, it must also be in sync.
func (s *site) hasTwoCopies() bool {
	linked := 0
	for _, server := range s.nodes {
		reply, _ := server.Do("ROLE")
		if role, _ := reply.([]any); len(role) > 3 && role[3] == "connected" {
			linked++
		}
	}
	return linked == machineCount && (s.admins == nil || replicasInSync(s.admins[len(s.admins)-1]) >= machineCount)
}

// addNodes starts the servers. options returns further settings for one of them; primary is nil unless it is a replica.
func (s *site) addNodes(options func(primary *redistest.Server) ([]string, error)) error {
	add := func(primary *redistest.Server) (*redistest.Server, error) {
		more, err := options(primary)
		if err != nil {
			return nil, err
		}
		return s.addServer(append(more, "appendonly", s.appendOnly)...)
	}
	for range machineCount {
		primary, err := add(nil)
		if err != nil {
			return err
		}
		replica, err := add(primary)
		if err != nil {
			return err
		}
		s.primaries, s.replicas = append(s.primaries, primary), append(s.replicas, replica)
	}
	return nil
}

func nodeName(node int) string { return fmt.Sprint("n", node) }

// startRingmain sends all clients through the last proxy, which is the follower or the sole one.
func (s *site) startRingmain(ctx context.Context, kind proxyTopology) error {
	if err := s.addNodes(func(*redistest.Server) ([]string, error) { return nil, nil }); err != nil {
		return err
	}
	pool := "pools:\n  main:\n    managed: true\n    nodes:\n"
	for i, primary := range s.primaries {
		pool += fmt.Sprintf("    - {name: %s, address: %q, replicas: [%q]}\n", nodeName(i), primary.Addr(), s.replicas[i].Addr())
	}
	if err := s.startProxies(ctx, kind, pool, machineCount); err != nil {
		return err
	}
	s.locate = func(int) string { return s.targets[len(s.targets)-1].server.Addr() }
	return s.aimClients(s.primaries)
}

// startSentinels gives the replicas their role as an argument, so that it survives a restart, as it would in their files.
func (s *site) startSentinels(ctx context.Context) error {
	err := s.addNodes(func(primary *redistest.Server) ([]string, error) {
		if primary == nil {
			return nil, nil
		}
		return []string{"replicaof", fmt.Sprint("127.0.0.1 ", primary.Port())}, nil
	})
	if err != nil {
		return err
	}
	if err := await(ctx, "the replicas have their copies", s.hasTwoCopies); err != nil {
		return err
	}
	sentinels := &directory{}
	for range machineCount {
		t, err := s.add("sentinel", sentineltest.Program(2, nil))
		if err != nil {
			return err
		}
		sentinels.servers = append(sentinels.servers, t.server)
		for i, primary := range s.primaries {
			if err := monitor(t.server, nodeName(i), primary.Addr()); err != nil {
				return err
			}
		}
	}
	for i := range machineCount {
		if err := s.awaitSentinels(ctx, nodeName(i)); err != nil {
			return err
		}
	}
	s.tags = slices.Repeat([]string{writtenTag}, machineCount)
	s.locate = func(node int) string {
		return addressIn(sentinels.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", nodeName(node)))
	}
	return nil
}

// startClusterNodes gives each primary a third of the hash slots.
func (s *site) startClusterNodes(ctx context.Context) error {
	var busPorts []string // in the order of s.nodes
	err := s.addNodes(func(*redistest.Server) ([]string, error) {
		bus, err := redistest.UnusedAddress()
		busPorts = append(busPorts, portOf(bus))
		return []string{"cluster-enabled", "yes", "cluster-node-timeout", othersTimeout, "cluster-port", portOf(bus),
			"cluster-require-full-coverage", "no"}, err
	})
	if err != nil {
		return err
	}
	for i, primary := range s.primaries {
		if _, err := primary.Do("CLUSTER", "ADDSLOTSRANGE", firstSlot(i), firstSlot(i+1)-1); err != nil {
			return err
		}
	}
	for i := 1; i < len(s.nodes); i++ {
		if _, err := s.nodes[0].Do("CLUSTER", "MEET", "127.0.0.1", s.nodes[i].Port(), busPorts[i]); err != nil {
			return err
		}
	}
	if err := s.awaitCluster(ctx); err != nil {
		return err
	}
	for i, primary := range s.primaries {
		if err := replicateInCluster(ctx, s.replicas[i], primary, s.primaries); err != nil {
			return err
		}
	}
	nodes := &directory{servers: s.primaries}
	s.tags = clusterTags
	s.locate = func(node int) string { return ownerIn(nodes.ask("CLUSTER", "SLOTS"), firstSlot(node)) }
	return nil
}

// clusterTags has a hash tag for each third of the hash slots: 3300, 7365 and 15495.
var clusterTags = []string{"{b}", "{c}", "{a}"}

// firstSlot returns where the hash slots of a node begin.
func firstSlot(node int) int64 { return int64(node * hashSlots / machineCount) }

// directory has the servers that tell clients where the primaries are. Like a client library, it asks one until that one fails.
type directory struct {
	servers []*redistest.Server
	failed  atomic.Int64 // selects the server
}

// ask returns the reply to a command, or nil if there is none within writerTimeout.
func (d *directory) ask(command ...any) (reply any) {
	failed := d.failed.Load()
	c, err := redistest.Dial(d.servers[failed%int64(len(d.servers))].Addr(), writerTimeout)
	if err == nil {
		defer c.Close()
		reply, err = c.Do(command...)
	}
	if err != nil {
		d.failed.CompareAndSwap(failed, failed+1)
		return nil
	}
	return reply
}
