package integration

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// startCopy starts a server for a node with replicas.
func startCopy(t *testing.T, options ...string) *redistest.Server {
	t.Helper()
	return redistest.Start(t, append(options, noSyncDelay...)...)
}

// nodeState returns what the first proxy says about node a, and about one of its replicas.
func (p *managedPool) nodeState(replica *redistest.Server) (node api.ServerState, entry api.Replica) {
	p.t.Helper()
	for _, node = range p.http.poolState(p.t).Servers {
		if node.Node != "a" || node.Replication == nil {
			continue
		}
		for _, entry := range node.Replication.Replicas {
			if entry.Address == replica.Addr() {
				return node, entry
			}
		}
		break
	}
	return node, api.Replica{}
}

// awaitOut waits until a replica of node a is out, for a reason that contains a text.
func (p *managedPool) awaitOut(replica *redistest.Server, reason string) {
	p.t.Helper()
	p.await("the replica is out: "+reason, func() bool {
		_, entry := p.nodeState(replica)
		return entry.State == api.ReplicaOut && strings.Contains(entry.Reason, reason)
	})
}

// awaitServedBy waits until a server is the primary in use of node a.
func (p *managedPool) awaitServedBy(s *redistest.Server) {
	p.t.Helper()
	p.await("the server at "+s.Addr()+" is the primary", func() bool {
		node, _ := p.nodeState(s)
		return node.Address == s.Addr() && node.State == "up"
	})
	p.awaitServing()
}

func replies(s *redistest.Server, want any, args ...any) bool {
	got, err := s.Do(args...)
	return err == nil && fmt.Sprint(got) == fmt.Sprint(want)
}

func expectFrom(t *testing.T, s *redistest.Server, want any, args ...any) {
	t.Helper()
	if got := execute(t, s, args...); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%v returns %v, want %v", args, got, want)
	}
}

// bulkKeys is the number of keys that storeBulk writes, with 8 MB in all.
const bulkKeys = 80

func storeBulk(t *testing.T, s *redistest.Server) {
	t.Helper()
	for i := range bulkKeys {
		execute(t, s, "SET", fmt.Sprint("bulk", i), strings.Repeat("x", 100_000))
	}
}

func TestReplicaThatSkipsACommandAnswersNoReadsAndGetsAFullCopy(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	primary, replica := startCopy(t), startCopy(t, "rename-command", "INCRBY other")
	p := startSole(t, durablePool, nodeWith(primary, replica), "reads: replica")
	p.awaitCopies(1)
	execute(t, p.Server, "INCRBY", "stock", 7)
	expectFrom(t, p.Server, 7, "GET", "stock")
	p.await("the replica has the value", func() bool { return replies(replica, 7, "GET", "stock") })
	p.advises("weaker_server", "INCRBY")
	p.switchTo("a", replica)
	expectFrom(t, p.Server, 7, "GET", "stock")
}

func TestGapOfAReplicaOutlastsRestartsAndKeepsItFromTakingOver(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothTopologies(t, func(t *testing.T, start starter) {
		primary, replica := startCopy(t), startCopy(t, "databases", "2")
		p := start(t, durablePool, nodeWith(primary, replica), "on_node_down: fail")
		p.awaitCopies(1)
		execute(t, p.Server, "SET", "k", "v")
		execute(t, p.Server, "COPY", "k", "k", "DB", 5)
		p.awaitOut(replica, "has skipped a command, and cannot load a copy with keys in database 5")

		execute(t, replica, "SAVE")
		succeed(t, replica.Restart())
		for _, d := range p.proxies {
			succeed(t, d.Restart())
		}
		p.awaitServing()
		p.awaitOut(replica, "has skipped a command")
		p.refuses("has skipped a command", "failover", "a")
		primary.Kill()
		p.statusIs(4, "has skipped a command")
		expectFrom(t, replica, "v", "GET", "k")
	})
}

func TestReplicaThatEvictsByItselfIsOutUntilItCanKeepItsCopy(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	primary, replica := startCopy(t), startCopy(t, "maxmemory", "5mb", "maxmemory-policy", "allkeys-lru", "replica-ignore-maxmemory", "no")
	p := startSole(t, durablePool, nodeWith(primary, replica))
	p.awaitCopies(1)
	storeBulk(t, p.Server)
	p.awaitOut(replica, "within its maxmemory")
	execute(t, replica, "CONFIG", "SET", "maxmemory", "0")
	p.switchTo("a", replica)
	expectFrom(t, p.Server, bulkKeys, "DBSIZE")
}

