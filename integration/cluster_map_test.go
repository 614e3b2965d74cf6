package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// joinByHand makes a cluster of nodes whose address can differ from Addr. The first two own the hash slots: the key b is on
// the first, and the key a on the second. The others are empty primaries.
func joinByHand(t *testing.T, nodes ...*redistest.Server) *redisCluster {
	t.Helper()
	for i, n := range nodes {
		tell(t, n, "CLUSTER", "SET-CONFIG-EPOCH", i+1)
		tell(t, n, "CONFIG", "SET", "cluster-require-full-coverage", "no", "cluster-allow-replica-migration", "no")
	}
	tell(t, nodes[0], "CLUSTER", "ADDSLOTSRANGE", 0, 8000)
	tell(t, nodes[1], "CLUSTER", "ADDSLOTSRANGE", 8001, 16383)
	for i, n := range nodes {
		for _, other := range nodes[:i] {
			tell(t, other, "CLUSTER", "MEET", settingOf(t, n, "bind"), settingOf(t, n, "port"), settingOf(t, n, "cluster-port"))
		}
	}
	c := &redisCluster{nodes: nodes, primaries: len(nodes)}
	c.met(t)
	return c
}

// met waits until all nodes know each other as primaries, and the owners of all hash slots.
func (c *redisCluster) met(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		eventually(t, "the nodes have met", func() bool {
			info := tell(t, n, "CLUSTER", "INFO")
			return strings.Contains(info, "cluster_state:ok") && strings.Contains(info, "cluster_slots_ok:16384") &&
				strings.Count(tell(t, n, "CLUSTER", "NODES"), "master") == len(c.nodes)
		})
	}
}

func settingOf(t *testing.T, n *redistest.Server, name string) string {
	t.Helper()
	values, err := n.Client().ConfigGet(t.Context(), name).Result()
	succeed(t, err)
	return values[name]
}

// tell executes a command on the server's kept connection, which survives a change of the address, and returns the reply as text.
func tell(t *testing.T, n *redistest.Server, args ...any) string {
	t.Helper()
	reply, err := n.Client().Do(t.Context(), args...).Result()
	succeed(t, err)
	return fmt.Sprint(reply)
}

// flagged waits until the given nodes have a node with these flags in their lists.
func flagged(t *testing.T, flags string, nodes ...*redistest.Server) {
	t.Helper()
	for _, n := range nodes {
		eventually(t, "a node has the flags "+flags, func() bool { return strings.Contains(tell(t, n, "CLUSTER", "NODES"), flags) })
	}
}

// replaceByEmptyNode starts a node with another id at the address of n.
func replaceByEmptyNode(t *testing.T, n *redistest.Server) {
	t.Helper()
	n.Kill()
	succeed(t, os.Remove(filepath.Join(n.Dir(), "nodes.conf")))
	succeed(t, n.Restart())
}

// comesTo waits until a command has a reply that begins with want.
func comesTo(t *testing.T, proxy *ringmain, want string, args ...string) {
	t.Helper()
	client := dial(t, proxy.Addr())
	var reply string
	if !happens(testTimeout, func() bool { reply = client.do(args...); return strings.HasPrefix(reply, want) }) {
		t.Fatalf("%v returns %q, want %q", args, reply, want)
	}
}

