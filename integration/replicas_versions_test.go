//go:build linux

package integration

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// countedWrites has writes of all data types. After the write for each N from 1 on, its read returns N.
var countedWrites = []struct{ write, read string }{
	{"SET string N EX 3600", "GET string"},
	{"INCRBYFLOAT float 1", "GET float"},
	{"SETBIT bits N 1", "BITCOUNT bits"},
	{"HSET hash N v", "HLEN hash"},
	{"HINCRBYFLOAT account balance 1", "HGET account balance"}, // Redis 8 sends its replicas HSETEX
	{"RPUSH list N", "LLEN list"},
	{"SADD set N", "SCARD set"},
	{"ZINCRBY scores 1 m", "ZSCORE scores m"},
	{"GEOADD places 13 52 N", "ZCARD places"},
	{"XADD stream * f N", "XLEN stream"},
	{"XREADGROUP GROUP g c COUNT 1 STREAMS stream >", "EVAL return(redis.call('xpending',KEYS[1],'g')[1]) 1 stream"},
	{"PFADD visitors:N a", "EVAL return(ARGV[1]*redis.call('pfcount',KEYS[1])) 1 visitors:N N"},
	{"EVAL return(redis.call('incr',KEYS[1])) 1 scripted", "GET scripted"},
}

func withNumber(command string, n int64) (args []any) {
	for word := range strings.FieldsSeq(command) {
		if word == "N" || strings.HasSuffix(word, ":N") {
			word = word[:len(word)-1] + strconv.FormatInt(n, 10)
		}
		args = append(args, word)
	}
	return args
}

// countedLoad sends countedWrites in rounds, up to its first failure.
type countedLoad struct {
	p            *managedPool
	acknowledged atomic.Int64
	failure      atomic.Pointer[error]
	stop         func()
}

func (p *managedPool) beginCountedLoad() *countedLoad {
	execute(p.t, p.Server, "XGROUP", "CREATE", "stream", "g", "0", "MKSTREAM")
	conn, err := redistest.Dial(p.Addr(), 2*testTimeout)
	succeed(p.t, err)
	var client sync.WaitGroup
	l := &countedLoad{p: p, stop: func() {
		_ = conn.Close()
		client.Wait()
	}}
	p.t.Cleanup(l.stop)
	client.Go(func() {
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()
		for round := int64(1); ; round++ {
			for _, c := range countedWrites {
				if _, err := conn.Do(withNumber(c.write, round)...); err != nil {
					l.failure.Store(&err)
					return
				}
				l.acknowledged.Add(1)
			}
			<-pace.C
		}
	})
	return l
}

// goesOn waits for two more rounds without a failure.
func (l *countedLoad) goesOn() {
	l.p.t.Helper()
	goal := l.acknowledged.Load() + 2*int64(len(countedWrites))
	l.p.await("the writes go on", func() bool { return l.acknowledged.Load() >= goal || l.failure.Load() != nil })
	if err := l.failure.Load(); err != nil {
		l.p.t.Fatal("a command has failed:", *err)
	}
}

// check reads all that a stopped load has written. Only its last write may have been executed without a reply.
func (l *countedLoad) check() {
	l.p.t.Helper()
	rounds, pending := l.acknowledged.Load()/int64(len(countedWrites)), int(l.acknowledged.Load())%len(countedWrites)
	for i, c := range countedWrites {
		want := rounds
		if i < pending {
			want++
		}
		got := fmt.Sprint(execute(l.p.t, l.p.Server, withNumber(c.read, want)...))
		if got != fmt.Sprint(want) && (i != pending || got != fmt.Sprint(want+1)) {
			l.p.t.Errorf("%s returns %s, want %d", c.read, got, want)
		}
	}
}

func withNewerServers(t *testing.T, test func(t *testing.T, path string)) {
	tier.All(t, "needs newer servers")
	t.Setenv(redistest.Variable, "")
	t.Setenv(config.AcceptVariable, string(config.MixedReleases)) // both misread some values of Redis 7.0
	for _, name := range []string{"redis-8.8", "valkey-9"} {
		t.Run(name, func(t *testing.T) { test(t, redistest.Fetched(name+"/server")) })
	}
}

// The steps are those of "Upgrade Redis" in docs/durable.md, with each stop and start as a step. Each run ends with a crash of the primary.
func TestUpgradeOfRedisFailsNoCommandAndLosesNothingInACrash(t *testing.T) {
	tier.Variant(t, "further servers")
	tier.Needs(t, tier.Race)
	withNewerServers(t, func(t *testing.T, newer string) {
		for steps := 1; steps <= 5; steps++ {
			t.Run(fmt.Sprint("crash after step ", steps), func(t *testing.T) { upgradeAndCrash(t, newer, steps) })
		}
	})
}

