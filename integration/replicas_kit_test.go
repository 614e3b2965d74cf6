package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// nodeServer is a server of a replicated node. Proxies and replicas reach it through a relay, and Do reaches it directly.
type nodeServer struct {
	*redistest.Server
	t     *testing.T
	relay *redistest.Relay
}

// Addr returns the address in the files.
func (s *nodeServer) Addr() string { return s.relay.Addr() }

// crash kills the server. The relay drops what it holds, and refuses connections.
func (s *nodeServer) crash() {
	s.Kill()
	s.relay.Down()
}

// crashIfReplaceable is crash for a primary. If a starved machine has made it drop its replicas, it stays up, and the result is false.
func (s *nodeServer) crashIfReplaceable() bool {
	s.t.Helper()
	s.relay.Down() // so that the marker cannot change any more
	marker, _ := execute(s.t, s.Server, "GET", state.MarkerKey).(string)
	if !strings.Contains(marker, api.ReplicaInSync) {
		succeed(s.t, s.relay.Up())
		return false
	}
	s.Kill()
	return true
}

// restartEmpty starts the server after a crash, without the dump that a full sync leaves.
func (s *nodeServer) restartEmpty() {
	s.t.Helper()
	succeed(s.t, os.RemoveAll(filepath.Join(s.Dir(), "dump.rdb")))
	succeed(s.t, s.Restart())
	succeed(s.t, s.relay.Up())
}

// replicatedNode has the servers of a node in the order of the file.
type replicatedNode struct {
	name    string
	servers []*nodeServer
	// moving is set while the node joins or leaves the pool. Without keys, it does not fail over: it leaves, and may join again.
	moving bool
}

// serverAt returns nil if the node has no server at the address.
func (n *replicatedNode) serverAt(address string) *nodeServer {
	for _, s := range n.servers {
		if s.Addr() == address {
			return s
		}
	}
	return nil
}

// linesOf returns nodes for deploy.
func linesOf(nodes ...*replicatedNode) (lines []string) {
	for _, n := range nodes {
		line := nodeAt(n.name, n.servers[0], 1)
		for _, s := range n.servers[1:] {
			line += " " + s.Addr()
		}
		lines = append(lines, line)
	}
	return lines
}

// replicatedPool is a durable pool whose replicas Ringmain sets up.
type replicatedPool struct {
	*managedPool
	nodes   []*replicatedNode
	network *redistest.Network // has the relays of the servers, and of the members of a fleet
	raft    *raftMembers       // nil with a sole proxy
	options []string           // of each new server
	// away is a proxy that a test has frozen or cut off, or nil. It is not asked about the pool.
	away *deployed
}

// proxyCount says who serves a pool.
type proxyCount int

const (
	oneProxy    proxyCount = 1
	fourProxies proxyCount = 4 // three members, and then a follower
)

// alwaysWithBothTopologies runs a test with a sole proxy, and then with a fleet.
func alwaysWithBothTopologies(t *testing.T, test func(t *testing.T, proxies proxyCount)) {
	tier.Long(t)
	t.Run("sole proxy", func(t *testing.T) { test(t, oneProxy) })
	t.Run("fleet", func(t *testing.T) { test(t, fourProxies) })
}

// withBothTopologies is alwaysWithBothTopologies, but leaves the fleet to `make release-check`.
func withBothTopologies(t *testing.T, test func(t *testing.T, proxies proxyCount)) {
	alwaysWithBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		if proxies == fourProxies {
			tier.Variant(t, "the same with a fleet")
		}
		test(t, proxies)
	})
}

// withSoleProxyFirst is alwaysWithBothTopologies, but leaves the fleet to `make torture`.
func withSoleProxyFirst(t *testing.T, test func(t *testing.T, proxies proxyCount)) {
	alwaysWithBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		if proxies == fourProxies {
			tier.Torture(t, "takes long")
		}
		test(t, proxies)
	})
}

// watchful is the setting for pools whose servers hang. A starved machine can make such a pool drop a replica, or fail over.
const watchful = "timeouts: {request: 1500ms, connect: 1500ms, slow: 4s}\n    health: {interval: 100ms, timeout: 700ms}"

// startReplicated starts a pool with nodes a, b and so on, and waits until all replicas are in sync. shape has the number of servers
// of each node.
func startReplicated(t *testing.T, proxies proxyCount, shape []int, settings ...string) *replicatedPool {
	t.Helper()
	return startReplicatedWith(t, currentProgram(t), proxies, shape, settings...)
}

// startReplicatedWith is startReplicated for any release's program.
func startReplicatedWith(t *testing.T, program string, proxies proxyCount, shape []int, settings ...string) *replicatedPool {
	t.Helper()
	return newReplicated(t, shape).start(program, proxies, settings...)
}

// newReplicated starts only the servers of a pool, with options as for redistest.Start.
func newReplicated(t *testing.T, shape []int, options ...string) *replicatedPool {
	t.Helper()
	p := &replicatedPool{managedPool: &managedPool{t: t}, network: &redistest.Network{}, options: options}
	for i, size := range shape {
		p.nodes = append(p.nodes, p.newNode(nodeName(i), size))
	}
	return p
}