func TestClusterMapSurvivesNodesWithoutAnAddress(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Newer)
	t.Parallel()
	c := joinByHand(t, startNode(t), startNode(t), startNode(t), startNode(t))
	slot, third := tell(t, c.nodes[0], "CLUSTER", "KEYSLOT", "c"), c.id(t, 2)
	for _, n := range c.nodes { // with a third owner, the cluster has a majority after the loss of one
		tell(t, n, "CLUSTER", "SETSLOT", slot, "NODE", third)
	}
	replaceByEmptyNode(t, c.nodes[3])
	flagged(t, "noaddr", c.nodes[:3]...)
	running := start(t, servers(c.nodes[0]), inCluster)
	comesTo(t, running, "+OK", "MSET", "a", "1", "b", "1")
	comesTo(t, running, ":2", "DBSIZE")

	replaceByEmptyNode(t, c.nodes[1])
	eventually(t, "an owner has no address", func() bool { return strings.Count(tell(t, c.nodes[0], "CLUSTER", "NODES"), "noaddr") == 2 })
	for _, proxy := range []*ringmain{running, start(t, servers(c.nodes[0]), inCluster)} {
		comesTo(t, proxy, "+OK", "SET", "b", "2")
		for _, command := range [][]string{{"GET", "a"}, {"DBSIZE"}, {"KEYS", "*"}, {"SCAN", "0"}, {"FLUSHALL"}} {
			comesTo(t, proxy, `-CLUSTERDOWN node "(no address)"`, command...)
		}
	}
}

func TestClusterMapLeavesOutAFailedPrimaryOnlyIfItHasNoKeys(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	t.Parallel()
	c := joinByHand(t, startNode(t), startNode(t), startNode(t))
	tell(t, c.nodes[1], "SET", "a", "1")
	tell(t, c.nodes[0], "SET", "b", "1")
	m := c.beginMigration(t, "a")
	m.move(t, "a")
	expect(t, "DBSIZE with an empty primary that imports", dial(t, start(t, servers(c.nodes[0]), inCluster).Addr()).do("DBSIZE"), ":2\r\n")

	c.failOverSoon(t)
	c.nodes[2].Kill()
	flagged(t, "master,fail ", c.nodes[:2]...)
	proxy := start(t, servers(c.nodes[0]), inCluster)
	if reply := dial(t, proxy.Addr()).do("DBSIZE"); !strings.HasPrefix(reply, "-CLUSTERDOWN") {
		t.Errorf("DBSIZE returns %q, although a key is on the failed node", reply)
	}
	tell(t, c.nodes[1], "CLUSTER", "SETSLOT", m.slot, "STABLE")
	comesTo(t, proxy, ":1", "DBSIZE")
	comesTo(t, proxy, "*2", "SCAN", "0")
	comesTo(t, proxy, "+OK", "FLUSHALL")
}

func TestClusterMapIsRenewedBeforeACommandForAllNodesMissesANewOne(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Newer)
	t.Parallel()
	c := joinByHand(t, startNode(t), startNode(t))
	var clients []*wire
	for range 4 { // each proxy learns of the new node by another command
		clients = append(clients, dial(t, start(t, servers(c.nodes[0]), inCluster).Addr()))
	}
	tell(t, c.nodes[1], "SET", "a", "1")
	added := startNode(t)
	tell(t, added, "CLUSTER", "MEET", "127.0.0.1", c.nodes[1].Port(), settingOf(t, c.nodes[1], "cluster-port"))
	c.nodes, c.primaries = append(c.nodes, added), 3
	c.met(t)
	c.beginMigration(t, "a").move(t, "a")

	expect(t, "DBSIZE", clients[0].do("DBSIZE"), ":1\r\n")
	expect(t, "KEYS", clients[1].do("KEYS", "*"), array("a"))
	for cursor, found := "0", false; !found; {
		reply := clients[2].do("SCAN", cursor)
		if found, cursor = strings.HasSuffix(reply, array("a")), strings.Split(reply+"\r\n0", "\r\n")[2]; !found && cursor == "0" {
			t.Fatalf("SCAN ends without the key: %q", reply)
		}
	}
	expect(t, "FLUSHALL", clients[3].do("FLUSHALL"), "+OK\r\n")
	expect(t, "DBSIZE of the new node", tell(t, added, "DBSIZE"), "0")
}

