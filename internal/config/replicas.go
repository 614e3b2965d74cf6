package config

import (
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/wording"
)

// Zone is a place with servers, such as an availability zone.
type Zone struct {
	// Name is the name of the zone, as in the `zone` of the proxies there: 1 to 64 visible ASCII characters.
	Name string `yaml:"name" reload:"live"`
	// Servers are the addresses of the servers in the zone, as host:port.
	Servers []string `yaml:"servers" reload:"live"`
}

const maxZoneName = 64

// Replicates reports whether Ringmain sets up replication for a node in the file, and fails over.
func (p *Pool) Replicates() bool { return p.MayReplicate() && p.replicas() > 0 }

// MayReplicate reports whether Ringmain would set up the replicas of this pool's nodes. In a fleet, the list in use can have
// replicas that the file lacks.
func (p *Pool) MayReplicate() bool { return p.IsManaged() && !p.Reroutes() && !p.BySentinel() }

// Servers returns the addresses of all servers of the node, in the order of the file.
func (n *Node) Servers() []string { return append([]string{n.Address}, n.Replicas...) }

// ZoneOf returns the zone of the server at an address, or "" if the setting `zones` does not list it.
func (p *Pool) ZoneOf(address string) string {
	wanted := NormalAddress(address)
	for _, zone := range p.Zones {
		if slices.ContainsFunc(zone.Servers, func(server string) bool { return NormalAddress(server) == wanted }) {
			return zone.Name
		}
	}
	return ""
}

// waitForFailovers gives pools with replicas their default for on_node_down: a failover is short, so their clients wait for it.
func (d *decoder) waitForFailovers(c *Config) {
	for name, p := range c.Pools {
		if p.Replicates() && !d.given[join("pools", name)+".on_node_down"] {
			p.OnNodeDown = wait
		}
	}
}

// replication checks the settings for the replicas that Ringmain sets up.
func (v *validator) replication(path string, p *Pool) {
	inRange(v, path+".min_copies", p.MinCopies, 1, 1+maxReplicas)
	if !p.MayReplicate() {
		if p.MinCopies > 1 {
			v.problem(path+".min_copies", "must be 1 in this pool: Ringmain only counts the copies that it sets up itself; "+
				"use managed: true and nodes with replicas, without reroute or discovery")
		}
		return
	}
	for i, n := range p.Nodes {
		at := fmt.Sprintf("%s.nodes[%d]", path, i)
		if servers := 1 + len(n.Replicas); servers < p.MinCopies && p.MinCopies <= 1+maxReplicas {
			v.problem(at, "has %s, so it would refuse all writes with min_copies: %d; add replicas, or lower min_copies",
				wording.Count(servers, "server"), p.MinCopies)
		}
		if len(n.Replicas) > 0 && slices.ContainsFunc(n.Servers(), isUnix) {
			v.problem(at, "has replicas and a Unix socket: Redis replicates only over TCP; "+
				"use addresses at which the node's servers reach each other")
		}
	}
}

// zoneName checks the name of a zone, which can be empty.
func (v *validator) zoneName(path, name string) {
	if len(name) > maxZoneName || slices.ContainsFunc([]rune(name), notVisible) {
		v.problem(path, "must be at most %d visible ASCII characters without spaces, is %q", maxZoneName, clip(name))
	}
}

// zones checks the zones of a pool.
func (v *validator) zones(path string, zones []Zone) {
	names := map[string]bool{}
	places := map[string]string{}
	for i, zone := range zones {
		at := fmt.Sprintf("%s[%d]", path, i)
		v.zoneName(at+".name", zone.Name)
		switch {
		case zone.Name == "":
			v.problem(at+".name", "is missing: write each zone as {name: eu-1a, servers: [10.0.0.1:6379]}")
		case names[zone.Name]:
			v.problem(at+".name", "%q is also the name of an earlier zone: list its servers in one place", clip(zone.Name))
		}
		names[zone.Name] = true
		for k, address := range zone.Servers {
			place := fmt.Sprintf("%s.servers[%d]", at, k)
			v.serverAddress(place, address)
			if first, taken := places[NormalAddress(address)]; taken {
				v.problem(place, "is also %s: a server is in one zone", first)
			}
			places[NormalAddress(address)] = place
		}
	}
}

