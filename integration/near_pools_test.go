package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// nearKey is the key in the tests of the near cache in the various kinds of pools.
const nearKey = "near:k"

// nearHits returns how many reads the proxy has answered from its near cache.
func (r *ringmain) nearHits(t *testing.T) float64 {
	t.Helper()
	return r.series(t)["ringmain_near_cache_reads_total{result=hit}"]
}

// cachesValue waits until the proxy answers from its near cache with a value, or with nil if value is "".
func (r *ringmain) cachesValue(t *testing.T, value string) {
	t.Helper()
	want := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	if value == "" {
		want = "$-1\r\n"
	}
	client := dial(t, r.Addr())
	defer client.Close()
	eventually(t, fmt.Sprintf("%q is in the near cache", value), func() bool {
		if client.do("GET", nearKey) != want {
			return false
		}
		before := r.nearHits(t)
		return client.do("GET", nearKey) == want && r.nearHits(t) > before
	})
}

// setsNearKey writes the key as soon as it is served, and expects the new value at once.
func (r *ringmain) setsNearKey(t *testing.T, value string) {
	t.Helper()
	client := dial(t, r.Addr())
	defer client.Close()
	eventually(t, "the key is written", func() bool { return client.do("SET", nearKey, value) == "+OK\r\n" })
	expect(t, "the new value", client.do("GET", nearKey), fmt.Sprintf("$%d\r\n%s\r\n", len(value), value))
}

func TestNearCacheFollowsAKeyToARefugeAndBack(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	drainWithNearCache(t, forgetting)
}

func TestNearCacheFollowsAKeyThatMoves(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	drainWithNearCache(t)
}

// drainWithNearCache drains and undrains the server of a cached key. afterwards is the reply to the next read.
func drainWithNearCache(t *testing.T, options ...option) {
	list := startRedis(t, 3)
	proxy := start(t, servers(list...), append(options, loops(2), rerouting(soon), withAdminToken, nearCache)...)
	proxy.setsNearKey(t, "home")
	proxy.cachesValue(t, "home")
	owner, o := nodeName(holders(t, list)[nearKey]), newOperator(t, proxy)
	o.must("drain", owner)
	proxy.setsNearKey(t, "refuge")
	proxy.cachesValue(t, "refuge")
	o.must("undrain", owner)
	expect(t, "the key after the return", dial(t, proxy.Addr()).do("GET", nearKey), "$6\r\nrefuge\r\n")
	proxy.setsNearKey(t, "back")
	proxy.cachesValue(t, "back")
	if proxy.log.contains("rerouting has ended") {
		t.Error("the proxy has taken its tracking connections for those of another proxy")
	}
}

func TestNearCachesOfAFleetFollowAKeyToARefugeAndBack(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	f := newFleet(t, nearCache)
	member, follower := f.proxies[0], f.proxies[2]
	everywhere := func(writer *ringmain, value string) {
		t.Helper()
		writer.setsNearKey(t, value)
		for _, r := range f.proxies {
			r.cachesValue(t, value)
		}
	}
	everywhere(member, "first")
	everywhere(follower, "home")
	owner, o := holders(t, f.servers)[nearKey], newOperator(t, member)
	o.must("drain", nodeName(owner))
	everywhere(member, "refuge")
	o.must("undrain", nodeName(owner))
	everywhere(member, "back")
	f.servers[(owner+1)%3].Kill()
	f.servers[(owner+2)%3].Kill()
	client := dial(t, follower.Addr())
	eventually(t, "the cache is not used without a majority", func() bool { return strings.HasPrefix(client.do("GET", nearKey), "-CLUSTERDOWN") })
}

func TestNearCacheFollowsAKeyWhileItsHashSlotMoves(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	c := startNodes(t, 3, 0)
	proxy := start(t, servers(c.nodes...), loops(2), inCluster, withAdminToken, nearCache)
	other := start(t, servers(c.nodes...), inCluster)
	proxy.cachesValue(t, "")
	other.setsNearKey(t, "first")
	proxy.cachesValue(t, "first")
	m := c.beginMigration(t, nearKey)
	m.move(t, nearKey)
	other.setsNearKey(t, "asked")
	client := dial(t, proxy.Addr())
	eventually(t, "the key is read after an ASK", func() bool {
		client.send(repeat(3, array("GET", nearKey)))
		got := strings.Join(client.replies(3), "")
		if strings.Contains(got, "-") {
			t.Fatalf("GET returns %q", got)
		}
		return got == repeat(3, "$5\r\nasked\r\n")
	})
	m.finish(t)
	proxy.cachesValue(t, "asked")
	c.nodes = append(c.nodes, startNode(t))
	c.manage(t, "--cluster", "add-node", c.nodes[3].Addr(), c.nodes[0].Addr())
	c.settled(t)
	c.moveTo(t, nearKey, 3)
	proxy.setsNearKey(t, "joined")
	proxy.cachesValue(t, "joined")
}

func TestNearCacheWorksWithEmbeddedServers(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	proxy := start(t, nil, loops(2), withAdminToken, nearCache)
	proxy.cachesValue(t, "")
	proxy.setsNearKey(t, "first")
	proxy.cachesValue(t, "first")
	client := dial(t, proxy.Addr())
	client.do("EVAL", "return redis.call('set', 'near:k', 'undeclared')", "1", "{near:k}other")
	proxy.cachesValue(t, "undeclared")
	client.do("PEXPIRE", nearKey, "100")
	eventually(t, "the key has expired", func() bool {
		client.do("GET", nearKey)
		return client.do("EXISTS", nearKey) == ":0\r\n"
	})
	expect(t, "the expired key", client.do("GET", nearKey), "$-1\r\n")
}
