package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestCleanDeletesNothingOnANewNodeOfADurablePool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	earlier := startSole(t, durablePool, nodesAt(s[1]))
	storePlain(t, earlier.Addr())
	succeed(t, earlier.Terminate(testTimeout))
	storePlain(t, s[2].Addr())
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	for advice, server := range map[string]addresser{
		"is a Ringmain": p, "is the same server as node a": redistest.StartRelay(t, s[0].Addr()), "restart Ringmain": s[1], "use an empty server": s[2],
	} {
		p.write([]string{nodeAt("a", s[0], 1), nodeAt("b", server, 1)})
		if out, _ := p.run("plan"); !strings.Contains(strings.Join(strings.Fields(out), " "), advice) {
			t.Errorf("the plan lacks %q:\n%s", advice, out)
		}
		p.refuses(advice, "reload")
		p.refuses(advice, "clean", "main", "--yes")
	}
	for _, server := range s {
		expectPlain(t, p.Addr(), server)
	}
}

func TestAClusterThatIsInUseGetsNoMove(t *testing.T) {
	t.Parallel()
	node := startNode(t)
	execute(t, node, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
	eventually(t, "the cluster works", func() bool { _, err := node.Do("SET", "k", "v"); return err == nil })
	d := deployWith(t, currentProgram(t), soleProxy, nodesAt(node), durablePool)
	eventually(t, "the key is served", func() bool { v, _ := d.Do("GET", "k"); return v == "v" })
	d.settings = append(d.settings, "discovery: cluster", "nodes: ['"+node.Addr()+"']")
	d.edit(nil)
	d.refuses("ringmain reload --force", "reload")
	d.must("reload", "--force")
	expect(t, "the key", dial(t, d.Addr()).do("GET", "k"), "$1\r\nv\r\n")
}

func TestARestartStaysWithAClusterThatWasForcedAfterAFailedMove(t *testing.T) {
	t.Parallel()
	s, cluster := startRedis(t, 1), startNodes(t, 3, 0)
	p := startSole(t, durablePool, nodesAt(s...))
	expectReplies(t, dial(t, p.Addr()), [2]string{"SET k old", "+OK"}, [2]string{"SELECT 1", "+OK"}, [2]string{"SET k old", "+OK"})
	p.write(nil, "discovery: cluster", "nodes: ['"+cluster.nodes[0].Addr()+"']")
	p.refuses("no database 1", "reload")
	p.must("reload", "--force")
	execute(t, p.Server, "SET", "k", "new")
	succeed(t, p.Restart())
	p.awaitServing()
	expect(t, "the key", dial(t, p.Addr()).do("GET", "k"), "$3\r\nnew\r\n")
}

func TestLeftoversStayIfTheirNewServerRestartsWithoutTheCopies(t *testing.T) {
	t.Parallel()
	for _, restartsToo := range []bool{false, true} {
		s := []*redistest.Server{redistest.Start(t), redistest.Start(t, "save", "3600 1")}
		execute(t, s[1], "ACL", "SETUSER", "default", "-bgsave")
		p := startSole(t, durablePool, nodesAt(s[0]))
		storePlain(t, p.Addr())
		p.write(nodesAt(s...))
		p.hangUp()
		p.saveForSwitch(s[1])
		p.awaitSecuring()
		succeed(t, os.Remove(filepath.Join(s[1].Dir(), "dump.rdb")))
		if restartsToo {
			p.Kill()
		}
		_, _ = s[1].Do("SHUTDOWN", "NOSAVE")
		if succeed(t, s[1].Restart()); restartsToo {
			succeed(t, p.Restart())
		}
		p.awaitStrays()
		if !restartsToo {
			p.prints("keep them as strays", "move", "main")
		}
		if n := len(keysOnServers(t, s[:1], 0)); n != plainKeys {
			t.Fatalf("the former server has %d keys", n)
		}
		p.uses(nodesAt(s...))
		p.must("rehome", "main", "--yes")
		expectPlain(t, p.Addr(), s...)
	}
}

func TestALeavingServerCannotJoinAnotherPoolInTheSameReload(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...))
	withOther := func() {
		p.write(nodesAt(s[0]))
		text, err := os.ReadFile(p.file)
		succeed(t, err)
		succeed(t, os.WriteFile(p.file, fmt.Appendf(text, "  other: {database: 1, nodes: ['%s']}\nroutes: [{pool: main}, {prefix: 'o:', pool: other}]\n", s[1].Addr()), 0o600))
	}
	withOther()
	p.refuses("in a reload of its own", "reload", "--force")
	p.change(nodesAt(s[0]))
	withOther()
	p.must("reload")
}

func TestAChangeOfOnNodeDownWaitsForTheSweep(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode string) {
		s := startRedis(t, 2)
		p := startSole(t, mode, nodesAt(s[0]))
		storePlain(t, p.Addr())
		p.write(nodesAt(s...), "moves: {rate: 1000, "+patientPause+"}")
		p.hangUp()
		p.awaitMove("the keys have switched", func(s *move.Status) bool { return s.Switched() || !s.Active() })
		p.mode = map[string]string{cachePool: durablePool, durablePool: cachePool}[mode]
		p.change(nodesAt(s...))
		p.uses(nodesAt(s...))
		expectPlain(t, p.Addr(), s...)
	})
}

func TestSubscribersGetNoNotificationsAboutCopiesAndLeftovers(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2, "notify-keyspace-events", "KEA")
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	subscriber := dial(t, p.Addr())
	subscriber.do("PSUBSCRIBE", "__key*@0__:*")
	p.change(nodesAt(s...))
	for _, server := range s { // one after the other, so that each has reported all that the move has done
		key := keysOnServers(t, []*redistest.Server{server}, 0)[0]
		eventually(t, "the proxy has subscribed", func() bool { return execute(t, server, "PUBSUB", "NUMPAT") == int64(1) })
		execute(t, p.Server, "APPEND", key, "!")
		if got := strings.Join(subscriber.replies(2), ""); strings.Count(got, "append") != 2 || strings.Count(got, key) != 2 {
			t.Fatalf("the subscriber gets %q", got)
		}
	}
}

// The report of the second write is dropped, because the name of the key already waits.
func TestKeysOfADatabaseThatWasEmptyMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	p.beginMove(nodesAt(s[1]))
	const hot = 3000
	args := []string{"MSET"}
	for i := range hot {
		args = append(args, fmt.Sprint("hot", i), "0")
	}
	w := dial(t, p.Addr())
	w.do(args...)
	p.must("move", "main", "--rate", "2000")
	eventually(t, "changed keys are being copied", func() bool { return execute(t, s[1], "EXISTS", "hot0") == int64(1) })
	w.do("SELECT", "5")
	expect(t, "MSET", w.do(append(args[:1], args[2*hot-199:]...)...), "+OK\r\n")
	p.prints("done", "move", "main", "--wait")
	expect(t, "DBSIZE", w.do("DBSIZE"), ":100\r\n")
}