func TestClusterMapFindsNodesThatRedirectsDoNotName(t *testing.T) {
	tier.Long(t)
	tier.Linux(t)
	tier.Needs(t, tier.Race, tier.Newer)
	t.Parallel()
	for _, endpoint := range []string{"hostname", "unknown-endpoint"} {
		t.Run(endpoint, func(t *testing.T) {
			t.Parallel()
			var nodes []*redistest.Server
			for i := range 3 { // all nodes get the port of the first
				ip := fmt.Sprint("127.0.0.", i+1)
				n := startNode(t, "bind", strings.TrimPrefix(ip+" 127.0.0.1", "127.0.0.1 "), "cluster-announce-ip", ip, "cluster-preferred-endpoint-type", endpoint)
				nodes = append(nodes, n)
				tell(t, n, "CONFIG", "SET", "bind", ip)
				tell(t, n, "CONFIG", "SET", "port", nodes[0].Port())
				tell(t, n, "CONFIG", "SET", "cluster-announce-port", nodes[0].Port()) // Redis 7.0 would still announce its first port
			}
			joinByHand(t, nodes...)
			client := dial(t, start(t, servers(nodes[0]), inCluster).Addr())
			expect(t, "MSET", client.do("MSET", "a", "1", "b", "1"), "+OK\r\n")
			slot, from, to := tell(t, nodes[0], "CLUSTER", "KEYSLOT", "a"), tell(t, nodes[1], "CLUSTER", "MYID"), tell(t, nodes[2], "CLUSTER", "MYID")
			tell(t, nodes[2], "CLUSTER", "SETSLOT", slot, "IMPORTING", from)
			tell(t, nodes[1], "CLUSTER", "SETSLOT", slot, "MIGRATING", to)
			tell(t, nodes[1], "MIGRATE", "127.0.0.3", nodes[0].Port(), "a", "0", "5000")
			expect(t, "INCR after ASK", client.do("INCR", "a"), ":2\r\n")
			expect(t, "DBSIZE", client.do("DBSIZE"), ":2\r\n")
			tell(t, nodes[2], "CLUSTER", "SETSLOT", slot, "NODE", to)
			tell(t, nodes[1], "CLUSTER", "SETSLOT", slot, "NODE", to)
			expect(t, "INCR after MOVED", client.do("INCR", "a"), ":3\r\n")
		})
	}
}

func TestClusterMapIsReadOnKeptConnectionsAfterARedirect(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Newer)
	t.Parallel()
	c := joinByHand(t, startNode(t), startNode(t))
	client := dial(t, start(t, servers(c.nodes[0]), inCluster).Addr())
	c.beginMigration(t, "b").finish(t)
	count := func(section, name string) (n int) {
		_, rest, _ := strings.Cut(tell(t, c.nodes[0], "INFO", section), name)
		_, _ = fmt.Sscanf(rest, "%d", &n) // a missing field counts as 0
		return n
	}
	rounds := func() int { return count("commandstats", "cmdstat_cluster|shards:calls=") }
	connections := func() int { return count("stats", "total_connections_received:") }
	first, before := rounds(), connections()
	expect(t, "SET", client.do("SET", "b", "1"), "+OK\r\n")
	eventually(t, "Ringmain has asked 12 times", func() bool { return rounds() >= first+12 })
	if opened := connections() - before; opened >= 12 {
		t.Errorf("Ringmain has opened %d connections", opened)
	}
}

func TestClusterMapIsReadAlthoughNodesRefuseSomeCommands(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	t.Parallel()
	c := joinByHand(t, startNode(t), startNode(t))
	for _, refused := range []string{"-cluster|nodes", "-cluster|shards"} {
		for _, n := range c.nodes {
			tell(t, n, "ACL", "SETUSER", "default", "+@all", refused)
		}
		client := dial(t, start(t, servers(c.nodes[0]), inCluster).Addr())
		expect(t, "MSET with "+refused, client.do("MSET", "a", "1", "b", "1"), "+OK\r\n")
		expect(t, "DBSIZE with "+refused, client.do("DBSIZE"), ":2\r\n")
	}
}
