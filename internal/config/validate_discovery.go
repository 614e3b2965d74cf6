package config

import "fmt"

const (
	bySentinel   = "sentinel"
	byDNS        = "dns"
	byCluster    = "cluster"
	maxSentinels = 16
	// A pool with discovery: dns can have up to maxDNSNames host names. All these names together can have up to
	// maxDNSServers addresses.
	maxDNSNames   = 16
	maxDNSServers = 256
)

// ByDNS reports whether Ringmain finds the servers by looking up host names with DNS.
func (p *Pool) ByDNS() bool { return p.Discovery == byDNS }

// ByCluster reports whether the servers are the primaries of a Redis Cluster.
func (p *Pool) ByCluster() bool { return p.Discovery == byCluster }

// BySentinel reports whether the addresses of the servers come from sentinels.
func (p *Pool) BySentinel() bool { return p.Discovery == bySentinel }

// discovery checks how Ringmain finds the servers of a pool.
func (v *validator) discovery(path string, p *Pool) {
	v.oneOf(path+".discovery", &p.Discovery, "static", bySentinel, byDNS, byCluster)
	v.cluster(path, p)
	v.dns(path, p)
	s := &p.Sentinel
	v.auth(path+".sentinel.auth", &s.Auth)
	v.serverTLS(path+".sentinel.tls", &s.Secure, false, -1)
	switch {
	case p.Embedded != 0 && (p.BySentinel() || p.ByDNS() || p.ByCluster()):
		v.problem(path+".discovery", "must be static for embedded servers: Ringmain starts them itself; use nodes")
	case p.BySentinel() && (len(s.Addresses) == 0 || len(s.Addresses) > maxSentinels):
		v.problem(path+".sentinel.addresses", "must be 1 to %d with discovery: sentinel, are %d", maxSentinels, len(s.Addresses))
	case p.BySentinel():
		v.sentinels(path+".sentinel.addresses", s.Addresses)
	case len(s.Addresses) > 0 || s.Auth.source().given()+s.Auth.previousSource().given() > 0 || s.Secure.On:
		v.problem(path+".sentinel", "is only allowed with discovery: sentinel")
	}
}

// sentinels checks the addresses of the sentinels. Each address must be unique.
func (v *validator) sentinels(path string, addresses []string) {
	seen := map[string]int{}
	for i, text := range addresses {
		at := fmt.Sprintf("%s[%d]", path, i)
		a, err := splitAddress(text)
		if err != nil || a.path != "" || a.host == "" || a.port == 0 {
			v.problem(at, "must be host:port, with a port from 1 to 65535, is %q", clip(text))
			continue
		}
		if first, twice := seen[a.String()]; twice {
			v.problem(at, "is the same as %s[%d]", path, first)
		} else {
			seen[a.String()] = i
		}
	}
}

// dns checks a pool with discovery: dns.
func (v *validator) dns(path string, p *Pool) {
	if !p.ByDNS() {
		if p.DNS != DefaultPool().DNS {
			v.problem(path+".dns", "is only allowed with discovery: dns")
		}
		return
	}
	if len(p.Nodes) > maxDNSNames {
		v.problem(path+".nodes", "must be at most %d with discovery: dns, are %d: each name may have many addresses", maxDNSNames, len(p.Nodes))
	}
	inRange(v, path+".dns.interval", p.DNS.Interval, Second, Hour)
	if server := p.DNS.Server; server != "" {
		if a, err := splitAddress(server); err != nil || !a.ip.IsValid() || a.port == 0 {
			v.problem(path+".dns.server", "must be the IP address and port of a DNS server, such as 127.0.0.1:8600, is %q", clip(server))
		}
	}
	if p.Secure.On && p.Secure.ServerName == "" && p.Secure.ChecksName() {
		v.problem(path+".tls.server_name", "is required with discovery: dns: the addresses alone do not prove that the servers are yours")
	}
}

// cluster checks a pool with discovery: cluster.
func (v *validator) cluster(path string, p *Pool) {
	if !p.ByCluster() {
		return
	}
	usual := DefaultPool()
	switch {
	case p.Database != 0:
		v.problem(path+".database", "must be 0 with discovery: cluster, is %d: most clusters have no other database; separate the keys by a prefix, such as the key_prefix of a user", p.Database)
	case p.Distribution != usual.Distribution, p.Hash != usual.Hash, p.HashTag != usual.HashTag:
		v.problem(path, "must not have distribution, hash or hash_tag with discovery: cluster: the cluster decides where keys are; keep keys together with hash tags in braces")
	}
}

// ownList has the alternative to names and weights of nodes, by the kind of discovery.
var ownList = map[string]string{byDNS: "list the servers in nodes, and leave discovery out", byCluster: "leave it out, and assign the hash slots in the cluster"}

// These texts say why a pool cannot read from replicas, and what to do.
const (
	dnsHasNoReplicas      = "DNS does not tell replicas from primaries; list the servers and their replicas in nodes, and leave discovery out"
	embeddedHasNoReplicas = "embedded servers have no replicas; use nodes"
)

// discoveryNode checks a node of a pool with discovery: dns or cluster. Ringmain uses the address of this node only to find the
// servers of the pool.
func (v *validator) discoveryNode(path string, n Node, discovery string) {
	a, err := splitAddress(n.Address)
	switch {
	case err == nil && a.path != "":
		v.problem(path+".address", "must be host:port with discovery: %s: the servers that it finds have IP addresses; use the TCP port", discovery)
	case err != nil || a.host == "" || a.port == 0:
		v.problem(path+".address", "must be host:port with discovery: %s, with a port from 1 to 65535, is %q", discovery, clip(n.Address))
	case n.Name != "":
		v.problem(path+".name", "must be left out with discovery: %s: each server is named by its address; %s", discovery, ownList[discovery])
	case n.Weight != 1:
		v.problem(path+".weight", "must be 1 with discovery: %s, is %d: the entry only serves to find the servers; %s", discovery, n.Weight, ownList[discovery])
	case len(n.Replicas) > 0 && discovery == byCluster:
		v.problem(path+".replicas", "must be left out with discovery: cluster: the cluster knows its replicas; just set reads to replica or any")
	case len(n.Replicas) > 0:
		v.problem(path+".replicas", "must be left out with discovery: dns: %s", dnsHasNoReplicas)
	}
}

// sentinelNode checks a node of a pool with discovery: sentinel.
func (v *validator) sentinelNode(path string, n Node) {
	if len(n.Replicas) > 0 {
		v.problem(path+".replicas", "must be left out with discovery: sentinel: Ringmain asks the sentinels for them; just set reads to replica or any")
	}
	switch {
	case n.Address != "" && (n.Master == "" || n.Address != n.Endpoint()): // resolve sets that one
		v.problem(path+".address", "must be left out with discovery: sentinel: the sentinels supply the address; set master to the name that the sentinels have for the server")
	case !isMaster(n.Master):
		v.problem(path+".master", "must be 1 to %d visible ASCII characters with discovery: sentinel, is %q", maxMaster, clip(n.Master))
	}
}
