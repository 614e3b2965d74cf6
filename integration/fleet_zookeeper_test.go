package integration

import (
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// withZooKeeper makes a proxy agree with others in ZooKeeper.
func withZooKeeper(servers ...*redistest.Server) option {
	return func(c *config.Config) {
		c.Topology = config.Topology{Store: "zookeeper", ZooKeeper: config.ZooKeeper{Prefix: "/ringmain"}}
		for _, s := range servers {
			c.Topology.ZooKeeper.Servers = append(c.Topology.ZooKeeper.Servers, s.Addr())
		}
	}
}

func TestFleetReroutesWithZooKeeper(t *testing.T) {
	tier.Variant(t, "another store")
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	zooKeeper := redistest.StartZooKeeper(t)
	succeed(t, zooKeeper.Stop())
	f := &fleet{servers: list}
	for _, store := range []option{withZooKeeper(zooKeeper), withZooKeeper(zooKeeper), inFleet(nil)} {
		f.proxies = append(f.proxies, start(t, servers(list...), rerouting(soon), store))
	}
	first := f.proxies[0]
	expect(t, "PING before ZooKeeper answers", dial(t, first.Addr()).do("PING"), "+PONG\r\n")
	succeed(t, zooKeeper.Continue())
	f.serves(t, "all keys are served")

	succeed(t, zooKeeper.Stop())
	f.keepsServing(t, "without ZooKeeper")
	list[0].Kill()
	eventually(t, "the keys of the server that is down are refused", func() bool { return refusals(t, first.Addr()) > 0 })
	succeed(t, zooKeeper.Continue())
	f.serves(t, "the other servers have taken over the keys")
}
