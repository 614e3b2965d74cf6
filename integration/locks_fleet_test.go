//go:build linux

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

const (
	lacksPattern = "-LOCKSET the fleet keeps the "

	quorumMember, planFollower = "topology: {store: quorum, quorum: safe}\n", "topology: {store: follow}\n"
)

// lockFleet has the servers of a cache and of an initialised quorum, and the parts of a file for them.
type lockFleet struct {
	*testing.T
	cache          []*redistest.Server
	voter          *redistest.Server
	pool, patterns string
}

func newLockFleet(t *testing.T, maxTTL string) *lockFleet {
	tier.Needs(t, tier.Quiet, tier.Race)
	f := &lockFleet{T: t, cache: startRedis(t, 3), voter: startRedis(t, 1, durable...)[0]}
	f.pool = "listeners: ['127.0.0.1:0']\nadmin: {address: '127.0.0.1:0'}\nloops: 2\ndatabases: [0, 1]\n" + plainPool(servers(f.cache...)...) + "    " + cachePool + "\n"
	f.patterns = fmt.Sprintf(`quorums: {safe: {nodes: ['%s'], node_timeout: 400ms}}
locks: [{keys: 'lock:own:*', mode: owner}, {keys: 'lock:*', quorum: safe, max_ttl: %s}]
counters: [{keys: 'counter:*', quorum: safe, deadline: 10s}]
`, f.voter.Addr(), maxTTL)
	if code, said := quorumInit(t, f.pool+quorumMember+f.patterns, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	return f
}

func (f *lockFleet) raftMember() string {
	return fmt.Sprintf("topology: {store: raft, raft: {data: '%s'}}\n", f.TempDir())
}

func (f *lockFleet) awaitSettled(r *ringmain, want bool) {
	f.Helper()
	eventually(f.T, fmt.Sprint("the patterns are settled: ", want), func() bool {
		p := r.poolState(f.T).Patterns
		return p != nil && len(p.Planned) > 0 && !slices.ContainsFunc(p.Planned, func(one api.Pattern) bool { return one.Settled != want })
	})
}

func (f *lockFleet) awaitFinding(r *ringmain, kind string) {
	f.Helper()
	eventually(f.T, "there is the finding "+kind, func() bool {
		_, body := r.get(f.T, "/api/status")
		return strings.Contains(body, `"`+kind+`"`)
	})
}

func (f *lockFleet) awaitReply(w *wire, command, want string) {
	f.Helper()
	eventuallyWithin(f.T, time.Minute+testTimeout, command+" returns "+want, func() bool { return strings.HasPrefix(w.do(strings.Fields(command)...), want) })
}

// hasRun reports whether a server of the cache has executed a command.
func (f *lockFleet) hasRun(command string) bool {
	return slices.ContainsFunc(f.cache, func(s *redistest.Server) bool {
		return strings.Contains(fmt.Sprint(mustDo(f.T, s, "INFO", "commandstats")), "cmdstat_"+command+":")
	})
}

func TestFleetAgreesOnItsLocksAndNewSidecarsNeedNoCacheForThem(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newLockFleet(t, "10m")
	member := startFrom(t, f.pool+quorumMember+f.patterns)
	f.awaitSettled(member, true)
	takesLock(t, dial(t, member.addr), "lock:held")

	fromURLs := startURLProxy(t, currentProgram(t), f.cache[0].Addr(), f.cache[1].Addr(), f.cache[2].Addr())
	fromURLs.awaitPlan()
	for _, address := range []string{fromURLs.Addr(), startFrom(t, f.pool+planFollower).addr, startFrom(t, f.pool+planFollower+toyLocks).addr} {
		w := dial(t, address)
		f.awaitReply(w, "SET page x", "+OK")
		expectReplies(t, w, [2]string{"SET lock:held second NX PX 1000", lacksPattern + "locks"}, [2]string{"INCR counter:a", lacksPattern + "counters"},
			[2]string{"SELECT 1", "+OK"}, [2]string{"MSET page x lock:held second", lacksPattern})
	}
	f.awaitReply(dial(t, fromURLs.Addr()), "SET lock:own:a x", "+OK")
	f.awaitFinding(fromURLs.http, "patterns_lacked")

	eventually(t, "the quorum has the record", func() bool {
		return strings.Contains(fmt.Sprint(mustDo(t, f.voter, "GET", "__ringmain:r:text:settled")), "lock:*")
	})
	member.stop()
	for _, s := range f.cache {
		succeed(t, s.Stop())
	}
	for i, role := range []string{planFollower, quorumMember} {
		w := dial(t, startFrom(t, f.pool+role+f.patterns).addr)
		f.awaitReply(w, fmt.Sprintf("SET lock:%d x NX PX 9000", i), "+OK")
		expect(t, "the held lock", w.do("GET", "lock:held"), bulk("taken"))
	}
}

func TestOnlyTheCoordinatorSearchesForHoldersOfANewPattern(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newLockFleet(t, "10m")
	store := f.raftMember()
	member, old := startFrom(t, f.pool+store), dial(t, startFrom(t, f.pool+planFollower).addr)
	f.awaitReply(old, "SELECT 1", "+OK")
	f.awaitReply(old, "SET lock:held first PX 600000", "+OK")
	member.stop()
	member = startFrom(t, f.pool+store+f.patterns)
	f.awaitReply(old, "GET lock:held", lacksPattern)
	resetStats := func() {
		for _, s := range f.cache {
			mustDo(t, s, "CONFIG", "RESETSTAT")
		}
	}
	for range 2 {
		resetStats()
		eventually(t, "a search finds the holder", func() bool { return f.hasRun("pttl") })
	}
	w := dial(t, startFrom(t, f.pool+planFollower+f.patterns).addr)
	f.awaitReply(w, "SELECT 1", "+OK")
	expectReplies(t, w, [2]string{"SET lock:held second NX PX 1000", heldInPool})
	for _, s := range f.cache {
		expectReplies(t, dial(t, s.Addr()), [2]string{"SELECT 1", "+OK"}, [2]string{"DEL lock:held", ":"})
	}
	f.awaitSettled(member, true)
	resetStats()
	takesLock(t, dial(t, startFrom(t, f.pool+planFollower+f.patterns).addr), "lock:held")
	if f.hasRun("scan") || f.hasRun("pttl") {
		t.Error("a new sidecar looks for holders in the cache")
	}
}

func TestPatternEndsWhenTheLastProxyHasRemovedIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newLockFleet(t, "2s")
	store := f.raftMember()
	member, follower := startReloadable(t, f.pool+store+f.patterns), startFrom(t, f.pool+planFollower+f.patterns)
	f.awaitSettled(member.ringmain, true)
	member.reload(f.pool + store)
	w := dial(t, member.addr)
	expectReplies(t, w, [2]string{"INCR counter:a", lacksPattern})
	eventually(t, "the follower objects", func() bool { return len(member.poolState(t).Patterns.Objectors) > 0 })
	f.awaitFinding(follower, "patterns_leaving")
	follower.stop()
	f.awaitReply(w, "SET counter:a text", "+OK")
	f.awaitFinding(startFrom(t, f.pool+planFollower+f.patterns), "patterns_unshared")
}

