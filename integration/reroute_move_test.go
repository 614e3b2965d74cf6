package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// replicaOf starts a server, and waits until it has the data of a primary.
func replicaOf(t *testing.T, primary *redistest.Server) *redistest.Server {
	t.Helper()
	replica := redistest.Start(t)
	executeOn(t, primary, []string{"CONFIG", "SET", "repl-diskless-sync-delay", "0"})
	executeOn(t, replica, []string{"REPLICAOF", "127.0.0.1", fmt.Sprint(primary.Port())})
	eventually(t, "the replica has the data", func() bool {
		return replicationHas(replica, "master_link_status:up") && replicationHas(primary, "state=online")
	})
	return replica
}

// replicationHas reports whether INFO replication contains a text.
func replicationHas(s *redistest.Server, text string) bool {
	info, _ := s.Do("INFO", "replication")
	return strings.Contains(fmt.Sprint(info), text)
}

// failOver lets a replica take over, as the manual describes.
func failOver(t *testing.T, primary, replica *redistest.Server) {
	t.Helper()
	executeOn(t, primary, []string{"FAILOVER", "TO", "127.0.0.1", fmt.Sprint(replica.Port())})
	eventually(t, "the replica has taken over", func() bool {
		return replicationHas(replica, "role:master") && replicationHas(primary, "master_link_status:up")
	})
}

// successors are the ways in which a server gets a new address. Each function is called when all keys have the value "old". It
// calls write to give them the value "new", and returns the server at the new address. current is set if it has all writes.
var successors = map[string]struct {
	current bool
	replace func(t *testing.T, old *redistest.Server, write func()) (*redistest.Server, string)
}{
	"the same process": {true, func(_ *testing.T, old *redistest.Server, write func()) (*redistest.Server, string) {
		write()
		return old, fmt.Sprint("localhost:", old.Port())
	}},
	"a replica after FAILOVER": {true, func(t *testing.T, old *redistest.Server, write func()) (*redistest.Server, string) {
		replica := replicaOf(t, old)
		write()
		failOver(t, old, replica)
		return replica, replica.Addr()
	}},
	"a replica that has missed writes": {false, func(t *testing.T, old *redistest.Server, write func()) (*redistest.Server, string) {
		replica := replicaOf(t, old)
		executeOn(t, replica, []string{"REPLICAOF", "NO", "ONE"})
		write()
		return replica, replica.Addr()
	}},
	"a replica that has missed writes, and is followed by its primary": {false, func(t *testing.T, old *redistest.Server, write func()) (*redistest.Server, string) {
		replica := replicaOf(t, old)
		executeOn(t, replica, []string{"REPLICAOF", "NO", "ONE"}, []string{"CONFIG", "SET", "repl-diskless-sync-delay", "0"})
		write()
		executeOn(t, old, []string{"REPLICAOF", "127.0.0.1", fmt.Sprint(replica.Port())})
		eventually(t, "the primary follows", func() bool { return replicationHas(old, "master_link_status:up") })
		return replica, replica.Addr()
	}},
}

// slowChecks keep a server in use while a test replaces it.
const slowChecks = "health: {interval: 1s, timeout: 1s, fall: 30}"

// operatedText is like reroutingText, with three servers and an admin address.
func operatedText(list []*redistest.Server, settings string) string {
	return strings.Replace(reroutingText(list, []int{1, 1, 1}, settings), "admin: {address: ''}", "admin: {address: '127.0.0.1:0'}", 1)
}

// awaitAdoption waits until a node asks for ringmain adopt.
func awaitAdoption(t *testing.T, r *ringmain, node string) {
	t.Helper()
	eventually(t, "the node waits for ringmain adopt", func() bool {
		for _, s := range r.poolState(t).Servers {
			if s.Node == node && strings.Contains(s.Reason, "ringmain adopt main") {
				return true
			}
		}
		return false
	})
}

// sizeOf returns the number of keys in database 0 of a server.
func sizeOf(t *testing.T, s *redistest.Server) int64 {
	t.Helper()
	n, err := keysIn(s, 0)
	succeed(t, err)
	return n
}

