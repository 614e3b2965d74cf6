//go:build linux

package integration

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// expectAnchor checks that status on each proxy names a node for the keys that are not spread, and that only this one has the lists of
// a mirroredLoad.
func (p *managedPool) expectAnchor(node string, list []*redistest.Server) {
	p.t.Helper()
	for _, d := range p.proxies {
		d.await("status names node "+node, func() bool {
			out, _ := d.runWithin(testTimeout, "status") // a drained node is a finding
			return strings.Contains(out, "stay together on node "+node+".")
		})
	}
	if got := serversWith(p.t, list, 0, "list:"); got != node {
		p.t.Fatalf("the lists are on %q, want %q", got, node)
	}
}

// changeSpreadAndNodes makes each kind of change under load. The pool begins with the second of four servers, and no spread.
func changeSpreadAndNodes(t *testing.T, p *managedPool, s []*redistest.Server) {
	const strs, more = `spread: ["string:"]`, `spread: ["string:", "hash:", "stream:"]`
	all, load := nodesAt(s...), newMirroredLoad(t, p.addresses(), 0, 3)
	load.during("spread begins, and nodes join in front", s, func() { p.change(all[:3], strs) })
	p.expectAnchor("b", s)
	load.during("more prefixes", s, func() { p.change(all[:3], more) })
	if got := serversWith(t, s, 0, "hash:"); got != "abc" {
		t.Errorf("the hashes are on %q", got)
	}
	load.during("drain", s, func() { p.prints("is drained", "drain", "b") })
	load.during("undrain", s, func() { p.prints("is back in use", "undrain", "b") })
	anchor := p.http.poolState(t).Spread.Anchor
	if anchor == "b" {
		t.Fatal("the keys that are not spread have returned")
	}
	p.expectAnchor(anchor, s)

	slices.Reverse(all)
	p.write(all[1:], more)
	for _, d := range p.proxies {
		succeed(t, d.Terminate(testTimeout))
		succeed(t, d.Restart())
		p.awaitServing()
	}
	load.during("a node joins after a restart", s, func() { p.change(all, more) })
	p.expectAnchor(anchor, s)
	rest := slices.DeleteFunc(slices.Clone(all), func(n string) bool { return strings.HasPrefix(n, anchor) })
	load.during("the anchor leaves", s, func() {
		p.change(rest, "spread: []") // after quick restarts, a fleet begins the move only some seconds later
		p.await("another node is the anchor", func() bool { return p.http.poolState(t).Spread.Anchor != anchor })
	})
	p.expectAnchor(p.http.poolState(t).Spread.Anchor, s)
	load.during("all keys are spread", s, func() { p.change(rest) })
	if got := serversWith(t, s, 0, "list:"); len(got) != 3 {
		t.Errorf("the lists are on %q", got)
	}
}

func TestSpreadChangesWithAMoveAndOtherKeysStayOnTheirNode(t *testing.T) {
	tier.Long(t)
	s := startRedis(t, 4)
	changeSpreadAndNodes(t, startSole(t, durablePool, nodesAt(s...)[1:2]), s)
}

func TestFleetChangesItsSpreadAndOtherKeysStayOnTheirNode(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	s := startRedis(t, 4)
	changeSpreadAndNodes(t, startManagedFleet(t, durablePool, nodesAt(s...)[1:2]), s)
}

func TestKeysThatAreNotSpreadAreReroutedTogether(t *testing.T) {
	tier.Needs(t, tier.Race)
	s := startRedis(t, 3)
	p := startSole(t, cachePool, nodesAt(s...), spreadCache)
	w := dial(t, p.Addr())
	storeNumbered(w, "job:")
	s[0].Kill()
	p.await("the keys are rerouted", func() bool { return w.do("GET", "job:1") == "$-1\r\n" })
	storeNumbered(w, "job:")
	expect(t, "a script", w.do("EVAL", incrArgument, "0", "job:1"), ":2\r\n")
	expect(t, "RENAME", w.do("RENAME", "job:2", "job:3"), "+OK\r\n")
	if got := serversWith(t, s[1:], 15, "job:"); len(got) != 1 {
		t.Errorf("the keys are in %d refuges", len(got))
	}
}

// useJobsTogether uses more keys together than a proxy remembers.
func useJobsTogether(w *wire) {
	for i := range 300 {
		w.transact(fmt.Sprintf("SET rq:job:%d 1", i), fmt.Sprint("RPUSH rq:queue ", i))
	}
}

