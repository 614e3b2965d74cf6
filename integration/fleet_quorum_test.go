package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/testkit/tier"
)

// startFleetQuorum starts a quorum without locks and counters, which is not initialised yet.
func startFleetQuorum(t *testing.T) *testQuorum {
	tier.Needs(t, tier.Quiet)
	q := startQuorum(t, 3, persistAll, 0)
	q.onlyStore, q.relaxedTimeouts = true, true
	return q
}

// inFleetOn makes a proxy reroute together with others that agree on a quorum, which startFleetQuorum has started.
func inFleetOn(q *testQuorum) option {
	return func(c *config.Config) {
		safe := config.DefaultQuorum()
		safe.NodeTimeout = 400 * config.Millisecond
		for _, s := range q.servers {
			safe.Nodes = append(safe.Nodes, s.Addr())
		}
		c.Quorums = map[string]*config.Quorum{"safe": safe}
		c.Topology = config.Topology{Store: "quorum", Quorum: "safe"}
	}
}

// usesAllServers waits until no change is under way: all proxies use all servers, and serve all keys.
func (f *fleet) usesAllServers(t *testing.T) {
	t.Helper()
	for _, r := range f.proxies {
		eventually(t, "all servers are up", func() bool {
			return !slices.ContainsFunc(r.poolState(t).Servers, func(s api.ServerState) bool { return s.State != "up" })
		})
	}
	f.serves(t, "all keys are served by their own servers")
}

// keepsServing writes keys through all proxies for longer than any permit lasts. No command may fail.
//
// There is one exception: if the machine stands still, permits expire, and proxies must refuse commands until they have new
// ones. A slow reply is no evidence of this, because the proxy itself may be the cause.
func (f *fleet) keepsServing(t *testing.T, what string) {
	t.Helper()
	const permit = time.Second
	var clients []*wire
	for _, r := range f.proxies {
		clients = append(clients, dial(t, r.Addr()))
	}
	stoodStill, stop := watchForStandstills()
	defer stop()
	for n, began := 0, time.Now(); time.Since(began) < 3*permit; n++ {
		tier.Think()
		i := n % len(clients)
		reply := clients[i].do("SET", fmt.Sprint("key", n/len(clients)%fleetKeys), "value")
		expired := strings.Contains(reply, backend.ReasonNoPermit) && stoodStill(2*permit)
		if reply != "+OK\r\n" && (!expired || torture()) {
			t.Fatalf("%s: proxy %d answers %q after %v", what, i, reply, time.Since(began))
		}
	}
}

func TestFleetAgreesOnAQuorum(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	list, q := startRedis(t, 3), startFleetQuorum(t)
	f := &fleet{servers: list}
	join := func(store option) {
		f.proxies = append(f.proxies, start(t, servers(list...), rerouting(soon), store, withAdminToken))
	}
	for _, s := range q.servers { // so that the first cause in the log is another one
		succeed(t, s.Stop())
	}
	join(inFleetOn(q))
	eventually(t, "the log has a first cause", func() bool { return f.proxies[0].log.contains("the topology.store does not answer") })
	for _, s := range q.servers {
		succeed(t, s.Continue())
	}
	eventually(t, "the log says what to do", func() bool {
		return f.proxies[0].log.contains("the topology.store does not answer", "run: ringmain quorum init safe")
	})
	q.initialise(t)
	join(inFleetOn(q))
	join(inFleet(nil))
	f.serves(t, "all keys are served after the quorum was initialised")
	f.usesAllServers(t)
	q.servers[0].Kill()
	f.keepsServing(t, "a server of the quorum is down")
	list[0].Kill()
	f.serves(t, "the keys of a server are rerouted with two of three servers of the quorum")
	succeed(t, list[0].Restart())
	f.usesAllServers(t)

	succeed(t, q.servers[1].Stop())
	f.keepsServing(t, "a majority of the quorum is down")
	list[1].Kill()
	eventually(t, "keys are refused, because nobody can decide", func() bool { return refusals(t, f.proxies[2].Addr()) > 0 })
	succeed(t, q.servers[1].Continue())
	f.serves(t, "the keys are rerouted with the quorum")
}

// callsOf is the number of calls of a command since CONFIG RESETSTAT.
func callsOf(t *testing.T, s *quorumServer, command string) (n int) {
	t.Helper()
	stats, err := s.Do("INFO", "commandstats")
	succeed(t, err)
	for line := range strings.Lines(stats.(string)) {
		if rest, ok := strings.CutPrefix(line, "cmdstat_"+command+":calls="); ok {
			_, err := fmt.Sscanf(rest, "%d", &n)
			succeed(t, err)
		}
	}
	return n
}

func TestFleetLeavesItsQuorumIdle(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	f, q := &fleet{servers: startRedis(t, 3)}, startFleetQuorum(t)
	q.initialise(t)
	for range 3 {
		f.proxies = append(f.proxies, start(t, servers(f.servers...), rerouting(soon), inFleetOn(q)))
	}
	f.serves(t, "all keys are served")
	for _, s := range q.servers {
		_, err := s.Do("CONFIG", "RESETSTAT")
		succeed(t, err)
	}
	begin := time.Now()
	for time.Since(begin) < 5*time.Second {
		f.serves(t, "all keys are still served")
	}
	for i, s := range q.servers {
		seconds := time.Since(begin).Seconds()
		scripts, writes := float64(callsOf(t, s, "evalsha"))/seconds, float64(callsOf(t, s, "set")+callsOf(t, s, "setrange"))/seconds
		t.Logf("server %d: %.1f scripts and %.1f writes a second", i, scripts, writes)
		if scripts > 100 || writes > 20 || scripts == 0 {
			t.Errorf("3 proxies use server %d of the quorum for %.1f scripts and %.1f writes a second", i, scripts, writes)
		}
	}
}
