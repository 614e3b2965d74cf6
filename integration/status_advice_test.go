package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// passThroughPool is the setting of a pool that is not managed.
const passThroughPool = "on_node_down: fail"

// startSmallFleet starts one member and a follower.
func startSmallFleet(t *testing.T, mode string, nodes []string, settings ...string) *managedPool {
	t.Helper()
	return startManaged(t, mode, []option{newRaftMembers(t, 1).inFleet, inFleet(nil)}, nodes, settings)
}

// aloneAndInAFleet runs a test with a sole proxy and with a small fleet.
func aloneAndInAFleet(t *testing.T, test func(t *testing.T, start starter)) {
	for name, start := range map[string]starter{"sole": startSole, "fleet": startSmallFleet} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start)
		})
	}
}

// replaces follows the advice for a dead server with an empty one. nodes is the list with that one.
func (p *managedPool) replaces(f verdictFinding, empty *redistest.Server, nodes []string) {
	p.t.Helper()
	if strings.Contains(f.Action, "in the file") {
		p.write(nodes)
	}
	if strings.Contains(f.Action, "restart Ringmain") {
		succeed(p.t, p.Restart())
	} else {
		p.follows(f, empty)
	}
	p.write(nodes)
	for _, d := range p.proxies {
		d.hangUp()
	}
	p.awaitServing()
}

func TestAdviceForAServerThatStaysDeadLeadsToAHealthyPool(t *testing.T) {
	tier.Variant(t, "further faults")
	t.Parallel()
	for _, c := range []struct {
		name, mode, kind string
		nodes, code      int
	}{
		{"cache", cachePool, "rerouted", 3, 3},
		{"durable", durablePool, "down", 3, 4},
		{"durable with one node", durablePool, "down", 1, 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			aloneAndInAFleet(t, func(t *testing.T, start starter) {
				s := startRedis(t, c.nodes+1)
				p := start(t, c.mode, nodesAt(s[1:]...))
				storePlain(t, p.Addr())
				p.statusIs(0, allIsWell, "Pool main ("+strings.Fields(c.name)[0]+")")
				lost := len(keysOnServers(t, s[1:2], 0))
				s[1].Kill()
				f := p.advises(c.kind, "If it stays dead")
				p.statusIs(c.code, f.Text)
				if last := p.proxies[len(p.proxies)-1]; last != p.deployed && c.nodes > 1 {
					last.advises(c.kind, "` on a member")
				}
				p.replaces(f, s[0], nodesAt(slices.Concat(s[:1], s[2:])...))
				p.statusIs(0, allIsWell, s[0].Addr())
				expectEqual(t, "the keys of the other servers", countPlain(t, p.Addr()), plainKeys-lost)
			})
		})
	}
}

func TestAdviceForADeadServerOfAPassThroughPoolLeadsToItsSuccessor(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	d := deployWith(t, currentProgram(t), func(*config.Config) {}, nodesAt(s[:2]...), passThroughPool)
	storePlain(t, d.Addr())
	d.statusIs(0, allIsWell, "Pool main (pass-through)")
	restore(t, s[2], dumpOf(t, s[1]))
	s[1].Kill()
	f := d.advises("down", "successor")
	d.edit(nodesAt(s[0], s[2]))
	expectEqual(t, "the advice for a server with data", strings.Contains(f.Action, "`ringmain reload`, with --force"), true)
	d.prints("reloaded", "reload", "--force")
	d.statusIs(0, allIsWell)
	expectPlain(t, d.Addr(), s[0], s[2])
}

func TestAdviceAfterAFailoverRestoresTheSecondCopy(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race, tier.Starved)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		s := startRedis(t, 3, noSyncDelay...)
		p := start(t, durablePool, nodeWith(s[0], s[1]))
		p.awaitCopies(1)
		storePlain(t, p.Addr())
		p.awaitCopies(1) // a stall during the writes can drop the replica
		s[0].Kill()
		f := p.advises("one_copy", "eplica "+s[0].Addr())
		p.statusIs(3, "has only one copy", "up, one copy")
		p.replaces(f, s[2], nodeWith(s[2], s[1]))
		p.statusIs(0, "NOTICE: Node a of pool main has just failed over.", s[2].Addr(), "in sync")
		expectEqual(t, "the keys", countPlain(t, p.Addr()), plainKeys)
	})
}

