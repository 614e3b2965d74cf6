package config

import "strings"

// In a managed pool, the address of a node with Sentinel is sentinelPrefix and the name of its master. Like a provider's primary
// endpoint, it stays the same in a failover, and so do the records of the pool.
const sentinelPrefix = "sentinel/"

// MasterAt returns the name by which sentinels know the server at an address. ok is false for an ordinary address.
func MasterAt(address string) (master string, ok bool) {
	if master, ok = strings.CutPrefix(address, sentinelPrefix); !ok {
		return "", false
	}
	return master, true
}

// Endpoint returns the address that the node has in a managed pool.
func (n *Node) Endpoint() string {
	if n.Master != "" {
		return sentinelPrefix + n.Master
	}
	return n.Address
}

// FollowsSentinel reports whether the pool's layout gets its addresses from sentinels. In a managed pool, only the connections do.
func (p *Pool) FollowsSentinel() bool { return p.BySentinel() && !p.IsManaged() }

// isMaster reports whether a text can be the name of a primary in Sentinel.
func isMaster(text string) bool {
	return text != "" && len(text) <= maxMaster && !strings.ContainsFunc(text, notVisible)
}
