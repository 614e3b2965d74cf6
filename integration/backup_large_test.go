package integration

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// backupDatabases have the keys of storeAllTypes.
var backupDatabases = []int{0, 1, 9}

func clientIn(t *testing.T, addr string, database int) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: addr, DB: database, Protocol: 2, ReadTimeout: 2 * testTimeout, MaxRetries: -1})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// storeAllTypes writes n keys of all types to several databases. A third of them expire in a day.
func storeAllTypes(t *testing.T, addr string, n int) {
	const batch = 1000
	ctx := t.Context()
	var clients []*redis.Client
	for _, database := range backupDatabases {
		clients = append(clients, clientIn(t, addr, database))
	}
	for first := 0; first < n; first += batch {
		pipe := clients[first/batch%len(clients)].Pipeline()
		for i := first; i < first+batch; i++ {
			key, value := fmt.Sprint("key:", i), fmt.Sprint("value of a session or a job ", i)
			commands := [][]any{
				{"SET", key, value}, {"SET", key, i}, {"HSET", key, "a", value, "b", i}, {"RPUSH", key, value, i}, {"SADD", key, value, i},
				{"ZADD", key, float64(i) / 7, value, 1, "one"}, {"XADD", key, "1-1", "a", value}, {"PFADD", key, value}, {"SETBIT", key, i % 999, 1},
				{"GEOADD", key, i % 180, i % 80, "place"},
			}
			pipe.Do(ctx, commands[i%len(commands)]...)
			if i%3 == 0 {
				pipe.Expire(ctx, key, 24*time.Hour)
			}
		}
		_, err := pipe.Exec(ctx)
		succeed(t, err)
	}
}

// storedKey is a key in a database, and storedValue what a server says about it.
type (
	storedKey struct {
		database int
		name     string
	}
	storedValue struct {
		digest  string
		expires int64 // in Unix milliseconds, or -1
	}
)

// contentsOf returns the clients' keys on some servers. Each must be on only one.
func contentsOf(t *testing.T, list []*redistest.Server) map[storedKey]storedValue {
	t.Helper()
	ctx := t.Context()
	contents := map[storedKey]storedValue{}
	for _, s := range list {
		for _, database := range backupDatabases {
			c := clientIn(t, s.Addr(), database)
			for keys := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(keysOnServers(t, []*redistest.Server{s}, database)))), 1000) {
				pipe := c.Pipeline()
				ask := []any{"DEBUG", "DIGEST-VALUE"}
				for _, key := range keys {
					pipe.Do(ctx, "PEXPIRETIME", key)
					ask = append(ask, key)
				}
				digests := pipe.Do(ctx, ask...)
				replies, err := pipe.Exec(ctx)
				succeed(t, err)
				for i, digest := range digests.Val().([]any) {
					key := storedKey{database, keys[i]}
					if _, twice := contents[key]; twice {
						t.Fatalf("%v is on two servers", key)
					}
					contents[key] = storedValue{digest.(string), replies[i].(*redis.Cmd).Val().(int64)}
				}
			}
		}
	}
	return contents
}

// expectContents checks that got has all keys of least, and only keys of most. A copy may expire a moment earlier, but never later.
func expectContents(t *testing.T, got, least, most map[storedKey]storedValue) {
	t.Helper()
	for key := range least {
		if _, has := got[key]; !has {
			t.Fatalf("%v is missing: there are %d keys, want at least %d", key, len(got), len(least))
		}
	}
	for key, v := range got {
		if want := most[key]; v.digest != want.digest || v.expires > want.expires+1 || v.expires < want.expires-testTimeout.Milliseconds() {
			t.Fatalf("%v is %v, want %v", key, v, want)
		}
	}
}

// appendingPool is a pool whose nodes have a replica each, and append-only files.
type appendingPool struct {
	*managedPool
	primaries, replicas []*redistest.Server
}

func startAppending(t *testing.T, size int) *appendingPool {
	options := slices.Concat(noSyncDelay, []string{"appendonly", "yes", "enable-debug-command", "yes"})
	p := &appendingPool{primaries: startRedis(t, size, options...), replicas: startRedis(t, size, options...)}
	nodes := nodesAt(p.primaries...)
	for i := range nodes {
		nodes[i] += " " + p.replicas[i].Addr()
	}
	p.managedPool = startSole(t, durablePool, nodes)
	p.awaitCopies(size)
	return p
}

