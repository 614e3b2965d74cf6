package config

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

const (
	// maxName is the maximum length of a server's name, in bytes. The distribution ketama ignores all bytes after the
	// first 272.
	maxName     = 272
	maxMaster   = 128
	maxPools    = 64
	maxServers  = 1000
	maxDatabase = 1<<31 - 2
)

// pools checks all pools.
func (v *validator) pools(pools map[string]*Pool) {
	if len(pools) == 0 {
		v.problem("pools", "is missing: %s; with locks and counters, a pool is needed for all other keys", smallest)
		return
	}
	if len(pools) > maxPools {
		v.problem("pools", "must be at most %d, are %d", maxPools, len(pools))
		return
	}
	servers := 0
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		path := join("pools", name)
		if !isName(name) {
			v.problem(path, "the name must be 1 to 64 letters, digits, - and _")
		}
		p := pools[name]
		if p == nil {
			continue
		}
		v.pool(path, p)
		servers += len(p.Nodes) + p.replicas() + max(0, min(p.Embedded, maxServers))
	}
	if servers > maxServers {
		v.problem("pools", "must have at most %d servers together, replicas included, have %d", maxServers, servers)
	}
	v.placementSize(pools)
}

const embeddedHasNoPassword = "embedded servers have no password; use nodes, or leave auth out"

// pool checks the settings of one pool.
func (v *validator) pool(path string, p *Pool) {
	switch {
	case p.Embedded != 0 && len(p.Nodes) > 0:
		v.problem(path, "give either embedded or nodes, not both")
	case p.Embedded == 0 && len(p.Nodes) == 0:
		v.problem(path, "must have nodes, or embedded servers (1 to 16)")
	}
	inRange(v, path+".embedded", p.Embedded, 0, 16)
	v.discovery(path, p)
	v.nodes(path+".nodes", p)
	inRange(v, path+".database", p.Database, 0, maxDatabase)
	v.placement(path, p)
	if n := len(p.HashTag); n != 0 && (n != 2 || strings.ContainsFunc(p.HashTag, notVisible)) {
		v.problem(path+".hash_tag", "must be empty or exactly two visible ASCII characters, is %q", clip(p.HashTag))
	}
	v.oneOf(path+".on_node_down", &p.OnNodeDown, whenDown[:]...)
	v.checkMoves(path+".moves", p)
	v.oneOf(path+".reads", &p.Reads, ReadsFrom()...)
	v.replicas(path+".nodes", p.Nodes)
	v.replication(path, p)
	v.zones(path+".zones", p.Zones)
	v.hedge(path+".hedge", p)
	t := p.Timeouts
	inRange(v, path+".timeouts.connect", t.Connect, 10*Millisecond, Minute)
	inRange(v, path+".timeouts.request", t.Request, Millisecond, 10*Minute)
	inRange(v, path+".timeouts.slow", t.Slow, max(t.Request, Millisecond), 24*Hour)
	inRange(v, path+".timeouts.wait", t.Wait, Millisecond, 24*Hour)
	inRange(v, path+".timeouts.reroute", t.Reroute, 0, 24*Hour)
	v.health(path+".health", &p.Health)
	v.auth(path+".auth", &p.Auth)
	if p.Embedded != 0 && p.Auth.source().given() == 1 {
		v.problem(path+".auth", embeddedHasNoPassword)
	}
	v.poolAccess(path, p)
}

// health checks the settings for the health checks of a pool.
func (v *validator) health(path string, h *Health) {
	inRange(v, path+".interval", h.Interval, 50*Millisecond, 10*Minute)
	inRange(v, path+".timeout", h.Timeout, 10*Millisecond, Minute)
	inRange(v, path+".fall", h.Fall, 1, 100)
	if after, least := h.RerouteAfter, 200*Millisecond; after != 0 && (after < least || after > Minute) {
		v.problem(path+".reroute_after", "must be 0s, or %v to %v, is %v", least, Minute, after)
	}
	inRange(v, path+".rise", h.Rise, 1, 100)
	inRange(v, path+".hold", h.Hold, 0, Hour)
	inRange(v, path+".hold_max", h.HoldMax, max(h.Hold, 0), 24*Hour)
	inRange(v, path+".max_down_percent", h.MaxDownPercent, 0, 100)
}