func TestPlanAndARefusedMoveLeadToASpreadThatNeedsNoForce(t *testing.T) {
	tier.Long(t)
	for _, restarts := range []bool{false, true} {
		s := startRedis(t, 3)
		p := startSole(t, durablePool, nodesAt(s[0]))
		w := dial(t, p.Addr())
		useJobsTogether(w)
		for i := range 15 {
			storeNumbered(w, fmt.Sprint("cache:", i, "-"))
		}
		p.prints(`74.9%  pool main: "cache:" is spread`+"\n", "plan")
		p.prints(`25.1%  pool main: "rq:" is spread, and used together with other keys by transaction rpush`, "plan")
		if restarts { // then only the notes on the server tell of the uses
			succeed(t, p.Terminate(testTimeout))
			succeed(t, p.Restart())
			p.awaitServing()
		}
		p.write(nodesAt(s...), `spread: ["cahce:"]`)
		p.prints(`"cahce:" is spread, but matches no key in the sample`, "plan")
		p.write(nodesAt(s...))
		p.refuses("set the pool's spread to the prefixes of other keys only", "reload")
		p.write(nodesAt(s...), `spread: ["cache:", "rq:"]`)
		p.refuses("recently used together", "reload")

		p.write(nodesAt(s...), spreadCache)
		out := p.prints("the keys that are not spread stay together on node a", "plan")
		if out := p.prints("reloaded", "reload"); strings.Contains(out, "script") {
			t.Errorf("the notes count as scripts of clients:\n%s", out)
		}
		moved := fmt.Sprintf("Pool main: %.1f%% of the keys move", 100*float64(len(keysOnServers(t, s[1:], 0)))/1201)
		if !strings.Contains(out, moved) || serversWith(t, s, 0, "rq:") != "a" {
			t.Errorf("want %q, and the jobs on a, but the plan was:\n%s", moved, out)
		}
	}
}

func TestAMoveAsksBeforeItSpreadsTheUndeclaredKeysOfAScript(t *testing.T) {
	tier.Long(t)
	const script = "redis.call('get', 'rq:x') for i = 1, 20 do redis.call('get', 'session:' .. i) end return 1"
	for _, before := range []string{"", spreadCache, "spread: []"} {
		s := startRedis(t, 2)
		p := startSole(t, durablePool, nodesAt(s[0]), before)
		w := dial(t, p.Addr())
		expect(t, "the script", w.do("EVAL", script, "1", "jobs"), ":1\r\n")
		p.write(nodesAt(s...), `spread: ["cache:", "session:"]`)
		p.refuses("recently used together", "reload")

		// None of these uses concerns the cache.
		expect(t, "a script without keys", w.do("EVAL", incrArgument, "0", "limit:x"), ":1\r\n")
		w.transact("INCR c3f2a1:1:abcd", "INCR processes")
		for i := range 300 {
			cart := fmt.Sprintf("cart:%c%c:", 'a'+i%26, 'a'+i/26)
			w.transact("INCR "+cart+"items", "INCR "+cart+"total")
		}
		p.change(nodesAt(s...), cmp.Or(before, spreadCache))
	}
}

func TestACacheKeepsItsAnchorAsAFleetAndWithoutManagement(t *testing.T) {
	tier.Long(t)
	s := startRedis(t, 3)
	p := startSole(t, cachePool, nodesAt(s...)[1:2], spreadCache)
	storeNumbered(dial(t, p.Addr()), "list:")
	p.change(nodesAt(s...), spreadCache)
	for _, role := range []option{newRaftMembers(t, 1).inFleet, soleProxy} {
		succeed(t, p.Terminate(testTimeout))
		p = startManaged(t, cachePool, []option{role}, nodesAt(s...), []string{spreadCache})
		p.await("the keys are there", func() bool { n, _ := p.Do("DBSIZE"); return n == int64(60) })
		p.expectAnchor("b", s)
	}

	p.mode = durablePool
	p.change(nodesAt(s...), spreadCache)
	unmanage := func(nodes []string) {
		p.settings = []string{spreadCache}
		p.edit(nodes)
	}
	unmanage(nodesAt(s...))
	p.refuses("stay if you list node b first", "reload")
	nodes := nodesAt(s...)
	nodes[0], nodes[1] = nodes[1], nodes[0]
	p.change(nodes, spreadCache)
	unmanage(nodes)
	p.prints("reloaded", "reload")
	p.expectAnchor("b", s)
	expect(t, "GET", dial(t, p.Addr()).do("GET", "list:1"), "$1\r\n1\r\n")
}

func TestAFleetOnlySpreadsKeysThatAreUsedTogetherByForce(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	s := startRedis(t, 3)
	p := startManagedFleet(t, durablePool, nodesAt(s...), spreadCache)
	useJobsTogether(dial(t, p.proxies[3].Addr())) // the follower
	p.write(nodesAt(s...), "spread: [rq]")
	p.await("a member has heard of the uses", func() bool { return strings.Contains(p.prints("", "plan"), "recently used together") })
	p.change(nodesAt(s...), `spread: ["cache:", "session:"]`)
	p.uses(nodesAt(s...))

	p.write(nodesAt(s...), `spread: ["cache:", "rq:"]`)
	for _, d := range p.proxies {
		d.hangUp()
	}
	p.expects("recently used together")
	if got := serversWith(t, s, 0, "rq:"); got != "a" {
		t.Fatalf("the jobs are on %q", got)
	}
	p.prints("reloaded", "reload", "--force")
	p.await("the jobs are spread", func() bool { return serversWith(t, s, 0, "rq:") == "abc" })
}
