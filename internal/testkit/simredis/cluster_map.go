package simredis

import (
	"net"
	"strconv"
)

// clusterCommands are enough for a client to find the nodes of a cluster without replicas.
var clusterCommands = map[string]command{
	"info":  {arity: 2, run: inCluster(runClusterInfo)},
	"slots": {arity: 2, run: inCluster(runClusterSlots)},
}

// inCluster returns a command that only the nodes of a cluster execute.
func inCluster(run func(*client)) func(*client, [][]byte) {
	return func(c *client, _ [][]byte) {
		if c.s.cluster == nil {
			c.fail("ERR This instance has cluster support disabled")
			return
		}
		run(c)
	}
}

func runClusterInfo(c *client) { c.verbatim("cluster_state:ok\r\ncluster_current_epoch:1\r\n") }

// runClusterSlots implements CLUSTER SLOTS. The id of a node is its address.
func runClusterSlots(c *client) {
	const hashSlots = 16384
	type span struct {
		first, last int
		owner       string
	}
	var spans []span
	previous := ""
	for slot := range hashSlots {
		owner := c.s.cluster.owners[slot]
		if owner != "" && owner == previous {
			spans[len(spans)-1].last = slot
		} else if owner != "" {
			spans = append(spans, span{slot, slot, owner})
		}
		previous = owner
	}
	c.array(len(spans))
	for _, s := range spans {
		host, digits, _ := net.SplitHostPort(s.owner)
		port, _ := strconv.ParseInt(digits, 10, 64)
		c.array(3)
		c.integer(int64(s.first))
		c.integer(int64(s.last))
		c.array(3)
		c.text(host)
		c.integer(port)
		c.text(s.owner)
	}
}
