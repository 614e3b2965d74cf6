package local

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"

	"ringmain/internal/command"
	"ringmain/resp"
	"ringmain/router/keyhash"
)

// Client libraries for a Redis Cluster ask the server for the nodes of the cluster. Ringmain answers that there is one
// node, itself, which owns all hash slots. So these clients send all commands to Ringmain. The node's id is
// Answers.Incarnation, and Call.address returns its address.

// slots is the number of hash slots in a Redis Cluster.
const slots = 16384

// Some client libraries ask every server whether it belongs to a cluster. If the answer is yes, they refuse commands that
// work in Ringmain, such as SELECT and commands on keys of several hash slots. detectsClusters has these libraries.
// Ringmain tells them that it does not belong to a cluster. The names are those that the libraries send with CLIENT
// SETINFO.
var detectsClusters = map[string]bool{"rueidis": true, "SE.Redis": true}

const textNoCluster = "ERR This instance has cluster support disabled"

// DeniesCluster reports whether cmd is a command for clusters on a listener in standalone mode. Answers.Answer then replies like a
// plain Redis, even if the command table refuses the command.
func (c *Client) DeniesCluster(cmd *command.Command) bool {
	return cmd.Group == "cluster" && c.Listener != nil && c.Listener.Settings().Standalone
}

// clusterHandler returns a handler that calls f. But if the client uses a library in detectsClusters, the handler returns
// an error instead.
func clusterHandler(f handler) handler {
	return func(a *Answers, c *Call) {
		if detectsClusters[c.Client.LibName] {
			c.fail(textNoCluster)
			return
		}
		f(a, c)
	}
}

// address returns the address that the client's listener announces, or else the one that the client has connected to. That of
// a Unix socket is "" and 0.
func (c *Call) address() (host string, port int) {
	host, digits, _ := net.SplitHostPort(c.Session.LocalAddr())
	if l := c.Client.Listener; l != nil {
		if announcedHost, announcedPort, err := net.SplitHostPort(l.Settings().Announce); err == nil {
			host, digits = cmp.Or(announcedHost, host), announcedPort
		}
	}
	port, _ = strconv.Atoi(digits)
	return host, port
}

func clusterInfo(_ *Answers, c *Call) {
	c.text(fmt.Sprintf("cluster_state:ok\r\ncluster_slots_assigned:%[1]d\r\ncluster_slots_ok:%[1]d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:1\r\ncluster_size:1\r\n"+
		"cluster_current_epoch:0\r\ncluster_my_epoch:0\r\ncluster_stats_messages_sent:0\r\n"+
		"cluster_stats_messages_received:0\r\ntotal_cluster_links_buffer_limit_exceeded:0\r\n", slots))
}

// A cluster node has one port for clients and one for other nodes. The number of the second port is larger by busPort.
const busPort = 10000

func clusterNodes(a *Answers, c *Call) {
	host, port := c.address()
	c.text(fmt.Sprintf("%s %s:%d@%d myself,master - 0 0 0 connected 0-%d\n", a.Incarnation, host, port, port+busPort, slots-1))
}

// clusterSlots answers CLUSTER SLOTS: one range with all slots, and its node.
func clusterSlots(a *Answers, c *Call) {
	host, port := c.address()
	c.array(1)
	c.array(3)
	c.integer(0)
	c.integer(slots - 1)
	c.array(4)
	c.bulk(host)
	c.integer(int64(port))
	c.bulk(a.Incarnation)
	c.mapping(0)
}

// clusterShards answers CLUSTER SHARDS: one shard with all slots, and its node.
func clusterShards(a *Answers, c *Call) {
	host, port := c.address()
	c.array(1)
	c.mapping(2)
	c.bulk("slots")
	c.array(2)
	c.integer(0)
	c.integer(slots - 1)
	c.bulk("nodes")
	c.array(1)
	c.mapping(7)
	c.bulk("id")
	c.bulk(a.Incarnation)
	c.bulk("port")
	c.integer(int64(port))
	c.bulk("ip")
	c.bulk(host)
	c.bulk("endpoint")
	c.bulk(host)
	c.bulk("role")
	c.bulk("master")
	c.bulk("replication-offset")
	c.integer(0)
	c.bulk("health")
	c.bulk("online")
}

// clusterID answers CLUSTER MYID and CLUSTER MYSHARDID. The only node is also the only shard.
func clusterID(a *Answers, c *Call) { c.bulk(a.Incarnation) }

// clusterLinks answers CLUSTER LINKS, the connections to other nodes.
func clusterLinks(_ *Answers, c *Call) { c.array(0) }

// clusterReplicas answers CLUSTER REPLICAS and CLUSTER SLAVES.
func clusterReplicas(a *Answers, c *Call) {
	if c.knowsNode(a) {
		c.array(0)
	}
}

// clusterFailures answers CLUSTER COUNT-FAILURE-REPORTS.
func clusterFailures(a *Answers, c *Call) {
	if c.knowsNode(a) {
		c.integer(0)
	}
}

// knowsNode reports whether the argument of a request is the id of the only node. If not, it answers with an
// error.
func (c *Call) knowsNode(a *Answers) bool {
	if string(c.Args[2]) == a.Incarnation {
		return true
	}
	c.Out = resp.AppendQuotedError(c.Out, "ERR Unknown node ", c.Args[2], "")
	return false
}

func clusterKeySlot(_ *Answers, c *Call) { c.integer(int64(slotOf(c.Args[2]))) }

// slotOf returns the hash slot of a key. If the key has a hash tag, only the text between its braces is
// hashed.
func slotOf(key []byte) int {
	hashed := string(key)
	if _, tag, ok := strings.Cut(hashed, "{"); ok {
		if tag, _, ok := strings.Cut(tag, "}"); ok && tag != "" {
			hashed = tag
		}
	}
	return int(keyhash.CRC16([]byte(hashed))) % slots
}

// clusterMode answers READONLY, READWRITE and ASKING. They have no effect, since Ringmain has all hash slots.
func clusterMode(_ *Answers, c *Call) { c.ok() }
