package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/sentineltest"
)

// failoverSystem is a way to replace a primary that has failed. start returns when the system is ready for a failure.
type failoverSystem struct {
	name, title string
	start       func(*deployment, context.Context) error
}

var failoverSystems = []failoverSystem{
	{"sole", "Ringmain, sole proxy", (*deployment).startSole},
	{"fleet", "Ringmain, fleet", (*deployment).startFleet},
	{"sentinel", "Sentinel", (*deployment).startSentinel},
	{"cluster", "Redis Cluster", (*deployment).startRedisCluster},
}

// othersTimeout is the time after which sentinels and the nodes of a cluster suspect a server, in milliseconds.
const othersTimeout = "1000"

// hashSlots is the number of hash slots in a Redis Cluster.
const hashSlots = 16384

// deployment is a running failoverSystem. Its servers are reached through relays.
type deployment struct {
	fleet
	binary  string
	network redistest.Network
	// relays has those of each server: the one for clients, and in a cluster the one for the other nodes.
	relays           map[*redistest.Server][]*redistest.Relay
	primary, replica *redistest.Server
	// neighbour is what a client on the primary's side of a cut connects to: a proxy, or the primary itself.
	neighbour *redistest.Server
	// locate returns the address to which a client connects now, or "" if there is none.
	locate func(client int) string
	// patience replaces writerTimeout unless it is 0.
	patience time.Duration
	// tags has the hash tag of each client's keys.
	tags []string
	// primaries is only set in a large pool and on three machines, which have no relays.
	primaries []*redistest.Server
	// admins has the address of each proxy's API, in the order of targets.
	admins []string
}

func (d *deployment) close() {
	d.fleet.close()
	for _, relays := range d.relays {
		closeRelays(relays)
	}
}

func closeRelays(relays []*redistest.Relay) {
	for _, r := range relays {
		r.Close()
	}
}

func (d *deployment) addressOf(s *redistest.Server) string { return d.relays[s][0].Addr() }

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// addRelayed starts a server that tells others the addresses of its relays.
func (d *deployment) addRelayed(inCluster bool) (s *redistest.Server, err error) {
	var relays []*redistest.Relay
	defer func() {
		if err != nil {
			closeRelays(relays)
		}
	}()
	front, err := redistest.NewRelay("")
	if err != nil {
		return nil, err
	}
	relays = append(relays, front)
	options := []string{"replica-announce-port", portOf(front.Addr())}
	if inCluster {
		busAddress, err := redistest.UnusedAddress()
		if err != nil {
			return nil, err
		}
		bus, err := redistest.NewRelay(busAddress)
		if err != nil {
			return nil, err
		}
		relays = append(relays, bus)
		options = append(options, "cluster-enabled", "yes", "cluster-node-timeout", othersTimeout, "cluster-port", portOf(busAddress),
			"cluster-announce-port", portOf(front.Addr()), "cluster-announce-bus-port", portOf(bus.Addr()))
	}
	if s, err = d.addServer(options...); err != nil {
		return nil, err
	}
	front.SetTarget(s.Addr())
	for _, r := range relays {
		d.network.Add(r, s)
	}
	if d.relays == nil {
		d.relays = map[*redistest.Server][]*redistest.Relay{}
	}
	d.relays[s] = relays
	return s, nil
}

// addRelayedPair starts the primary and the server that will be its replica.
func (d *deployment) addRelayedPair(inCluster bool) (err error) {
	if d.primary, err = d.addRelayed(inCluster); err != nil {
		return err
	}
	d.neighbour = d.primary
	d.replica, err = d.addRelayed(inCluster)
	return err
}

// killPrimary also drops what the relays hold, and makes them refuse connections, as the server's port does.
func (d *deployment) killPrimary() {
	d.primary.Kill()
	for _, r := range d.relays[d.primary] {
		r.Down()
	}
}