// start starts the proxies after newReplicated, and returns p when all replicas are in sync.
func (p *replicatedPool) start(program string, proxies proxyCount, settings ...string) *replicatedPool {
	t := p.t
	t.Helper()
	tier.Needs(t, tier.Race)
	roles := []option{soleProxy}
	if proxies == fourProxies {
		p.raft = newRaftMembers(t, 3)
		roles = []option{p.raft.inFleet, p.raft.inFleet, p.raft.inFleet, inFleet(nil)}
	}
	p.managedPool = startManagedWith(t, program, durablePool, roles, linesOf(p.nodes...), settings)
	if p.raft != nil {
		for i, link := range p.raft.links {
			p.network.Add(link, p.proxies[i].Server)
		}
	}
	t.Cleanup(func() {
		if present := p.present(); t.Failed() && len(present) > 0 {
			_, state := present[0].http.get(t, "/api/pools")
			t.Log("the pool in the end:", state)
		}
	})
	p.awaitInSync()
	return p
}

// newNode starts the servers of a node that is in no file yet.
func (p *replicatedPool) newNode(name string, size int) *replicatedNode {
	p.t.Helper()
	n := &replicatedNode{name: name}
	for range size {
		n.servers = append(n.servers, p.newServer())
	}
	return n
}

func (p *replicatedPool) newServer() *nodeServer {
	p.t.Helper()
	server := redistest.Start(p.t, slices.Concat(noSyncDelay, p.options)...)
	s := &nodeServer{Server: server, t: p.t, relay: redistest.StartRelay(p.t, server.Addr())}
	p.network.Add(s.relay, server)
	return s
}

// last returns the sole proxy, or the follower.
func (p *replicatedPool) last() *deployed { return p.proxies[len(p.proxies)-1] }

// present returns the proxies that run, and are not away.
func (p *replicatedPool) present() []*deployed {
	return slices.DeleteFunc(slices.Clone(p.proxies), func(d *deployed) bool { return d == p.away || d.Pid() == 0 })
}

// nodeRoles is what a proxy says about the servers of a node.
type nodeRoles struct {
	primary *nodeServer // nil if the proxy knows none
	inSync  []*nodeServer
}

func (p *replicatedPool) rolesAt(d *deployed, n *replicatedNode) (roles nodeRoles) {
	p.t.Helper()
	for _, state := range d.http.poolState(p.t).Servers {
		if state.Node != n.name || state.Replica {
			continue
		}
		roles.primary = n.serverAt(state.Address)
		if state.Replication == nil {
			continue
		}
		for _, replica := range state.Replication.Replicas {
			if replica.State == api.ReplicaInSync {
				roles.inSync = append(roles.inSync, n.serverAt(replica.Address))
			}
		}
	}
	return roles
}

// roles asks the first proxy that is present.
func (p *replicatedPool) roles(n *replicatedNode) nodeRoles {
	p.t.Helper()
	return p.rolesAt(p.present()[0], n)
}

// acceptsWrites reports whether all nodes acknowledge a write through a proxy. It leaves no key.
func acceptsWrites(d *deployed) bool {
	args := []any{"DEL"}
	for i := range fleetKeys {
		args = append(args, fmt.Sprint("probe", i))
	}
	_, err := d.Do(args...)
	return err == nil
}

// awaitInSync waits until each proxy that is present serves all nodes, and says that all their replicas are in sync. It writes first,
// because a proxy takes a moment to notice that a server is gone.
func (p *replicatedPool) awaitInSync() {
	p.t.Helper()
	p.await("all replicas are in sync", func() bool {
		for _, d := range p.present() {
			if !acceptsWrites(d) {
				return false
			}
			for _, n := range p.nodes {
				roles := p.rolesAt(d, n)
				if roles.primary == nil || len(roles.inSync) != len(n.servers)-1 {
					return false
				}
			}
		}
		return true
	})
}

// pair waits until all replicas are in sync, and returns the primary and a replica of a node.
func (p *replicatedPool) pair(n *replicatedNode) (primary, replica *nodeServer) {
	p.t.Helper()
	for {
		p.awaitInSync()
		if roles := p.roles(n); roles.primary != nil && len(roles.inSync) > 0 {
			return roles.primary, roles.inSync[0]
		}
	}
}

// awaitReplaced waits until a node has another primary. It returns false if the node cannot get one, because it has dropped its replicas.
func (p *replicatedPool) awaitReplaced(n *replicatedNode, former *nodeServer) (replaced bool) {
	p.t.Helper()
	p.await("node "+n.name+" has another primary", func() bool {
		roles := p.roles(n)
		replaced = roles.primary != nil && roles.primary != former
		return replaced || roles.primary == former && len(roles.inSync) == 0
	})
	return replaced
}

// awaitDropped waits until a server is no replica in sync.
func (p *replicatedPool) awaitDropped(n *replicatedNode, replica *nodeServer) {
	p.t.Helper()
	p.await("a replica of node "+n.name+" is dropped", func() bool {
		roles := p.roles(n)
		return roles.primary != nil && !slices.Contains(roles.inSync, replica)
	})
}

// coordinator waits until a member of the fleet decides, and returns it.
func (p *replicatedPool) coordinator() (found *deployed) {
	p.t.Helper()
	p.await("a member decides", func() bool {
		for _, d := range p.present() {
			if view := d.http.poolState(p.t).View; view != nil && view.Decides {
				found = d
			}
		}
		return found != nil
	})
	return found
}
