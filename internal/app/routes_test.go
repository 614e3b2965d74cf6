package app

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// routedSite deploys files in which the keys that begin with k change between the pool main and the cache fast.
type routedSite struct {
	*runningApp
	t          *testing.T
	topology   string
	main, fast []*redistest.Server
	// with sends these keys to fast. without lacks that pool, and unrouted gives it other keys.
	with, without, unrouted string
}

// The settings of the kinds of pools.
const asCache, asDurable, asUnmanaged = "on_node_down: reroute", "managed: true", "managed: false"

const routedKeys = 20

func newRoutedSite(t *testing.T, inFleet bool, kindOfMain string) *routedSite {
	t.Parallel()
	s := &routedSite{t: t, topology: "topology: {sole_proxy: true}\n"}
	if inFleet {
		tier.Long(t)
		s.topology = singleMember(t)
	}
	pool := func(kind string) ([]*redistest.Server, string) {
		list, nodes := startServers(t, 3)
		return list, "{" + kind + ", timeouts: {request: 10s, connect: 10s}, health: {interval: 200ms, timeout: 10s}, nodes: " + nodes + "}"
	}
	var main, fast string
	s.main, main = pool(kindOfMain)
	s.fast, fast = pool(asCache)
	s.without = "pools: {main: " + main + "}"
	s.with = "pools: {main: " + main + ", fast: " + fast + "}\nroutes: [{prefix: k, pool: fast}, {prefix: f, pool: fast}, {pool: main}]"
	s.unrouted = strings.Replace(s.with, "{prefix: k, pool: fast}, ", "", 1)
	return s
}

func aloneAndInAFleet(t *testing.T, kindOfMain string, test func(*routedSite)) {
	t.Parallel()
	t.Run("alone", func(t *testing.T) { test(newRoutedSite(t, false, kindOfMain)) })
	t.Run("fleet", func(t *testing.T) { test(newRoutedSite(t, true, kindOfMain)) })
}

func (s *routedSite) restart(file string) {
	if s.runningApp != nil {
		s.stop()
	}
	s.runningApp = runApp(s.t, s.topology+file)
}

func (s *routedSite) reloadWith(file string, force bool) error {
	s.next = configWith(s.t, s.topology+file)
	_, err := s.reload(s.t.Context(), force)
	return err
}