func TestAdviceForANodeWhoseServersAllStayDeadLeadsToAPoolThatServes(t *testing.T) {
	tier.Variant(t, "further faults")
	tier.Needs(t, tier.Race)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		s := startRedis(t, 6, noSyncDelay...)
		other := nodeAt("b", s[4], 1) + " " + s[5].Addr()
		p := start(t, durablePool, append(nodeWith(s[0], s[1]), other))
		p.awaitCopies(2)
		storePlain(t, p.Addr())
		kept := len(keysOnServers(t, s[4:5], 0))
		succeed(t, s[1].Stop()) // so that it cannot take over
		s[0].Kill()
		s[1].Kill()
		f := p.advises("down", "If all stay dead")
		p.replaces(f, s[2], append(nodeWith(s[2], s[3]), other))
		p.statusIs(0, s[2].Addr(), s[3].Addr())
		expectEqual(t, "the keys of the other node", countPlain(t, p.Addr()), kept)
	})
}

func TestAdviceForALostStoreRestoresIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s, raft := startRedis(t, 3), newRaftMembers(t, 3)
	p := startManaged(t, durablePool, []option{raft.inFleet, raft.inFleet, raft.inFleet}, nodesAt(s...), nil)
	storePlain(t, p.Addr())
	p.statusIs(0, allIsWell, "Fleet of pool main", "coordinator")
	loseDisks := func(members ...int) {
		for _, i := range members {
			p.proxies[i].Kill()
		}
		for _, i := range members {
			succeed(t, os.RemoveAll(filepath.Join(raft.dir, raft.listen[i])))
		}
		for _, i := range members {
			succeed(t, p.proxies[i].Restart())
		}
	}
	loseDisks(1, 2)
	p.advises("store_silent", "stop all members, empty the data folder of each")
	loseDisks(0, 1, 2)
	p.statusIs(0, allIsWell, "coordinator")
	p.awaitServing()
	expectPlain(t, p.Addr(), s...)
}

func TestAdviceForLostKeysAndStraysBringsThemHome(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		s := startRedis(t, 3)
		p := start(t, durablePool, nodesAt(s[0]))
		storePlain(t, p.Addr())
		backup := dumpOf(t, s[0])
		p.change(nodesAt(s[:2]...))
		expect(t, "FLUSHALL", dial(t, p.Addr()).do("FLUSHALL"), "+OK\r\n")
		restore(t, s[0], backup)
		strays := p.awaitStrays()
		p.statusIs(3, fmt.Sprint("is holding ", strays, " strays"), fmt.Sprint(", ", strays, " strays"))
		p.follows(p.advises("strays", ""), nil)
		p.advises("from_dump", "`CONFIG SET appendonly yes`")
		execute(t, s[0], "CONFIG", "SET", "appendonly", "yes")
		p.statusIs(0, allIsWell)
		expectPlain(t, p.Addr(), s[:2]...)

		restore(t, s[2], dumpOf(t, s[1]))
		s[1].Kill()
		succeed(t, os.Remove(filepath.Join(s[1].Dir(), "dump.rdb")))
		succeed(t, s[1].Restart())
		p.follows(p.advises("emptied", ""), s[2])
		expectPlain(t, p.Addr(), s[:2]...)
	})
}

func TestAdviceForAFullServerDependsOnThePool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 2)
		p := startSole(t, mode, nodesAt(s...))
		execute(t, s[0], "CONFIG", "SET", "maxmemory", "8mb")
		w, value := dial(t, p.Addr()), strings.Repeat("v", 16<<10)
		last := 0
		for ; !strings.HasPrefix(w.do("SET", fmt.Sprint("key", last), value), "-OOM"); last++ {
			if last > 10_000 {
				t.Fatal("the server does not fill up")
			}
		}
		// One refusal is a finding for seconds only, and the server may be just below its limit afterwards.
		stop := sendInTurn(t, p.Addr(), []any{"APPEND", fmt.Sprint("key", last), value})
		if mode == cachePool {
			p.advises("full", "`CONFIG SET maxmemory-policy allkeys-lru`")
			stop()
			execute(t, s[0], "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
		} else {
			p.advises("full", "Raise `maxmemory`, then add a node")
			stop()
			execute(t, s[0], "CONFIG", "SET", "maxmemory", "64mb")
		}
		storePlain(t, p.Addr())
		p.statusIs(0, allIsWell)
	})
}

