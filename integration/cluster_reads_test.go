package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// readsFrom sets which servers of a cluster answer reads.
func readsFrom(from string) option { return func(c *config.Config) { mainPool(c).Reads = from } }

// readCluster has Ringmain in front of a cluster whose replicas answer reads.
type readCluster struct {
	*redisCluster
	proxy            *ringmain
	client           *wire
	primary, replica int // the nodes that have the key k
}

// newReadCluster starts a cluster with one replica for each primary. It returns when a replica has answered a read of the
// key k, whose value is v.
func newReadCluster(t *testing.T, from string, options ...option) *readCluster {
	t.Helper()
	c := &readCluster{redisCluster: startNodes(t, 3, 1)}
	c.proxy = start(t, servers(c.nodes[0]), append([]option{inCluster, readsFrom(from), healthChecks(100 * time.Millisecond)}, options...)...)
	c.client = dial(t, c.proxy.addr)
	expect(t, "SET", c.client.do("SET", "k", "v"), "+OK\r\n")
	for i := range 3 {
		if n, err := c.nodes[i].Do("EXISTS", "k"); err == nil && fmt.Sprint(n) == "1" {
			c.primary, c.replica = i, c.replicaOf(t, i)
		}
	}
	eventually(t, "the replica has the key", func() bool {
		n, err := c.nodes[c.replica].Do("DBSIZE")
		return err == nil && fmt.Sprint(n) == "1"
	})
	c.answersReads(t, c.replica)
	return c
}

// answersReads waits until a node executes reads of the key k.
func (c *readCluster) answersReads(t *testing.T, node int) {
	t.Helper()
	eventually(t, fmt.Sprintf("node %d answers reads", node), func() bool {
		before := calls(t, c.nodes[node], "get")
		for range 4 {
			c.client.do("GET", "k")
		}
		return calls(t, c.nodes[node], "get") > before
	})
}

func TestReplicasOfAClusterAnswerReads(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, from := range []string{"replica", "any"} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			c := newReadCluster(t, from)
			for _, n := range c.nodes {
				mustDo(t, n, "CONFIG", "RESETSTAT")
			}
			const reads = 100
			for range reads {
				expect(t, "GET", c.client.do("GET", "k"), "$1\r\nv\r\n")
			}
			expect(t, "SET", c.client.do("SET", "k", "w"), "+OK\r\n")
			expect(t, "EVAL", c.client.do("EVAL", "return redis.call('get', KEYS[1])", "1", "k"), "$1\r\nw\r\n")
			own, byReplica := calls(t, c.nodes[c.primary], "get")-1, calls(t, c.nodes[c.replica], "get") // without the GET of the script
			if own+byReplica != reads || from == "replica" && own > 0 || from == "any" && (own < reads/4 || byReplica < reads/4) {
				t.Errorf("the primary has answered %d reads, and its replica %d", own, byReplica)
			}
			if text := mustDo(t, c.nodes[c.replica], "INFO", "errorstats").(string); strings.Contains(text, "errorstat") {
				t.Errorf("the replica has returned errors: %s", text)
			}
		})
	}
}

// While clients read, replicas fail or change their role. The primary must get all reads that replicas cannot execute.
func TestReadsOfAClusterDoNotFailWithItsReplicas(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	failover := func(t *testing.T, c *readCluster) {
		c.takeOver(t, c.replica)
		c.primary, c.replica = c.replica, c.primary
	}
	for name, change := range map[string]func(t *testing.T, c *readCluster){
		"promoted": failover,
		"killed": func(t *testing.T, c *readCluster) {
			c.nodes[c.replica].Kill()
			c.answersReads(t, c.primary)
			succeed(t, c.nodes[c.replica].Restart())
		},
		"paused": func(t *testing.T, c *readCluster) {
			succeed(t, c.nodes[c.replica].Stop())
			c.answersReads(t, c.primary)
			succeed(t, c.nodes[c.replica].Continue())
		},
		"of another primary": func(t *testing.T, c *readCluster) {
			other := (c.primary + 1) % 3
			mustDo(t, c.nodes[c.replica], "CLUSTER", "REPLICATE", c.id(t, other))
			c.answersReads(t, c.primary)
			mustDo(t, c.nodes[c.replica], "CLUSTER", "REPLICATE", c.id(t, c.primary))
		},
		"gone": func(t *testing.T, c *readCluster) {
			c.manage(t, "--cluster", "del-node", c.nodes[c.primary].Addr(), c.id(t, c.replica))
			c.answersReads(t, c.primary)
			c.replica = c.primary
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newReadCluster(t, "replica", loops(2), probeTimeout(hangProbeTimeout))
			load := readUnderLoad(t, c.proxy.addr, "k")
			change(t, c)
			c.answersReads(t, c.replica)
			load.stop()
			if load.failures > 0 || load.wrong != "" {
				t.Errorf("%d of %d reads have failed, and one got %q", load.failures, load.total, load.wrong)
			}
		})
	}
}

