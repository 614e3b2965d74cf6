package integration

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
)

// redisCluster is a Redis Cluster. The first nodes are the primaries at the start.
type redisCluster struct {
	nodes     []*redistest.Server
	primaries int // at the start
}

// startNodes starts a cluster. replicas is the number of replicas of each primary.
func startNodes(t *testing.T, primaries, replicas int) *redisCluster {
	t.Helper()
	c := &redisCluster{primaries: primaries}
	for range primaries * (1 + replicas) {
		c.nodes = append(c.nodes, startNode(t))
	}
	args := []string{"--cluster", "create"}
	for _, n := range c.nodes {
		args = append(args, n.Addr())
	}
	c.manage(t, append(args, "--cluster-replicas", fmt.Sprint(replicas))...)
	c.settled(t)
	for _, n := range c.nodes { // until then, a primary would ignore the request of its replica for a failover
		eventually(t, "each node knows the replicas", func() bool {
			known, err := n.Do("CLUSTER", "NODES")
			return err == nil && strings.Count(fmt.Sprint(known), "slave ") == primaries*replicas
		})
	}
	return c
}

// startNode starts a node that belongs to no cluster yet. options are further settings and their values.
func startNode(t *testing.T, options ...string) *redistest.Server {
	t.Helper()
	_, port, _ := net.SplitHostPort(redistest.FreeAddress(t)) // by default, a node uses its own port plus 10,000, which may not exist
	return redistest.Start(t, append(options, "cluster-enabled", "yes", "cluster-port", port, "save", "")...)
}

// failOverSoon lets replicas take over after a second. Until this call, nodes wait for 15 seconds, so that they do not mark
// each other as failed on a busy machine.
func (c *redisCluster) failOverSoon(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		_, err := n.Do("CONFIG", "SET", "cluster-node-timeout", "1000")
		succeed(t, err)
	}
}

// outages returns how often nodes have stopped serving because they had marked another node as failed.
func (c *redisCluster) outages() int {
	n := 0
	for _, node := range c.nodes {
		n += strings.Count(node.Log(), "Cluster state changed: fail")
	}
	return n
}

// manage runs a command of redis-cli that changes the cluster.
func (c *redisCluster) manage(t *testing.T, args ...string) {
	t.Helper()
	for end := time.Now().Add(testTimeout); ; {
		out, err := exec.Command("redis-cli", append(args, "--cluster-yes")...).CombinedOutput()
		if err == nil {
			return
		}
		// After the previous change, the nodes need a moment to agree. Until then, redis-cli changes nothing.
		if !strings.Contains(string(out), "Nodes don't agree about configuration") || time.Now().After(end) {
			t.Fatalf("redis-cli %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

// settled waits until all nodes agree on the hash slots, and the replicas have their primary's data.
func (c *redisCluster) settled(t *testing.T) {
	t.Helper()
	eventually(t, "the nodes of the cluster agree", func() bool {
		for _, n := range c.nodes {
			info, err := n.Do("CLUSTER", "INFO")
			if err != nil || !strings.Contains(fmt.Sprint(info), "cluster_state:ok") || !strings.Contains(fmt.Sprint(info), fmt.Sprintf("cluster_known_nodes:%d\r", len(c.nodes))) {
				return false
			}
			if link, err := n.Do("INFO", "replication"); err != nil || strings.Contains(fmt.Sprint(link), "master_link_status:down") {
				return false
			}
		}
		return exec.Command("redis-cli", "--cluster", "check", c.nodes[0].Addr()).Run() == nil
	})
}

// linked waits until each node has a link to and from each other node, which can be some seconds after they agree. Until then,
// Valkey 8.1 drops messages that are published on another node.
func (c *redisCluster) linked(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		eventually(t, "the nodes of the cluster are linked", func() bool {
			return len(execute(t, n, "CLUSTER", "LINKS").([]any)) == 2*(len(c.nodes)-1)
		})
	}
}

// id returns the id of a node.
func (c *redisCluster) id(t *testing.T, node int) string {
	t.Helper()
	id, err := c.nodes[node].Do("CLUSTER", "MYID")
	succeed(t, err)
	return fmt.Sprint(id)
}

// reshard moves hash slots from one node to another.
func (c *redisCluster) reshard(t *testing.T, from, to, slots int) {
	t.Helper()
	c.manage(t, "--cluster", "reshard", c.nodes[from].Addr(), "--cluster-from", c.id(t, from), "--cluster-to", c.id(t, to), "--cluster-slots", fmt.Sprint(slots))
}

// moveSlotOf moves the hash slot of a key to another node. The key must not exist.
func (c *redisCluster) moveSlotOf(t *testing.T, key string) {
	t.Helper()
	c.beginMigration(t, key).finish(t) // only a node that imports the slot takes a new epoch, so that its claim wins
}

// migration is a hash slot whose keys are moving from one node to another.
type migration struct {
	c        *redisCluster
	slot     any
	from, to int
}

// beginMigration begins to move the hash slot of a key to another node.
func (c *redisCluster) beginMigration(t *testing.T, key string) *migration {
	t.Helper()
	slot, err := c.nodes[0].Do("CLUSTER", "KEYSLOT", key)
	succeed(t, err)
	m := &migration{c: c, slot: slot}
	for i, n := range c.nodes {
		if _, err := n.Do("EXISTS", key); err == nil {
			m.from, m.to = i, (i+1)%c.primaries
		}
	}
	_, err = c.nodes[m.to].Do("CLUSTER", "SETSLOT", slot, "IMPORTING", c.id(t, m.from))
	succeed(t, err)
	_, err = c.nodes[m.from].Do("CLUSTER", "SETSLOT", slot, "MIGRATING", c.id(t, m.to))
	succeed(t, err)
	return m
}

// move moves one key.
func (m *migration) move(t *testing.T, key string) {
	t.Helper()
	host, port, _ := net.SplitHostPort(m.c.nodes[m.to].Addr())
	_, err := m.c.nodes[m.from].Do("MIGRATE", host, port, key, "0", "5000")
	succeed(t, err)
}

// moveTo moves the hash slot of a key, with all its keys, to another node.
func (c *redisCluster) moveTo(t *testing.T, key string, to int) {
	t.Helper()
	slot, err := c.nodes[0].Do("CLUSTER", "KEYSLOT", key)
	succeed(t, err)
	for from, n := range c.nodes {
		if _, err := n.Do("GET", key); err != nil || from == to {
			continue
		}
		_, err := c.nodes[to].Do("CLUSTER", "SETSLOT", slot, "IMPORTING", c.id(t, from))
		succeed(t, err)
		_, err = n.Do("CLUSTER", "SETSLOT", slot, "MIGRATING", c.id(t, to))
		succeed(t, err)
		m := &migration{c: c, slot: slot, from: from, to: to}
		m.move(t, key)
		m.finish(t)
		return
	}
}

// finish ends the migration: the new node becomes the owner of the hash slot.
func (m *migration) finish(t *testing.T) {
	t.Helper()
	for _, node := range []int{m.to, m.from} {
		_, err := m.c.nodes[node].Do("CLUSTER", "SETSLOT", m.slot, "NODE", m.c.id(t, m.to))
		succeed(t, err)
	}
}

// inCluster makes a pool find its servers in a cluster.
func inCluster(c *config.Config) {
	p := mainPool(c)
	p.Discovery = "cluster"
	for i := range p.Nodes {
		p.Nodes[i] = config.Node{Name: p.Nodes[i].Address, Address: p.Nodes[i].Address, Weight: 1}
	}
}