func (s *routedSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// each sends a command for each key with a prefix until it gets no error, and returns the replies.
func (s *routedSite) each(command, prefix string, args ...any) (replies string) {
	s.t.Helper()
	conn, err := redistest.Dial(s.Addresses()[0], runningTimeout)
	s.must(err)
	defer conn.Close()
	for i := range routedKeys {
		s.await("a reply", func() string {
			reply, err := conn.Do(append([]any{command, fmt.Sprint(prefix, i)}, args...)...)
			if err != nil {
				return err.Error()
			}
			replies += fmt.Sprintf("%s ", reply)
			return "a reply"
		})
	}
	return replies
}

func (s *routedSite) expect(prefix, value string, want int) {
	s.t.Helper()
	if got := strings.Count(s.each("GET", prefix), value); got != want {
		s.t.Errorf("%d keys %s… are %s, want %d", got, prefix, value, want)
	}
}

// overwriteElsewhere writes the keys with one file, and again after a restart with another.
func (s *routedSite) overwriteElsewhere(first, second string) {
	s.restart(first)
	s.each("SET", "k", "old")
	s.each("SET", "f", "kept")
	s.each("SET", "m", "kept")
	s.restart(second)
	s.each("SET", "k", "new")
}

func (s *routedSite) awaitPools(isReady func(api.PoolState) bool) {
	s.t.Helper()
	s.await("waits for []", func() string {
		return fmt.Sprintf("waits for %+v", slices.DeleteFunc(s.pools.Operator().Pools(), isReady))
	})
}

func (s *routedSite) countOnMain() (n int) {
	for _, server := range s.main {
		keys, err := server.Do("KEYS", "*")
		s.must(err)
		n += len(keys.([]any))
	}
	return n
}

func TestCacheThatIsListedAgainForgetsItsKeysOnce(t *testing.T) {
	aloneAndInAFleet(t, asDurable, func(s *routedSite) {
		s.overwriteElsewhere(s.with, s.without)
		s.restart(s.with)
		s.expect("k", "old", 0)
		s.each("SET", "k", "kept")
		s.restart(s.with)
		s.expect("k", "kept", routedKeys)
		s.restart(s.without)
		s.expect("k", "new", routedKeys) // a durable pool deletes nothing
	})
}

func TestCacheThatGetsARouteBackForgetsOnlyThoseKeys(t *testing.T) {
	aloneAndInAFleet(t, asUnmanaged, func(s *routedSite) {
		s.overwriteElsewhere(s.with, s.unrouted)
		s.restart(s.with)
		s.expect("k", "old", 0)
		s.expect("f", "kept", routedKeys)
		if n := s.countOnMain(); n != 2*routedKeys {
			s.t.Errorf("the unmanaged pool has %d keys", n)
		}
	})
}

func TestCacheThatStoodInForAnotherForgetsThoseKeys(t *testing.T) {
	aloneAndInAFleet(t, asCache, func(s *routedSite) {
		s.overwriteElsewhere(s.without, s.with)
		s.restart(s.without)
		s.expect("k", "old", 0)
		s.expect("m", "kept", routedKeys)
		s.restart(s.with)
		s.expect("k", "new", 0)
	})
}

func TestCacheThatAReloadHasRemovedReturnsWithoutOldValues(t *testing.T) {
	aloneAndInAFleet(t, asCache, func(s *routedSite) {
		s.restart(s.with)
		s.each("SET", "k", "old")
		s.each("SET", "m", "kept")
		s.must(s.reloadWith(s.without, false))
		s.each("SET", "k", "new")
		if err := s.reloadWith(s.with, false); err == nil {
			s.t.Error("a reload accepts the old values")
		}
		s.restart(s.with)
		s.expect("k", "old", 0)
	})
}

func TestRenamedPoolsStillKnowWhereKeysWereServed(t *testing.T) {
	s := newRoutedSite(t, false, asDurable)
	seldom := strings.NewReplacer("200ms", "1m") // no inspection records the reload
	s.restart(seldom.Replace(s.with))
	s.each("SET", "k", "old")
	s.must(s.reloadWith(seldom.Replace(s.without), false))
	s.restart(strings.NewReplacer("fast", "quick", "main", "store").Replace(s.with))
	s.expect("k", "old", 0)
}

func TestForcedReloadKeepsTheKeysThatACacheGetsBack(t *testing.T) {
	s := newRoutedSite(t, false, asDurable)
	s.overwriteElsewhere(s.with, s.unrouted)
	s.must(s.reloadWith(s.with, true))
	s.restart(s.with)
	s.expect("k", "old", routedKeys)
}

func TestServerThatMissesTheDeletionReturnsEmpty(t *testing.T) {
	aloneAndInAFleet(t, asDurable, func(s *routedSite) {
		s.overwriteElsewhere(s.with, s.without)
		for _, server := range s.fast[:2] {
			_, err := server.Do("ACL", "SETUSER", "default", "-scan")
			s.must(err)
		}
		s.restart(s.with)
		s.awaitPools(func(p api.PoolState) bool {
			return !slices.ContainsFunc(p.Servers, func(s api.ServerState) bool { return s.State != "up" })
		})
		s.expect("k", "old", 0)
	})
}

func TestCacheServesWithoutItsWitnessAndForgetsOnceThatAnswers(t *testing.T) {
	tier.Long(t)
	aloneAndInAFleet(t, asDurable, func(s *routedSite) {
		s.overwriteElsewhere(s.with, s.without)
		s.stop()
		for _, server := range s.main {
			s.must(server.Stop())
		}
		s.restart(s.with)
		s.each("GET", "f")
		for _, server := range s.main {
			s.must(server.Continue())
		}
		s.await("old values: false", func() string { return fmt.Sprint("old values: ", strings.Contains(s.each("GET", "k"), "old")) })
	})
}

func TestMemberFindsASilentWitnessInTheStore(t *testing.T) {
	s := newRoutedSite(t, true, asDurable)
	s.overwriteElsewhere(s.with, s.without)
	s.stop()
	for _, server := range s.main {
		s.must(server.Stop())
		defer func() { s.must(server.Continue()) }()
	}
	s.restart(s.with)
	s.expect("k", "old", 0)
}

func TestFollowerWaitsUntilAMemberHasDeletedOldValues(t *testing.T) {
	s := newRoutedSite(t, true, asDurable)
	s.overwriteElsewhere(s.with, s.without)
	member := s.topology + s.with
	s.topology = "topology: {store: follow}\n"
	s.restart(s.with)
	s.await("routes have changed", s.status)
	s.expect("m", "kept", routedKeys)
	runApp(t, member)
	s.expect("k", "old", 0)
}

func TestRollingDeploymentsTakeACacheOutAndBackWithoutOldValues(t *testing.T) {
	s := newRoutedSite(t, true, asDurable)
	s.topology = "topology: {store: etcd, etcd: {endpoints: ['" + redistest.StartEtcd(t).Addr() + "']}}\n"
	roll := func(file string) {
		former := s.runningApp
		s.runningApp = runApp(t, s.topology+file)
		s.expect("m", "kept", routedKeys) // beside a coordinator with other routes
		former.stop()
		s.awaitPools(func(p api.PoolState) bool { return p.View.Decides })
	}
	s.restart(s.with)
	s.each("SET", "k", "old")
	s.each("SET", "m", "kept")
	roll(s.without)
	s.each("SET", "k", "new")
	roll(s.with)
	s.expect("k", "old", 0)
	s.each("SET", "k", "kept")
	roll(s.with)
	s.expect("k", "kept", routedKeys)
}