// measure runs a command, and checks that it and the proxy need at most 64 MiB more together.
func (p *appendingPool) measure(what string, args ...string) {
	t := p.t
	t.Helper()
	before, began := statusKiB(t, p.Pid(), "VmRSS"), time.Now()
	run := p.begin(args...)
	command, proxy := 0, before
	eventuallyWithin(t, 30*time.Minute, what+" ends", func() bool {
		command = max(command, residentKiB(run.command.Process.Pid))
		proxy = max(proxy, residentKiB(p.Pid()))
		select {
		case <-run.ended:
			return true
		default:
			return false
		}
	})
	t.Logf("%s: %.1f s, the command needs %d MiB, and the proxy %d MiB more", what, time.Since(began).Seconds(), command>>10, (proxy-before)>>10)
	run.ends(0)
	if command == 0 || command+proxy-before > 64<<10 {
		t.Errorf("%s needs %d KiB for the command, and %d KiB more in the proxy", what, command, proxy-before)
	}
}

// writeNumbered writes the keys load:1, load:2 and so on, until stop is called.
func writeNumbered(t *testing.T, addr string) (acknowledged *atomic.Int64, stop func()) {
	acknowledged = new(atomic.Int64)
	var stopped atomic.Bool
	var writer sync.WaitGroup
	c := clientIn(t, addr, 0)
	writer.Go(func() {
		for n := int64(1); !stopped.Load(); n++ {
			if err := c.Set(t.Context(), fmt.Sprint("load:", n), n, 0).Err(); err != nil {
				t.Error("a write fails during the backup:", err)
				return
			}
			acknowledged.Store(n)
			tier.Think()
		}
	})
	stop = func() {
		stopped.Store(true)
		writer.Wait()
	}
	t.Cleanup(stop)
	return acknowledged, stop
}

// timeRedisCLI logs how long redis-cli --rdb takes for all servers at once.
func timeRedisCLI(t *testing.T, list []*redistest.Server) {
	began, dir := time.Now(), t.TempDir()
	var fetches sync.WaitGroup
	for _, s := range list {
		port := fmt.Sprint(s.Port())
		fetches.Go(func() {
			if out, err := exec.Command("redis-cli", "-p", port, "--rdb", filepath.Join(dir, port)).CombinedOutput(); err != nil {
				t.Errorf("redis-cli --rdb: %v\n%s", err, out)
			}
		})
	}
	fetches.Wait()
	t.Logf("redis-cli --rdb: %.1f s", time.Since(began).Seconds())
}

func TestBackupUnderLoadIsRestoredOntoOneNodeAndOntoFive(t *testing.T) {
	tier.Linux(t)
	tier.Variant(t, "further backups")
	keys := 12_000
	if torture() {
		keys = 1_000_000
	}
	from := startAppending(t, 3)
	storeAllTypes(t, from.Addr(), keys)
	storeOddKeys(t, from.Addr())
	execute(t, from.Server, "FUNCTION", "LOAD", "#!lua name=saved\nredis.register_function('typeof', function(keys) return redis.call('TYPE', keys[1]) end)")

	acknowledged, stop := writeNumbered(t, from.Addr())
	eventually(t, "the load runs", func() bool { return acknowledged.Load() > 10 })
	dir, before := filepath.Join(t.TempDir(), "backup"), acknowledged.Load()
	from.measure("the backup", "backup", dir)
	timeRedisCLI(t, from.primaries)
	stop()

	most := contentsOf(t, from.primaries)
	least := maps.Clone(most)
	for n := before + 1; n <= acknowledged.Load(); n++ {
		delete(least, storedKey{0, fmt.Sprint("load:", n)})
	}
	if len(least) < keys+int(before) {
		t.Fatalf("the pool has only %d keys", len(least))
	}
	pending := fmt.Sprint(execute(t, from.Server, "XPENDING", "big:XADD", "group"))
	for _, size := range []int{1, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			to := startAppending(t, size)
			to.measure("the restore", "restore", dir, "--yes")
			to.Kill() // first, because it would drop a replica that is busy with digests, and close its connections
			expectContents(t, contentsOf(t, to.replicas), least, most)
			for _, s := range to.primaries { // so the keys must be in the append-only files
				s.Kill()
				succeed(t, s.Restart())
			}
			expectContents(t, contentsOf(t, to.primaries), least, most)
			succeed(t, to.Restart())
			to.awaitServing()
			expect(t, "the pending entries", fmt.Sprint(execute(t, to.Server, "XPENDING", "big:XADD", "group")), pending)
			for i := range 100 {
				if kind := fmt.Sprint(execute(t, to.Server, "FCALL", "typeof", 1, fmt.Sprint("key:", i))); strings.Contains(kind, "none") {
					t.Fatalf("clients do not find key:%d", i)
				}
			}
		})
	}
}