func TestSmallReplicaIsNamedRefusedAndPromotedWithoutEviction(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	inBothTopologies(t, func(t *testing.T, start starter) {
		primary, replica := startCopy(t), startCopy(t, "maxmemory", "4mb", "maxmemory-policy", "allkeys-lfu")
		p := start(t, durablePool, nodeWith(primary))
		storeBulk(t, p.Server)
		warning := replica.Addr() + " evicts keys when it is full"
		p.write(nodeWith(primary, replica))
		p.prints(warning, "check", "--servers")
		p.prints(warning, "plan")
		if out := p.change(nodeWith(primary, replica)); !strings.Contains(out, warning) {
			t.Errorf("the reload prints: %s", out)
		}
		p.advises("weaker_server", warning)
		p.awaitCopies(1)
		p.prints(warning, "plan")
		p.refuses("would evict keys", "failover", "a")

		primary.Kill()
		p.awaitServedBy(replica)
		p.advises("eviction_off", "allkeys-lfu")
		expectFrom(t, p.Server, bulkKeys, "DBSIZE")
		execute(t, replica, "CONFIG", "SET", "maxmemory", "1gb")
		p.awaitEndOf("eviction_off")
	})
}

func TestReplicaWithRoomTakesOverWithoutItsHarsherPolicy(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	first := startCopy(t, "maxmemory", "1gb", "maxmemory-policy", "volatile-lru")
	second := startCopy(t, "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru")
	p := startSole(t, durablePool, nodeWith(first, second))
	p.switchTo("a", second)
	expectFrom(t, second, "[maxmemory-policy noeviction]", "CONFIG", "GET", "maxmemory-policy")
	p.switchTo("a", first)
	expectFrom(t, first, "[maxmemory-policy volatile-lru]", "CONFIG", "GET", "maxmemory-policy")
}

func TestEqualServersThatAreFullFailOver(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	full := []string{"maxmemory", "6mb", "maxmemory-policy", "allkeys-lru", "repl-backlog-size", "1mb"} // Valkey's default would not fit
	first, second := startCopy(t, full...), startCopy(t, full...)
	p := startSole(t, durablePool, nodeWith(first, second))
	for _, next := range []*redistest.Server{second, first} {
		p.awaitCopies(1)
		storeBulk(t, p.Server)
		p.switchTo("a", next)
		expectFrom(t, next, "[maxmemory-policy allkeys-lru]", "CONFIG", "GET", "maxmemory-policy")
	}
	p.awaitCopies(1)
	if log := p.Log(); strings.Contains(log, "has evicted keys") {
		t.Error("the evictions of a primary count as a gap")
	}
}

func TestPlannedFailoverRefusesAReplicaThatCannotSave(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	dir := t.TempDir()
	primary, replica := startCopy(t), startCopy(t, "dir", dir, "save", "3600 1", "replica-ignore-disk-write-errors", "yes")
	p := startSole(t, durablePool, nodeWith(primary, replica))
	p.awaitCopies(1)
	succeed(t, os.RemoveAll(dir))
	execute(t, replica, "BGSAVE")
	p.await("the snapshot has failed", func() bool { return !replies(replica, "PONG", "PING") })
	p.refuses("MISCONF", "failover", "a")
	p.awaitServedBy(primary)
}

func TestReplicaWithPriorityZeroTakesOverLast(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	primary, shy, other := startCopy(t), startCopy(t), startCopy(t)
	if shy.Addr() > other.Addr() { // among equals, the first address wins
		shy, other = other, shy
	}
	execute(t, shy, "CONFIG", "SET", "replica-priority", "0")
	p := startSole(t, durablePool, nodeWith(primary, shy, other))
	p.awaitCopies(2)
	primary.Kill()
	p.awaitServedBy(other)
	p.awaitCopies(1)
	other.Kill()
	p.awaitServedBy(shy)
}

func TestConfigSetHoldsAfterACrashAndOnAReplicaThatJoinsLater(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Newer)
	t.Parallel()
	inBothTopologies(t, func(t *testing.T, start starter) {
		first, second := startCopy(t, "lfu-log-factor", "7"), startCopy(t)
		p := start(t, durablePool, nodeWith(first, second), "allow_config_set: true")
		p.awaitCopies(1)
		execute(t, p.proxies[len(p.proxies)-1].Server, "CONFIG", "SET", "notify-keyspace-events", "Ex")
		first.Kill()
		p.awaitServedBy(second)
		expectFrom(t, second, "[notify-keyspace-events xE]", "CONFIG", "GET", "notify-keyspace-events")

		p.await("the record has the setting", func() bool { return calls(t, second, "script|exists") > 0 })
		execute(t, p.Server, "SCRIPT", "FLUSH")
		succeed(t, first.Restart())
		p.switchTo("a", first)
		expectFrom(t, first, "[notify-keyspace-events xE]", "CONFIG", "GET", "notify-keyspace-events")
		expectFrom(t, first, "[lfu-log-factor 7]", "CONFIG", "GET", "lfu-log-factor") // no client has set it
	})
}