func upgradeAndCrash(t *testing.T, newer string, steps int) {
	saving := []string{"appendonly", "yes", "appendfsync", "no"}
	primary, replica := startCopy(t, saving...), startCopy(t, saving...)
	p := startSole(t, durablePool, nodeWith(primary, replica), "min_copies: 1")
	awaitReplica := func() {
		p.awaitCopies(1)
		p.await("the replica has its append-only file", func() bool {
			info := fmt.Sprint(execute(t, replica, "INFO", "persistence"))
			return strings.Contains(info, "aof_rewrite_in_progress:0") && strings.Contains(info, "aof_rewrite_scheduled:0")
		})
	}
	stop := func() {
		succeed(t, replica.Terminate(testTimeout))
		p.awaitOut(replica, "")
	}
	upgrade := func() {
		reinstall(t, replica, newer, saving...)
		succeed(t, replica.Restart())
		awaitReplica()
	}
	failOver := func() {
		p.switchTo("a", replica)
		primary, replica = replica, primary
	}
	awaitReplica()
	load := p.beginCountedLoad()
	for _, step := range []func(){stop, upgrade, failOver, stop, upgrade}[:steps] {
		load.goesOn()
		step()
	}
	load.goesOn()

	primary.Kill()
	load.stop()
	waits := false
	p.await("the node fails over, or says that it cannot", func() bool {
		node, _ := p.nodeState(replica)
		waits = strings.Contains(node.Reason, "may have the latest writes")
		return waits || node.Address == replica.Addr()
	})
	t.Log("the node waits for its primary:", waits)
	if waits {
		succeed(t, primary.Restart())
	}
	p.awaitServing()
	load.check()
}

// startHalfUpgraded starts a pool whose node a has a newer primary than its replica. others has further nodes.
func startHalfUpgraded(t *testing.T, path string, others ...string) (p *managedPool, older, newer *redistest.Server) {
	older, newer = startCopy(t), startCopy(t)
	reinstall(t, newer, path)
	succeed(t, newer.Restart())
	p = startSole(t, durablePool, append(nodeWith(older, newer), others...))
	p.switchTo("a", newer)
	p.awaitCopies(1)
	return p, older, newer
}

func TestKeysMoveInAFormThatAnOlderReplicaAccepts(t *testing.T) {
	withNewerServers(t, func(t *testing.T, path string) {
		giver := startCopy(t)
		reinstall(t, giver, path)
		succeed(t, giver.Restart())
		p, older, newer := startHalfUpgraded(t, path, nodeAt("b", giver, 1))
		const each = 20
		writes := []string{"SET s:N v EX 999", "HSET h:N f v", "RPUSH l:N v", "SADD e:N v", "ZADD z:N 1 v", "XADD x:N * f v"}
		for n := range int64(each) {
			for _, write := range append(writes, "XGROUP CREATE x:N g 0", "XREADGROUP GROUP g c STREAMS x:N >") {
				execute(t, p.Server, withNumber(write, n)...)
			}
		}
		p.change(nodeWith(older, newer))
		newer.Kill()
		p.awaitServedBy(older)
		expectFrom(t, p.Server, each*len(writes), "DBSIZE")
	})
}

func TestOlderReplicaKeepsItsDataWhenItNeedsAFullCopy(t *testing.T) {
	tier.Needs(t, tier.Race)
	withNewerServers(t, func(t *testing.T, path string) {
		p, older, newer := startHalfUpgraded(t, path)
		execute(t, p.Server, "SET", "k", "v")
		execute(t, newer, "CONFIG", "SET", "repl-backlog-size", "16kb")
		succeed(t, older.Stop())
		execute(t, newer, "CLIENT", "KILL", "TYPE", "replica")
		storeBulk(t, p.Server)
		succeed(t, older.Continue())
		p.awaitOut(older, "cannot load a copy from")
		expectFrom(t, older, "v", "GET", "k")
	})
}

func TestOlderReplicaThatWasOnlyResetRejoinsForMinCopies(t *testing.T) {
	withNewerServers(t, func(t *testing.T, path string) {
		p, older, newer := startHalfUpgraded(t, path)
		p.change(nodeWith(older, newer), "min_copies: 2")
		p.await("the node needs two copies", func() bool {
			node, _ := p.nodeState(older)
			return node.Replication != nil && node.Replication.MinCopies == 2
		})
		execute(t, older, "CONFIG", "RESETSTAT")
		succeed(t, older.Stop())
		p.awaitOut(older, "")
		succeed(t, older.Continue())
		p.await("the node takes writes", func() bool { return replies(p.Server, "OK", "SET", "k", "v") })
		p.refuses("cannot prove", "failover", "a")
	})
}