// zoneWarnings warns about servers in zones that the pool does not have. Those of a fleet or of discovery need not be in the file.
func (v *validator) zoneWarnings(path string, p *Pool, t *Topology) {
	if p.Discovery != "static" || p.IsManaged() && t.Shared() {
		return
	}
	listed := map[string]bool{}
	p.eachAddress(path, func(_, address string) { listed[NormalAddress(address)] = true })
	for i, zone := range p.Zones {
		for k, address := range zone.Servers {
			if !listed[NormalAddress(address)] {
				v.problem(fmt.Sprintf("%s.zones[%d].servers[%d]", path, i, k), "is no server of the pool: write its address as in nodes")
			}
		}
	}
}

// WithPrimariesOf returns a copy of a pool in which the Address of each node is its primary in used, another version of the pool.
// A node continues one of used if it lists that one's primary, or has its name and any of its servers. It then has that primary
// even if it does not list it, because its keys are there until a failover. used can be nil.
func (p *Pool) WithPrimariesOf(used *Pool) *Pool {
	if used == nil || !p.MayReplicate() || p.replicas()+used.replicas() == 0 {
		return p
	}
	aligned := *p
	aligned.Nodes = slices.Clone(p.Nodes)
	for i := range aligned.Nodes {
		n := &aligned.Nodes[i]
		if former := used.continuedBy(n); former != nil && former.Address != n.Address {
			n.Replicas = slices.DeleteFunc(n.Servers(), func(address string) bool { return address == former.Address })
			n.Address = former.Address
		}
	}
	return &aligned
}

// continuedBy returns the node of the pool whose data n has, or nil.
func (p *Pool) continuedBy(n *Node) *Node {
	servers := n.Servers()
	isListed := func(address string) bool { return slices.Contains(servers, address) }
	i := slices.IndexFunc(p.Nodes, func(own Node) bool { return own.Name == n.Name && slices.ContainsFunc(own.Servers(), isListed) })
	if i < 0 {
		i = slices.IndexFunc(p.Nodes, func(own Node) bool { return isListed(own.Address) })
	}
	if i < 0 {
		return nil
	}
	return &p.Nodes[i]
}

// Lists reports whether a node of the pool has a server at an address.
func (p *Pool) Lists(address string) bool {
	return slices.ContainsFunc(p.Nodes, func(n Node) bool { return n.Address == address || slices.Contains(n.Replicas, address) })
}

// CheckReplicas returns an error if a node of a managed pool cannot have these replicas. primary can be "".
func CheckReplicas(primary string, replicas []string) error {
	if len(replicas) > maxReplicas {
		return fmt.Errorf("a node can have at most %d replicas, not %d", maxReplicas, len(replicas))
	}
	taken := map[string]bool{NormalAddress(primary): true}
	for _, address := range replicas {
		v := &validator{}
		v.serverAddress("replica", address)
		switch {
		case len(v.problems) > 0:
			return fmt.Errorf("replica: %s", v.problems[0].Message)
		case isUnix(address) || isUnix(primary):
			return errors.New("a node with replicas cannot use a Unix socket, because Redis replicates only over TCP")
		case taken[NormalAddress(address)]:
			return fmt.Errorf("%s is listed twice", address)
		}
		taken[NormalAddress(address)] = true
	}
	return nil
}

// HasReplicated reports whether the server at an address belongs to a node whose replicas Ringmain sets up.
func (p *Pool) HasReplicated(address string) bool {
	has := func(n Node) bool { return len(n.Replicas) > 0 && slices.Contains(n.Servers(), address) }
	return p.MayReplicate() && slices.ContainsFunc(p.Nodes, has)
}