// While a hash slot is moving, replicas do not know which of its keys are already on the other node.
func TestReadsOfAClusterFindKeysWhoseHashSlotIsMoving(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newReadCluster(t, "replica")
	from, to := c.nodes[c.primary], c.nodes[(c.primary+1)%3]
	slot := mustDo(t, from, "CLUSTER", "KEYSLOT", "k")
	reads := func(when string) {
		t.Helper()
		for range 10 {
			expect(t, "GET "+when, c.client.do("GET", "k"), "$1\r\nv\r\n")
			expect(t, "MGET "+when, c.client.do("MGET", "k", "other"), "*2\r\n$1\r\nv\r\n$-1\r\n")
		}
	}
	mustDo(t, to, "CLUSTER", "SETSLOT", slot, "IMPORTING", c.id(t, c.primary))
	mustDo(t, from, "CLUSTER", "SETSLOT", slot, "MIGRATING", c.id(t, (c.primary+1)%3))
	mustDo(t, from, "MIGRATE", "127.0.0.1", to.Port(), "k", 0, 5000)
	eventually(t, "the replica has lost the key", func() bool { return fmt.Sprint(mustDo(t, c.nodes[c.replica], "DBSIZE")) == "0" })
	reads("while the hash slot moves")
	for _, n := range []*redistest.Server{to, from} {
		mustDo(t, n, "CLUSTER", "SETSLOT", slot, "NODE", c.id(t, (c.primary+1)%3))
	}
	reads("after the move")
}

// isPrimary reports whether a server says that it is a primary.
func isPrimary(s *redistest.Server) bool {
	role, err := s.Do("ROLE")
	return err == nil && strings.HasPrefix(fmt.Sprint(role), "[master")
}

func TestReadsOfAClusterContinueAfterAPrimaryHasCrashed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newReadCluster(t, "replica")
	c.failOverSoon(t)
	c.nodes[c.primary].Kill()
	eventually(t, "the replica is a primary", func() bool { return isPrimary(c.nodes[c.replica]) })
	eventually(t, "the key is served", func() bool {
		return c.client.do("GET", "k") == "$1\r\nv\r\n" && c.client.do("SET", "k", "v") == "+OK\r\n"
	})
	succeed(t, c.nodes[c.primary].Restart())
	c.answersReads(t, c.primary) // as a replica
}

func TestOperatorsSeeHashSlotsReplicasAndRedirectsOfACluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newReadCluster(t, "any", withAdmin)
	from, to := c.nodes[c.primary].Addr(), c.nodes[(c.primary+1)%3].Addr()
	slots := func(node string) float64 {
		return c.proxy.series(t)["ringmain_cluster_hash_slots{node="+node+",pool=main}"]
	}
	before := slots(to)
	if sum := slots(from) + before; sum < 10_000 || sum > 11_000 {
		t.Errorf("two of three primaries have %v hash slots", sum)
	}
	expect(t, "DEL", c.client.do("DEL", "k"), ":1\r\n")
	c.moveSlotOf(t, "k")
	expect(t, "SET", c.client.do("SET", "k", "v"), "+OK\r\n") // after a redirect
	eventually(t, "the metrics show the new owner", func() bool { return slots(to) == before+1 })
	series := c.proxy.series(t)
	if n := series["ringmain_cluster_redirects_total{kind=moved,pool=main}"]; n < 1 {
		t.Errorf("%v redirects are counted", n)
	}
	if age, ok := series["ringmain_cluster_map_age_seconds{pool=main}"]; !ok || age > 15 {
		t.Errorf("the hash slots were confirmed %v s ago", age)
	}
	_, body := c.proxy.get(t, "/api/pools")
	info := c.client.do("INFO", "pools", "servers")
	for _, want := range []string{`"cluster":{"hash_slots":16384,"replicas":3,"map_age_seconds":`, `"redirects":{"ask":0,"clusterdown":`, fmt.Sprintf(`"hash_slots":%v}`, before+1)} {
		if !strings.Contains(body, want) {
			t.Errorf("/api/pools lacks %s: %s", want, body)
		}
	}
	for _, want := range []string{"servers=3,up=3,hash_slots=16384,replicas=3,map_age_ms=", ",redirects_ask=0,redirects_tryagain=0,", fmt.Sprintf(",hash_slots=%v\r\n", before+1), "name=" + from + "/" + c.nodes[c.replica].Addr() + ",pool=main,state=up"} {
		if !strings.Contains(info, want) {
			t.Errorf("INFO lacks %q: %q", want, info)
		}
	}
}
