package config

import (
	"fmt"
	"slices"
)

const (
	// pointsPerUnit is the number of points in a ring for each unit of weight.
	pointsPerUnit = 640
	// maxRingPoints is the maximum number of points in the rings of all pools together. It is also the maximum number of
	// entries in the tables of all pools with distribution: modula together.
	maxRingPoints = 2_000_000
	// maxWeight is the maximum weight of a node in a pool with distribution: ring or maglev.
	maxWeight = 100
	// maxMaglevWeights is the maximum sum of the weights in a pool with distribution: maglev. Its table has up to
	// 655,373 slots, and needs 100 of them for each unit of weight.
	maxMaglevWeights = 6_553
	// maxKetamaWeight is the maximum weight of a node in a pool with distribution: ketama. With this limit, the sum of
	// all weights fits into 32 bits.
	maxKetamaWeight = 1_000_000
)

// Distributions returns the values that the setting `distribution` of a pool can have.
func Distributions() []string {
	return []string{"ring", "ketama", "modula", "jump", "maglev"}
}

// Hashes returns the values that the setting `hash` of a pool can have. All hash functions except the first are those
// of twemproxy. They return the same results as in twemproxy, although some of twemproxy's functions have mistakes.
func Hashes() []string {
	return []string{
		"xxh64", "one_at_a_time", "md5", "crc16", "crc32", "crc32a", "fnv1_64", "fnv1a_64", "fnv1_32", "fnv1a_32",
		"hsieh", "murmur", "jenkins",
	}
}

// placement checks how a pool distributes its keys.
func (v *validator) placement(path string, p *Pool) {
	v.oneOf(path+".distribution", &p.Distribution, Distributions()...)
	v.oneOf(path+".hash", &p.Hash, Hashes()...)
	v.spread(path+".spread", p)
	most := maxWeight
	switch p.Distribution {
	case "jump":
		most = 1 // all servers have the same share
	case "ketama":
		most = maxKetamaWeight
	case "modula":
		most = maxRingPoints
	}
	for i, n := range p.Nodes {
		at := fmt.Sprintf("%s.nodes[%d].weight", path, i)
		if most == 1 && n.Weight != 1 {
			v.problem(at, "must be 1 with distribution jump, is %d: jump gives all servers the same share; use distribution ring", n.Weight)
			continue
		}
		inRange(v, at, n.Weight, 1, most)
	}
	if w := p.weights(); p.Distribution == "maglev" && w > maxMaglevWeights {
		v.problem(path, "with distribution maglev, the sum of the weights must be at most %d, is %d", maxMaglevWeights, w)
	}
}

// placementSize adds an error if the rings of all pools together have too many points, or their tables for modula too
// many entries.
func (v *validator) placementSize(pools map[string]*Pool) {
	points, entries := 0, 0
	for _, p := range pools {
		switch {
		case p == nil:
		case p.Distribution == "ring":
			points += pointsPerUnit * p.weights()
		case p.Distribution == "modula":
			entries += p.weights()
		}
	}
	if points > maxRingPoints {
		v.problem("pools", "the sum of the weights is too large: the rings would have %d points (%d for each unit of weight), at most %d are allowed",
			points, pointsPerUnit, maxRingPoints)
	}
	if entries > maxRingPoints {
		v.problem("pools", "with distribution modula, the sum of the weights must be at most %d, is %d", maxRingPoints, entries)
	}
}

// weights returns the sum of all valid weights in the pool. If Ringmain finds the servers with DNS or in a Redis Cluster, the
// result is the largest sum that is possible.
func (p *Pool) weights() int {
	if p.ByDNS() || p.ByCluster() {
		return maxDNSServers
	}
	sum := max(0, min(p.Embedded, maxServers))
	for _, n := range p.Nodes {
		sum += max(0, min(n.Weight, maxRingPoints))
	}
	return sum
}

// hashTooSmall reports whether the pool uses ketama with a hash function that only returns small numbers. Ketama places
// the servers on a circle of 32-bit numbers, so nearly all keys would then be on one server.
func (p *Pool) hashTooSmall() bool {
	return p.Distribution == "ketama" && slices.Contains([]string{"crc16", "crc32"}, p.Hash)
}

// Share is one of several names of a server. The server gets the keys of all its names. A server has several names if
// the file lists its address several times.
type Share struct {
	Name   string
	Weight int
	// Server is the index of the server in Pool.Nodes.
	Server int
}

// mayShare reports whether several nodes of the pool may have the same address. This is not allowed if the pool is
// managed, or if Ringmain finds the servers itself.
func (p *Pool) mayShare() bool { return p.Discovery == "static" && !p.IsManaged() }

// mergeNodes combines all nodes with the same address into one, so that Ringmain connects to this server, checks it and
// counts it only once. p.Shares then has the names and weights from the file, so every key stays on its server.
func (p *Pool) mergeNodes() {
	if !p.mayShare() {
		return
	}
	first := map[string]int{}
	var servers []Node
	var shares []Share
	for _, n := range p.Nodes {
		a, _ := splitAddress(n.Address) // valid
		i, known := first[a.String()]
		if !known {
			i = len(servers)
			first[a.String()] = i
			servers = append(servers, n)
		} else {
			servers[i].Replicas = slices.Concat(servers[i].Replicas, n.Replicas)
		}
		shares = append(shares, Share{n.Name, n.Weight, i})
	}
	if len(servers) < len(p.Nodes) {
		p.Nodes, p.Shares = servers, shares
	}
}

// sharedWarnings warns about nodes with the same address.
func (v *validator) sharedWarnings(path string, p *Pool) {
	if !p.mayShare() {
		return
	}
	first := map[string]int{}
	for i, n := range p.Nodes {
		a, err := splitAddress(n.Address)
		if err != nil {
			continue
		}
		if before, twice := first[a.String()]; twice {
			v.problem(fmt.Sprintf("%s.nodes[%d]", path, i), "is the same server as %s.nodes[%d], which gets the keys of both and is shown with the first name", path, before)
		} else {
			first[a.String()] = i
		}
	}
}