// fillWithSessions fills the node with the keys that are not spread. Jobs take the most memory, but are used together. Counters are the
// most keys.
func fillWithSessions(t *testing.T, w *wire, anchor *redistest.Server) {
	t.Helper()
	value := strings.Repeat("v", 16<<10)
	for i := range 300 {
		w.transact(fmt.Sprintf("SET rq:job:%d %s", i, value), fmt.Sprint("RPUSH rq:queue ", i))
		w.do("MSET", fmt.Sprint("hits:", i), "1", fmt.Sprint("hits:", 300+i), "1")
		if i < 200 {
			w.do("SET", fmt.Sprint("session:", i), value)
		}
	}
	storeNumbered(w, "cache:")
	info, _ := execute(t, anchor, "INFO", "memory").(string)
	execute(t, anchor, "CONFIG", "SET", "maxmemory", fmt.Sprint(serverinfo.Info(info).Number("used_memory")*100/94))
}

func TestAdviceForTheFullNodeOfTheKeysThatStayTogetherGivesItRoom(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s...), spreadCache)
	fillWithSessions(t, dial(t, p.Addr()), s[0])
	action := p.advises("nearly_full", "add their largest prefixes to the pool's `spread`").Action
	named := regexp.MustCompile(`("[^"]+:") \(\d+ %\)`).FindAllStringSubmatch(action, -1)
	if len(named) != 1 || named[0][1] != `"session:"` || strings.Contains(action, "add a node") {
		t.Fatalf("the advice is: %s", action)
	}
	p.change(nodesAt(s...), `spread: ["cache:", `+named[0][1]+"]")
	p.statusIs(0, allIsWell)
}

func TestAdviceForAFullNodeLeavesOutThePrefixOfAScriptWithUndeclaredKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...), spreadCache)
	w := dial(t, p.Addr())
	expect(t, "the script", w.do("EVAL", "return redis.call('exists', 'session:' .. ARGV[1])", "1", "session:1", "2"), ":0\r\n")
	fillWithSessions(t, w, s[0])
	lacks(t, p.advises("nearly_full", "the keys that are not spread").Action, `"session:"`)
}

func TestAdviceNamesPrefixesOnlyToThoseWhoMaySeeKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, hasToken := range []bool{false, true} {
		s := startRedis(t, 2)
		p := startSole(t, durablePool, nodesAt(s...), spreadCache)
		d := p.proxies[0]
		fillWithSessions(t, dial(t, p.Addr()), s[0])
		if !hasToken {
			d.head = regexp.MustCompile(`, token_file: '[^']*'`).ReplaceAllString(d.head, "")
		}
		d.head = "users: [{name: app, password: secret-of-app, access: write}]\n" + d.head
		p.write(nodesAt(s...), spreadCache)
		p.hangUp()
		p.advises("nearly_full", "`ringmain status --prefixes` names them")
		if _, body := d.http.get(t, "/api/status"); strings.Contains(body, "session:") {
			t.Errorf("anybody can read: %s", body)
		}
		if out, _ := d.runWithin(testTimeout, "status"); strings.Contains(out, `"session:"`) == hasToken {
			t.Errorf("with a token: %t, status prints:\n%s", hasToken, out)
		}
		if out, _ := d.runWithin(testTimeout, "status", "--prefixes"); !strings.Contains(out, `"session:"`) {
			t.Errorf("with a token: %t, status --prefixes prints:\n%s", hasToken, out)
		}
	}
}

func TestNodeWhoseServersAllComeBackEmptyIsAFinding(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		s := startRedis(t, 2, noSyncDelay...)
		p := start(t, durablePool, nodeWith(s[0], s[1]))
		p.awaitCopies(1)
		storePlain(t, p.Addr())
		succeed(t, s[1].Stop()) // so that it cannot take over
		s[0].Kill()
		s[1].Kill()
		_ = os.Remove(filepath.Join(s[1].Dir(), "dump.rdb")) // from its first copy, unless that was diskless
		succeed(t, s[0].Restart())
		p.advises("down", "ringmain failover")
		succeed(t, s[1].Restart())
		p.advises("emptied", "came back empty")
	})
}

func TestNodeThatComesBackFromAnOldDumpIsAFinding(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		s := startRedis(t, 2, noSyncDelay...)
		p := start(t, durablePool, nodeWith(s[0], s[1]))
		p.awaitCopies(1)
		execute(t, s[1], "SAVE") // like the dump of its first copy, this has the marker and no keys
		storePlain(t, p.Addr())
		p.awaitCopies(1)
		succeed(t, s[0].Stop()) // so that it cannot confirm that its replica is dropped
		s[1].Kill()
		s[0].Kill()
		succeed(t, s[0].Restart())
		succeed(t, s[1].Restart())
		p.statusIs(3, "WARNING: Node a of pool main is back from a dump", ", back from a dump")
		p.Kill()
		succeed(t, p.Restart())
		p.advises("from_dump", "came back with a dump")
	})
}
