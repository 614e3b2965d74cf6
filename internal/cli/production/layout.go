package production

import (
	"cmp"
	"slices"
)

// The ports of each proxy's listeners, and those of a machine's servers of the cache and the quorum.
const (
	clientPort      = 6380
	replicaPort     = 6381
	cacheClientPort = 6382
	sentinelPort    = 26379
	cacheServerPort = 7000
	quorumPort      = 7201
)

const (
	// firstPort is the port of the first node. It avoids 6379, where the distribution's own server may run.
	firstPort = 7001
	raftPort  = 7390
	// lastPort is the highest port from which a set-up can grow without reaching raftPort.
	lastPort = raftPort - maxHosts - 1
)

// Node is a primary and its replica on another machine. Both have the same port, which no other node has.
type Node struct {
	Name             string
	Primary, Replica string // hosts
	Port             int
}

// addNodes returns nodes, and a new one with its primary on each new host. The replicas form a ring on the new hosts, so that no
// existing server changes. The replica of a single new host goes to the earlier host with the fewest servers.
func addNodes(nodes []Node, earlier, hosts []string) []Node {
	nodes = slices.Clone(nodes)
	number := 0
	for i, host := range hosts {
		replica := hosts[(i+1)%len(hosts)]
		if replica == host {
			replica = slices.MinFunc(earlier, func(a, b string) int { return cmp.Compare(len(portsOn(a, nodes)), len(portsOn(b, nodes))) })
		}
		// A server that was removed from the list still has its data, so gaps are not filled.
		for _, n := range nodes {
			number = max(number, n.Port-firstPort+1)
		}
		nodes = append(nodes, Node{Name: nodeName(number), Primary: host, Replica: replica, Port: firstPort + number})
	}
	return nodes
}

// nodeName counts a, b, … z, aa, ab from 0.
func nodeName(number int) string {
	last := string(rune('a' + number%26))
	if number < 26 {
		return last
	}
	return nodeName(number/26-1) + last
}

// portsOn returns the ports of the servers on a host.
func portsOn(host string, nodes []Node) (ports []int) {
	for _, n := range nodes {
		if n.Primary == host || n.Replica == host {
			ports = append(ports, n.Port)
		}
	}
	return ports
}

// raftMembers returns the hosts that keep the plan. A fourth member would outlast no more failures than three do.
func raftMembers(hosts []string) []string {
	if len(hosts) >= 5 {
		return hosts[:5]
	}
	return hosts[:3]
}
