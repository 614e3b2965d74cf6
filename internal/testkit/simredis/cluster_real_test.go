package simredis_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/simredis"
	"ringmain/router"
)

// twoNodes are two nodes of a Redis Cluster, and their models.
type twoNodes struct {
	*fixture
	real  [2]*redistest.Server
	model [2]*simredis.Host
	ids   [2]string
}

func startTwoNodes(t *testing.T) *twoNodes {
	redistest.NeedRedis70(t)
	w := sim.New(1)
	c := &twoNodes{fixture: &fixture{T: t, world: w}}
	for i := range c.real {
		_, port, _ := net.SplitHostPort(redistest.FreeAddress(t)) // for the connections between the nodes
		c.real[i] = redistest.Start(t, "cluster-enabled", "yes", "cluster-port", port, "cluster-require-full-coverage", "no",
			"cluster-allow-replica-migration", "no") // otherwise, a node without hash slots becomes a replica
		c.model[i] = simredis.Start(w, c.real[i].Addr(), simredis.Options{})
		c.model[i].JoinCluster()
		c.ids[i] = fmt.Sprint(c.do(i, "CLUSTER", "MYID"))
		if i == 1 {
			c.do(0, "CLUSTER", "MEET", "127.0.0.1", fmt.Sprint(c.real[1].Port()), port)
		}
	}
	return c
}

// do executes a command on a real node.
func (c *twoNodes) do(node int, args ...any) any {
	c.Helper()
	reply, err := c.real[node].Do(args...)
	if err != nil {
		c.Fatalf("%q: %v", args, err)
	}
	return reply
}

// compare sends commands to a real node and to its model, each time on a new connection.
func (c *twoNodes) compare(node int, lines ...string) {
	c.Helper()
	conn, err := net.Dial("tcp", c.real[node].Addr())
	if err != nil {
		c.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(realTimeout))
	if _, err := conn.Write([]byte(strings.Join(lines, "\r\n") + "\r\nECHO end\r\n")); err != nil {
		c.Fatal(err)
	}
	const end = "$3\r\nend\r\n"
	var got strings.Builder
	for b := make([]byte, 4096); !strings.HasSuffix(got.String(), end); {
		n, err := conn.Read(b)
		if err != nil {
			c.Fatalf("%q: %v after %q", lines, err, got.String())
		}
		got.Write(b[:n])
	}
	p, err := c.world.DialPeer("client", c.model[node].Address())
	if err != nil {
		c.Fatal(err)
	}
	c.send(p, append(lines, "ECHO end")...)
	c.expect(p, got.String())
}

// awaitCluster waits until both real nodes know that two hash slots have owners.
func (c *twoNodes) awaitCluster() {
	c.Helper()
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		ready := 0
		for i := range c.real {
			info := fmt.Sprint(c.do(i, "CLUSTER", "INFO"))
			if strings.Contains(info, "cluster_state:ok") && strings.Contains(info, "cluster_slots_assigned:2\r") {
				ready++
			}
		}
		if ready == len(c.real) {
			return
		}
		if time.Since(began) > 3*realTimeout {
			c.Fatal("the nodes form no cluster")
		}
	}
}

func TestNodesOfAClusterRedirectLikeRedis(t *testing.T) {
	t.Parallel()
	c := startTwoNodes(t)
	slots := map[string]int{}
	for i, tag := range []string{"a", "b"} {
		slots[tag] = router.HashSlotOf([]byte(tag))
		c.do(i, "CLUSTER", "ADDSLOTS", slots[tag])
		for _, model := range c.model {
			model.SetOwner(slots[tag], c.model[i].Address())
		}
	}
	c.awaitCluster()

	// Node 0 owns the hash slot of {a}, node 1 that of {b}, and nobody that of {c}.
	c.compare(0, "SET {a}1 x", "GET {b}1", "GET {c}1", "MSET {a}1 x {b}1 x", "PING", "EVAL return(1) 1 {b}1")
	c.compare(0, "MULTI", "GET {a}1", "GET {b}1", "EXEC", "GET {a}1")
	c.compare(0, "ASKING", "GET {b}1")

	// The hash slot of {a} migrates to node 1. Node 0 still has {a}1.
	c.do(1, "CLUSTER", "SETSLOT", slots["a"], "IMPORTING", c.ids[0])
	c.do(0, "CLUSTER", "SETSLOT", slots["a"], "MIGRATING", c.ids[1])
	c.model[1].SetImporting(slots["a"], c.model[0].Address())
	c.model[0].SetMigrating(slots["a"], c.model[1].Address())
	c.compare(0, "GET {a}1", "GET {a}2", "MGET {a}1 {a}2", "MGET {a}2 {a}3", "MGET {a}1 {a}1")
	c.compare(0, "MULTI", "GET {a}1", "GET {a}2", "EXEC")
	c.compare(0, "MULTI", "GET {a}1", "SET {a}1 y", "EXEC")
	c.compare(1, "GET {a}1", "ASKING", "GET {a}1", "GET {a}1", "ASKING", "PING", "GET {a}1")
	c.compare(1, "ASKING", "SET {a}2 x", "ASKING", "MGET {a}1 {a}2", "ASKING", "MGET {a}1 {a}1")
	c.compare(1, "ASKING", "MULTI", "GET {a}2", "APPEND {a}2 y", "EXEC", "GET {a}2")
	c.compare(1, "ASKING", "MULTI", "GET {a}1", "GET {a}2", "EXEC", "EXEC")

	// The key has moved, but the hash slot still belongs to node 0.
	c.do(0, "MIGRATE", "127.0.0.1", c.real[1].Port(), "{a}1", 0, 5000)
	c.model[0].Migrate("{a}1", c.model[1].Server)
	c.compare(0, "GET {a}1", "MGET {a}1 {a}2")
	c.compare(1, "ASKING", "MGET {a}1 {a}2")

	// The migration is complete.
	for _, i := range []int{1, 0} {
		c.do(i, "CLUSTER", "SETSLOT", slots["a"], "NODE", c.ids[1])
		c.model[i].SetOwner(slots["a"], c.model[1].Address())
	}
	c.compare(0, "GET {a}1", "MULTI", "GET {a}1", "EXEC")
	c.compare(1, "GET {a}1", "MGET {a}1 {a}9")
}