// nodes checks the nodes of a pool. Each node needs its own name. It also needs its own address, unless mayShare
// returns true for the pool.
func (v *validator) nodes(path string, p *Pool) {
	nodes, sentinel := p.Nodes, p.BySentinel()
	names, places := map[string]int{}, map[string]int{}
	for i, n := range nodes {
		at := fmt.Sprintf("%s[%d]", path, i)
		v.node(at, n, p)
		name := n.name()
		first, twice := names[name]
		switch {
		case !twice:
			names[name] = i
		case n.Name != "" || nodes[first].Name != "": // if neither node has a name, the duplicate address or master is reported below
			v.problem(at+".name", "%q is also the name of %s[%d]", clip(name), path, first)
		}
		key, place := ".address", ""
		if a, err := splitAddress(n.Address); err == nil {
			place = a.String()
		}
		if sentinel {
			key, place = ".master", n.Master
		}
		if place == "" {
			continue
		}
		first, twice = places[place]
		switch {
		case !twice:
			places[place] = i
		case !p.mayShare():
			v.problem(at+key, "is the same as that of %s[%d]", path, first)
		case n.Name == "" || nodes[first].Name == "":
			v.problem(at+key, "is the same as that of %s[%d]; to use one server for both nodes, give each node a name", path, first)
		}
	}
}

// name returns the name of the node. If the file does not set a name, the node is named after its address or its
// Sentinel master.
func (n *Node) name() string { return cmp.Or(n.Name, n.Address, n.Master) }

// node checks one node of a pool.
func (v *validator) node(path string, n Node, p *Pool) {
	if len(n.Name) > maxName || !isVisible(n.Name) {
		v.problem(path+".name", "must be at most %d bytes of visible UTF-8 characters without spaces, is %q", maxName, clip(n.Name))
	}
	if p.BySentinel() {
		v.sentinelNode(path, n)
		return
	}
	if n.Master != "" {
		v.problem(path+".master", "is for discovery: sentinel")
	}
	if p.ByDNS() || p.ByCluster() {
		v.discoveryNode(path, n, p.Discovery)
		return
	}
	v.serverAddress(path+".address", n.Address)
}

// serverAddress checks an address that Ringmain connects to.
func (v *validator) serverAddress(path, text string) {
	a, err := splitAddress(text)
	switch {
	case err != nil:
		v.problem(path, "%v", err)
	case a.path == "" && (a.host == "" || a.port == 0):
		v.problem(path, "must have a host and a port from 1 to 65535, is %q", clip(text))
	}
}

// isUnix reports whether an address is the path of a Unix socket.
func isUnix(address string) bool { return strings.HasPrefix(address, unixPrefix) }

// serverTLS is tlsSettings for all servers but those of a pool or a quorum.
func (v *validator) serverTLS(path string, t *PoolTLS, embedded bool, onUnix int) {
	v.tlsSettings(path, t, embedded, onUnix)
	if t.Optional {
		v.problem(path+".optional", "is only for listeners and the servers of a pool or a quorum: leave it out")
	}
}

// tlsSettings checks the TLS settings for connections to servers. onUnix is the index of a server with a Unix
// socket, or -1 if there is none.
func (v *validator) tlsSettings(path string, t *PoolTLS, embedded bool, onUnix int) {
	switch {
	case !t.On:
		return
	case embedded:
		v.problem(path, "embedded servers do not support TLS; use nodes, or leave tls out")
	case onUnix >= 0:
		v.problem(path, "nodes[%d] has a Unix socket: Redis supports TLS only over TCP; use the TCP port, or leave tls out", onUnix)
	case (t.CertFile == "") != (t.KeyFile == ""):
		v.problem(path, "give both cert_file and key_file, or neither")
	}
	if t.Verify != "" {
		v.oneOf(path+".verify", &t.Verify, "full", VerifyCA, VerifyNone)
	}
	if t.Verify == VerifyCA && t.CAFile == "" {
		v.problem(path+".ca_file", "is required with verify: ca: anybody can get a certificate from the CAs of the system")
	}
	if name := t.ServerName; name != "" {
		if _, err := netip.ParseAddr(name); err != nil && !isHostName(strings.ToLower(name)) {
			v.problem(path+".server_name", "must be a host name or an IP address, is %q", clip(name))
		}
	}
}

// auth checks the login for a group of servers.
func (v *validator) auth(path string, a *Auth) {
	given := a.source().given()
	switch {
	case given > 1:
		v.problem(path, "give only one of password, password_file and password_env")
	case given == 0 && a.Username != "":
		v.problem(path, "username requires password, password_file or password_env")
	}
	v.previousPassword(path, a)
	if Size(len(a.Username)) > maxSecret {
		v.problem(path+".username", "must be at most %v", maxSecret)
	}
	if Size(len(a.Password.Reveal())) > maxSecret {
		v.problem(path+".password", "must be at most %v", maxSecret)
	}
}