func TestServerAtANewAddressKeepsItsData(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	// Each way starts a pool. Its function move gives node b a new address, and returns the proxy that serves from then on.
	type mover func(address string, current bool) *ringmain
	ways := map[string]func(t *testing.T, list []*redistest.Server) (*ringmain, mover){
		"reload": func(t *testing.T, list []*redistest.Server) (*ringmain, mover) {
			r := startReloadable(t, operatedText(list, slowChecks))
			return r.ringmain, func(address string, current bool) *ringmain {
				next := strings.Replace(r.text, list[1].Addr(), address, 1)
				if current {
					r.reload(next) // after ringmain clean, which must delete nothing
				} else {
					r.refuses(next)
					r.force(next)
				}
				return r.ringmain
			}
		},
		"restart": func(t *testing.T, list []*redistest.Server) (*ringmain, mover) {
			r := startFrom(t, operatedText(list, slowChecks))
			return r, func(address string, _ bool) *ringmain {
				r.stop()
				return startFrom(t, strings.Replace(operatedText(list, slowChecks), list[1].Addr(), address, 1))
			}
		},
		"fleet": func(t *testing.T, list []*redistest.Server) (*ringmain, mover) {
			cfg := parse(t, operatedText(list, slowChecks))
			inFleet(redistest.StartEtcd(t))(cfg)
			withAdminToken(cfg)
			r := serve(t, cfg)
			return r, func(address string, current bool) *ringmain {
				if out, err := newOperator(t, r).run("servers", "main", "move", "b", address, "--yes"); (err == nil) != current {
					t.Errorf("move: %v\n%s", err, out)
				}
				return r
			}
		},
	}
	for way, begin := range ways {
		for name, successor := range successors {
			t.Run(way+", "+name, func(t *testing.T) {
				t.Parallel()
				list := startRedis(t, 3)
				r, move := begin(t, list)
				eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "old") == 0 })
				server, address := successor.replace(t, list[1], func() {
					eventually(t, "all keys are written", func() bool { return setAll(t, r.addr, "new") == 0 })
				})
				before := sizeOf(t, server)
				r = move(address, successor.current)
				if successor.current {
					eventually(t, "all keys are still there", func() bool { return countValues(t, r.addr, "new") == fleetKeys })
					eventually(t, "all keys can be written", func() bool { return setAll(t, r.addr, "newer") == 0 })
				} else {
					awaitAdoption(t, r, "b")
				}
				if old, now := countValues(t, r.addr, "old"), sizeOf(t, server); old > 0 || now != before || before == 0 {
					t.Errorf("%d keys have old values; the server had %d keys and has %d", old, before, now)
				}
			})
		}
	}
}

// An operator is slow to reload after FAILOVER, so clients change some of the server's keys elsewhere.
func TestPromotedReplicaLosesOnlyTheKeysThatWereWrittenElsewhere(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	r := startReloadable(t, operatedText(list, "health: {interval: 200ms, timeout: 200ms, fall: 10}"))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "old") == 0 })
	replica := replicaOf(t, list[1])
	failOver(t, list[1], replica)
	eventually(t, "its keys are rerouted", func() bool { return stateOf(r.addr, "b") == "rerouted" })
	keys, err := replica.Client().Keys(t.Context(), "*").Result()
	succeed(t, err)
	c := dial(t, r.addr)
	expectReplies(t, c, [2]string{"SET " + keys[0] + " new", "+OK"}, [2]string{"DEL " + keys[1], ":0"})
	r.force(strings.Replace(r.text, list[1].Addr(), replica.Addr(), 1))
	eventually(t, "the other keys are still there", func() bool { return countValues(t, r.addr, "old") == fleetKeys-2 })
	expectReplies(t, c, [2]string{"GET " + keys[0], "$-1"}, [2]string{"GET " + keys[1], "$-1"})
}

func TestServersWithSwappedAddressesWaitForAnOperator(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	r := startFrom(t, operatedText(list, slowChecks))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "old") == 0 })
	r.stop()
	list[0], list[1] = list[1], list[0]
	r = startFrom(t, operatedText(list, slowChecks+forgets))
	awaitAdoption(t, r, "a")
	awaitAdoption(t, r, "b")
	if n := len(holders(t, list)); n != fleetKeys {
		t.Errorf("%d of %d keys are left", n, fleetKeys)
	}
}

func TestServersWithSwappedAddressesExchangeTheirKeys(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, cachePool, nodesAt(s...))
	storePlain(t, p.Addr())
	p.write(nodesAt(s[1], s[0], s[2]))
	succeed(t, p.Restart())
	p.awaitServing()
	p.uses(nodesAt(s[1], s[0], s[2]))
	expectPlain(t, p.Addr(), s...)
}

// A server is out during a forced reload that also moves keys, so nothing shows which of its values are current.
func TestForcedReloadKeepsTheDataOfAServerThatIsOut(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	r := startReloadable(t, operatedText(list, "health: {interval: 200ms, timeout: 200ms, hold: 200ms, fall: 10}"))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "old") == 0 })
	before := sizeOf(t, list[1])
	succeed(t, list[1].Stop())
	eventually(t, "its keys are rerouted", func() bool { return stateOf(r.addr, "b") == "rerouted" })
	r.force(strings.Replace(r.text, "weight: 1", "weight: 2", 1))
	succeed(t, list[1].Continue())
	awaitAdoption(t, r.ringmain, "b")
	if now := sizeOf(t, list[1]); now != before {
		t.Errorf("the server had %d keys and has %d", before, now)
	}
}

func TestForcedReloadToReroutingKeepsTheKeysOfOtherPrograms(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	r, list, rerouting := startWithoutRerouting(t)
	for _, s := range list {
		executeOn(t, s, []string{"SELECT", "5"}, []string{"SET", "job", "x"})
	}
	r.force(rerouting)
	eventually(t, "two servers wait for ringmain adopt", func() bool { return awaitingAdoption(t, r.addr, len(list)) == 2 })
	for _, s := range list {
		if !holds(t, s, 5, "job") {
			t.Errorf("%s has lost its key", s.Addr())
		}
	}
}