func TestOtherPatternsWithoutAFleetAreAFindingUntilAReload(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newLockFleet(t, "2s")
	plain := strings.Replace(f.pool, cachePool, "", 1)
	startFrom(t, plain+f.patterns)
	awaitBadges(t, f.cache, 1)
	lacking := startReloadable(t, plain+"accept: [other_lists]\n")
	f.awaitFinding(lacking.ringmain, "patterns_differ")
	third := startFrom(t, plain+f.patterns)
	f.awaitFinding(third, "patterns_differ")
	lacking.reload(plain + f.patterns)
	eventually(t, "all agree", func() bool { return len(third.poolState(t).OtherPatterns)+len(lacking.poolState(t).OtherPatterns) == 0 })
}

func TestSettledFleetStillRespectsHoldersInAnUnmanagedPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f, plain := newLockFleet(t, "10m"), startRedis(t, 2)
	f.pool += fmt.Sprintf("  side: {nodes: ['%s']}\n  pages: {nodes: ['%s']}\n", plain[0].Addr(), plain[1].Addr()) +
		"routes: [{prefix: 'lock:side:', pool: side}, {prefix: 'page:', pool: pages}, {pool: main}]\n"
	mustDo(t, plain[0], "SET", "lock:side:held", "first", "PX", "600000")
	member := startFrom(t, f.pool+quorumMember+f.patterns)
	eventually(t, "the locks are settled", func() bool {
		_, body := member.get(t, "/api/pools")
		return strings.Contains(body, `"settled"`)
	})
	w := dial(t, startFrom(t, f.pool+planFollower+f.patterns).addr)
	expectReplies(t, w, [2]string{"SET lock:side:held second NX PX 1000", heldInPool})
	if takesLock(t, w, "lock:free"); f.hasRun("pttl") {
		t.Error("a lock is looked up in the settled pool")
	}
}