func (d *deployment) restartPrimary() error {
	if err := os.RemoveAll(filepath.Join(d.primary.Dir(), "dump.rdb")); err != nil {
		return err
	}
	if err := d.primary.Restart(); err != nil {
		return err
	}
	for _, r := range d.relays[d.primary] {
		if err := r.Up(); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) startSole(ctx context.Context) error {
	return d.startPair(ctx, (*deployment).soleTopology)
}

func (d *deployment) startFleet(ctx context.Context) error {
	return d.startPair(ctx, (*deployment).fleetTopology)
}

// proxyTopology returns the section topology of each proxy.
type proxyTopology func(*deployment) ([]string, error)

func (*deployment) soleTopology() ([]string, error) { return []string{"sole_proxy: true"}, nil }

func (d *deployment) fleetTopology() (topologies []string, err error) {
	members, err := freeAddresses(3)
	if err != nil {
		return nil, err
	}
	if d.scratch, err = os.MkdirTemp("", "ringmain-bench-"); err != nil {
		return nil, err
	}
	for _, member := range members {
		topologies = append(topologies, fmt.Sprintf("store: raft, raft: {address: %q, members: [%s], data: %q}",
			member, strings.Join(quoted(members), ", "), filepath.Join(d.scratch, portOf(member))))
	}
	return append(topologies, "store: follow"), nil
}

// startPair starts a pool of one node, and its proxies.
func (d *deployment) startPair(ctx context.Context, kind proxyTopology) error {
	if err := d.addRelayedPair(false); err != nil {
		return err
	}
	return d.startProxies(ctx, kind, replicatedPool(d.addressOf(d.primary), d.addressOf(d.replica)), 1)
}

// startProxies starts the proxies of a pool, and waits until so many replicas are in sync. The last proxy is the primary's neighbour.
func (d *deployment) startProxies(ctx context.Context, kind proxyTopology, pool string, replicas int) error {
	topologies, err := kind(d)
	if err != nil {
		return err
	}
	if d.admins, err = freeAddresses(len(topologies)); err != nil {
		return err
	}
	for i, topology := range topologies {
		t, err := d.add(ringmain, proxyProgram(d.binary, d.admins[i], "loops: 1\ntopology: {"+topology+"}\n"+pool))
		if err != nil {
			return err
		}
		d.neighbour = t.server
	}
	d.locate = func(client int) string { return d.targets[client%len(d.targets)].server.Addr() }
	for _, admin := range d.admins {
		if err := awaitInSync(ctx, admin, replicas); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) startSentinel(ctx context.Context) error {
	if err := d.addRelayedPair(false); err != nil {
		return err
	}
	if err := replicate(ctx, d.replica, d.addressOf(d.primary)); err != nil {
		return err
	}
	for range 3 {
		t, err := d.add("sentinel", sentineltest.Program(2, nil))
		if err != nil {
			return err
		}
		if err := monitor(t.server, "a", d.addressOf(d.primary)); err != nil {
			return err
		}
	}
	if err := d.awaitSentinels(ctx, "a"); err != nil {
		return err
	}
	d.locate = func(client int) string {
		reply, _ := d.targets[client%len(d.targets)].server.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "a")
		return addressIn(reply)
	}
	return nil
}

// monitor makes one of three sentinels watch a primary.
func monitor(sentinel *redistest.Server, name, primary string) error {
	if _, err := sentinel.Do("SENTINEL", "MONITOR", name, "127.0.0.1", portOf(primary), 2); err != nil {
		return err
	}
	_, err := sentinel.Do("SENTINEL", "SET", name, "down-after-milliseconds", othersTimeout, "failover-timeout", 5000)
	return err
}

// awaitSentinels waits until the sentinels of a primary know each other and its replica.
func (d *deployment) awaitSentinels(ctx context.Context, name string) error {
	for _, t := range d.targets {
		if err := awaitReply(ctx, t.server, "num-other-sentinels 2", "SENTINEL", "MASTER", name); err != nil {
			return err
		}
		if err := awaitReply(ctx, t.server, "master-link-status ok", "SENTINEL", "REPLICAS", name); err != nil {
			return err
		}
	}
	return nil
}

// addressIn returns host:port from a reply that begins with these two, or "".
func addressIn(reply any) string {
	if fields, _ := reply.([]any); len(fields) >= 2 {
		return fmt.Sprint(fields[0], ":", fields[1])
	}
	return ""
}

// startRedisCluster gives the primary all hash slots but two. Their owners are there to vote.
func (d *deployment) startRedisCluster(ctx context.Context) error {
	if err := d.addRelayedPair(true); err != nil {
		return err
	}
	if _, err := d.primary.Do("CLUSTER", "ADDSLOTSRANGE", 2, hashSlots-1); err != nil {
		return err
	}
	var voters []*redistest.Server
	for slot := range 2 {
		voter, err := d.addRelayed(true)
		if err != nil {
			return err
		}
		if _, err := voter.Do("CLUSTER", "ADDSLOTS", slot); err != nil {
			return err
		}
		voters = append(voters, voter)
	}
	for _, s := range d.nodes[1:] {
		if _, err := d.primary.Do("CLUSTER", "MEET", "127.0.0.1", portOf(d.addressOf(s)), portOf(d.relays[s][1].Addr())); err != nil {
			return err
		}
	}
	if err := d.awaitCluster(ctx); err != nil {
		return err
	}
	if err := replicateInCluster(ctx, d.replica, d.primary, voters); err != nil {
		return err
	}
	d.locate = func(client int) string {
		reply, _ := voters[client%len(voters)].Do("CLUSTER", "SLOTS")
		return ownerIn(reply, hashSlots-1)
	}
	return nil
}

// replicateInCluster makes a node a replica, and waits until it has its copy and the voters know its role.
func replicateInCluster(ctx context.Context, replica, primary *redistest.Server, voters []*redistest.Server) error {
	id, err := primary.Do("CLUSTER", "MYID")
	if err != nil {
		return err
	}
	if err := awaitReply(ctx, replica, "OK", "CLUSTER", "REPLICATE", id); err != nil {
		return err
	}
	if err := awaitReply(ctx, replica, "master_link_status:up", "INFO", "replication"); err != nil {
		return err
	}
	for _, voter := range voters {
		if err := awaitReply(ctx, voter, fmt.Sprint("slave ", id), "CLUSTER", "NODES"); err != nil {
			return err
		}
	}
	return nil
}

// ownerIn returns the address of a hash slot's primary from a reply to CLUSTER SLOTS, or "".
func ownerIn(reply any, slot int64) string {
	ranges, _ := reply.([]any)
	for _, r := range ranges {
		if fields := r.([]any); fields[0].(int64) <= slot && slot <= fields[1].(int64) {
			return addressIn(fields[2])
		}
	}
	return ""
}
