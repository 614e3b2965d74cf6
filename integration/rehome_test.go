package integration

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// rehome runs ringmain rehome, which must succeed, and returns its sums.
func (o *operator) rehome(args ...string) move.StraySource {
	o.t.Helper()
	var result api.Rehomed
	out := o.prints("sources", append([]string{"rehome", "main", "--json"}, args...)...)
	succeed(o.t, json.Unmarshal([]byte(withoutWaiting(out)), &result))
	return result.Total()
}

// beginRehome starts ringmain rehome --yes. The result waits for its end.
func (p *managedPool) beginRehome(args ...string) (wait func() (output string, err error)) {
	p.t.Helper()
	var out bytes.Buffer
	args = append([]string{"rehome", "main", "--yes", "--config", p.file}, args...)
	command := exec.CommandContext(p.t.Context(), currentProgram(p.t), args...)
	command.Stdout = &out
	command.Stderr = &out
	succeed(p.t, command.Start())
	wait = sync.OnceValues(func() (string, error) {
		err := command.Wait()
		return out.String(), err
	})
	p.t.Cleanup(func() { _, _ = wait() })
	return wait
}

// keysAtHomeOn returns names of keys that belong to a server of the pool, and do not exist.
func (p *managedPool) keysAtHomeOn(s *redistest.Server, n int) (keys []string) {
	p.t.Helper()
	for i := 0; len(keys) < n; i++ {
		key := fmt.Sprint("private", i)
		execute(p.t, p.Server, "SET", key, "v")
		if execute(p.t, s, "EXISTS", key) == int64(1) {
			keys = append(keys, key)
		}
		execute(p.t, p.Server, "DEL", key)
	}
	return keys
}

// largeListLength makes a list of storeLargeList go in several pieces.
const largeListLength = 5000

func storeLargeList(t *testing.T, s *redistest.Server, key string) {
	t.Helper()
	args := []any{"RPUSH", key}
	for i := range largeListLength {
		args = append(args, fmt.Sprint(i, repeat(100, "x")))
	}
	execute(t, s, args...)
}

func stagedKeys(t *testing.T, s *redistest.Server) int {
	t.Helper()
	return len(execute(t, s, "KEYS", "__ringmain:staged*").([]any))
}

// beforeRequest makes a relay call f before it passes on a request with all of the given words.
func beforeRequest(relay *redistest.Relay, f func(*redistest.Link), words ...string) {
	relay.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if !slices.ContainsFunc(words, func(word string) bool { return !bytes.Contains(request, []byte("\r\n"+word+"\r\n")) }) {
				f(l)
			}
			return request
		}
	})
}

func TestRehomeBringsStraysOfEveryKindHomeUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s...))
	load := newMirroredLoad(t, p.addresses(), 0, 3)
	storeOddKeys(t, s[0].Addr(), load.reference.Addr())
	for _, server := range []*redistest.Server{s[1], load.reference} {
		w := dial(t, server.Addr())
		w.do("SELECT", "3")
		for i := range 30 {
			w.do("SET", fmt.Sprint("third", i), "v", "PXAT", "4000000000000")
		}
	}
	execute(t, s[1], "FUNCTION", "LOAD", readingLibrary)

	before := keysOnServers(t, s[:1], 0)
	p.prints("deleted since these copies were made may return", "rehome", "main")
	preview := p.rehome()
	if !slices.Equal(keysOnServers(t, s[:1], 0), before) {
		t.Fatal("the preview has moved keys")
	}
	load.during("rehome", s, func() {
		if done := p.rehome("--yes"); done.Copied == 0 || done.Copied != preview.Copied || done.Keys != done.Copied {
			t.Errorf("the result is %+v, and the preview was %+v", done, preview)
		}
	})
	for _, server := range s {
		execute(t, server, "FCALL", "read", 1, "absent")
	}
	p.prints("no strays", "rehome", "main")
}

func TestRehomeAndCleanWorkThroughEveryMemberOfAFleet(t *testing.T) {
	tier.Variant(t, "the same with a fleet")
	t.Parallel()
	s := startRedis(t, 4)
	p := startManagedFleet(t, durablePool, nodesAt(s[:3]...))
	for i, member := range p.proxies[:3] {
		execute(t, p.Server, "FLUSHALL")
		storePlain(t, s[i].Addr())
		execute(t, s[3], "SET", "outside", i)
		preview := member.rehome("--from", s[3].Addr())
		if done := member.rehome("--yes", "--from", s[3].Addr()); done.Copied < plainKeys/2 || done.Copied != preview.Copied {
			t.Fatalf("member %d: the result is %+v, and the preview was %+v", i, done, preview)
		}
		expect(t, "the key from outside", fmt.Sprint(execute(t, p.Server, "GETDEL", "outside")), fmt.Sprint(i))
		expectPlain(t, p.Addr(), s[:3]...)
		storePlain(t, s[i].Addr())
		member.prints("They are deleted", "clean", "main", "--leftovers", "--yes")
		expectPlain(t, p.Addr(), s[:3]...)
	}
	p.proxies[3].refuses("only follows", "rehome", "main")
}

func TestRehomeKeepsConflictsAndCleanDeletesThem(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...))
	// Each pair of commands makes values of the same length.
	rivals := [][2]string{
		{"SET K old", "SET K new"}, {"RPUSH K a b", "RPUSH K b a"}, {"SADD K a b", "SADD K a c"}, {"HSET K a 1", "HSET K a 2"},
		{"HSET K a 1", "HSET K b 1"}, {"ZADD K 1 a", "ZADD K 1.5 a"}, {"XADD K 1 a b", "XADD K 1 a c"}, {"SET K a", "RPUSH K a"},
		{"XGROUP CREATE K readers 0 MKSTREAM", "XGROUP CREATE K others 0 MKSTREAM"},
	}
	keys := p.keysAtHomeOn(s[1], len(rivals)+1)
	for i, pair := range rivals {
		for k, server := range []*redistest.Server{s[0], p.Server} {
			dial(t, server.Addr()).do(strings.Fields(strings.Replace(pair[k], " K", " "+keys[i], 1))...)
		}
	}
	large := keys[len(rivals)]
	storeLargeList(t, s[0], large)
	storeLargeList(t, p.Server, large)
	execute(t, p.Server, "LSET", large, -1, "new")
	home, err := s[1].Dial()
	succeed(t, err)
	defer func() { _ = home.Close() }()
	values := func() (all []string) {
		for _, key := range keys {
			all = append(all, valueOf(t, home, key))
		}
		return all
	}
	before := values()

	for _, args := range [][]string{nil, {"--yes"}} {
		if found := p.rehome(args...); found.Conflicts != int64(len(keys)) || found.Keys != found.Conflicts {
			t.Fatalf("%v: %+v, want %d conflicts", args, found, len(keys))
		}
	}
	p.prints(fmt.Sprint(len(keys), " conflicts, such as private"), "rehome", "main", "--yes")
	for _, path := range []string{"status", "pools", "pools/main/move", "pools/main/rehome?preview=true"} {
		if _, body := p.http.get(t, "/api/"+path); strings.Contains(body, "private") {
			t.Errorf("/api/%s names a key without the token: %s", path, body)
		}
	}
	response, err := http.Post("http://"+p.http.admin[0]+"/api/pools/main/rehome?preview=true", "", nil)
	succeed(t, err)
	_ = response.Body.Close()
	if response.StatusCode != http.StatusUnauthorized {
		t.Errorf("without the token, a preview has the status %d", response.StatusCode)
	}
	out := p.prints("may be the only copies", "clean", "main", "--leftovers")
	if rehome := strings.Index(out, "ringmain rehome main"); rehome < 0 || rehome > strings.Index(out, "--yes, which deletes 10 keys") {
		t.Errorf("the preview does not name rehome first:\n%s", out)
	}
	if kept := keysOnServers(t, s[:1], 0); len(kept) != len(keys) {
		t.Fatalf("%d of %d strays are kept", len(kept), len(keys))
	}
	p.prints("They are deleted", "clean", "main", "--leftovers", "--yes")
	expectNoKeys(t, s[0])
	if !slices.Equal(values(), before) {
		t.Error("a key at home has changed")
	}
}

func TestRehomeSparesAKeyThatAClientCreatesAtThatMoment(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 2)
	relay := redistest.StartRelay(t, s[1].Addr())
	p := startSole(t, durablePool, []string{nodeAt("a", s[0], 1), nodeAt("b", relay, 1)})
	keys := p.keysAtHomeOn(s[1], 2)
	execute(t, s[0], "SET", keys[0], "old")
	storeLargeList(t, s[0], keys[1])
	var pieces atomic.Int64
	beforeRequest(relay, func(*redistest.Link) {
		pieces.Add(1)
		if n, _ := s[1].Do("EXISTS", keys[1]); n != int64(0) {
			t.Error("clients see a part of the list")
		}
	}, "RPUSH")
	beforeRequest(relay, func(*redistest.Link) { _, _ = s[1].Do("SET", keys[0], "new") }, "RESTORE", keys[0])
	beforeRequest(relay, func(*redistest.Link) { _, _ = s[1].Do("SET", keys[1], "new") }, "RENAMENX", keys[1])

	if done := p.rehome("--yes"); done.Conflicts != 2 || pieces.Load() < 2 {
		t.Errorf("%+v after %d pieces, want two conflicts", done, pieces.Load())
	}
	expect(t, "the keys", fmt.Sprint(execute(t, p.Server, "MGET", keys[0], keys[1])), "[new new]")
	if strays := keysOnServers(t, s[:1], 0); len(strays) != 2 || stagedKeys(t, s[1]) > 0 {
		t.Errorf("the strays are %q, and %d incomplete copies remain", strays, stagedKeys(t, s[1]))
	}
}

func TestRehomeCopiesALargeKeyAgainIfItChangesMeanwhile(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	relay := redistest.StartRelay(t, s[1].Addr())
	p := startSole(t, durablePool, nodesAt(s[0]))
	storeLargeList(t, s[1], "queue")
	var reads atomic.Int64
	beforeRequest(relay, func(*redistest.Link) {
		if reads.Add(1) == 2 {
			_, _ = s[1].Do("LPOP", "queue", 10)
		}
	}, "LRANGE")
	p.rehome("--yes", "--from", relay.Addr())
	if got, want := execute(t, p.Server, "LRANGE", "queue", 0, -1), execute(t, s[1], "LRANGE", "queue", 0, -1); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the list has other elements than its source, after %d reads", reads.Load())
	}
}

func TestStraysStayUntilTheReplicaHasThemAndAKilledRehomeIsFinishedWithoutConflicts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3, "repl-diskless-sync-delay", "0")
	execute(t, s[2], "REPLICAOF", "127.0.0.1", s[1].Port())
	awaitReplication(t, s[2], s[1])
	p := startSole(t, durablePool, nodesAt(s[:2]...))
	for _, key := range p.keysAtHomeOn(s[1], 3) { // each process has another order for such a set
		args := []any{"SADD", key}
		for i := range 600 {
			args = append(args, fmt.Sprint("member", i))
		}
		execute(t, s[0], args...)
	}
	storeOddKeys(t, s[0].Addr())
	all := keysOnServers(t, s[:1], 0)
	succeed(t, s[2].Stop())
	p.beginRehome()
	p.awaitMove("rehome waits for the replica", func(s *move.Status) bool { return strings.Contains(s.Note, "its replicas") })
	arrived := keysOnServers(t, s[1:2], 0)
	if kept := keysOnServers(t, s[:1], 0); !slices.Equal(kept, all) || len(arrived) == 0 {
		t.Fatalf("%d of %d keys are kept, and %d have arrived", len(kept), len(all), len(arrived))
	}
	succeed(t, p.Restart())
	succeed(t, s[2].Continue())
	p.awaitServing()
	if done := p.rehome("--yes"); done.Equal != int64(len(arrived)) || done.Keys != done.Equal {
		t.Errorf("%+v, want %d equal keys", done, len(arrived))
	}
	if stored := keysOnServers(t, []*redistest.Server{s[0], s[2]}, 0); !slices.Equal(stored, all) {
		t.Errorf("%d keys are stored, want each of %d once", len(stored), len(all))
	}
}

func TestRehomeDeletesTheRemainsOfAKilledRun(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...), "moves: {rate: 1}")
	key := p.keysAtHomeOn(s[1], 1)[0]
	storeLargeList(t, s[0], key)
	p.beginRehome()
	eventually(t, "the copy has begun", func() bool { return stagedKeys(t, s[1]) > 0 })
	expect(t, "the keys that clients see", fmt.Sprint(execute(t, p.Server, "KEYS", "*")), "[]")
	p.write(nodesAt(s...))
	succeed(t, p.Restart())
	p.awaitServing()
	p.rehome("--yes")
	if n := execute(t, p.Server, "LLEN", key); n != int64(largeListLength) || stagedKeys(t, s[1]) > 0 {
		t.Errorf("the list has %d elements, and %d incomplete copies remain", n, stagedKeys(t, s[1]))
	}
	expect(t, "its TTL", fmt.Sprint(execute(t, p.Server, "TTL", key)), "-1")
}

func TestACancelledRehomeLeavesEachKeyOnce(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...), "moves: {rate: 20}")
	storePlain(t, s[0].Addr())
	wait := p.beginRehome()
	p.awaitMove("strays go home", func(s *move.Status) bool { return s.Phase == move.Rehoming && s.Copied > 0 })
	p.prints("pool main: rehoming", "move", "main")
	p.prints("cancelled", "move", "main", "--cancel")
	if out, err := wait(); err == nil || !strings.Contains(out, "remaining strays stay") {
		t.Errorf("the command ends with %v: %s", err, out)
	}
	if stored, found := len(keysOnServers(t, s, 0)), countPlain(t, p.Addr()); stored != plainKeys || found == plainKeys {
		t.Fatalf("the servers store %d keys, and clients find %d", stored, found)
	}
	wait = p.beginRehome()
	p.awaitMove("strays go home", func(s *move.Status) bool { return s.Phase == move.Rehoming })
	p.finishMove()
	_, err := wait()
	succeed(t, err)
	expectPlain(t, p.Addr(), s...)
}

func TestRehomeMakesNoHomeEvictKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2, "maxmemory-policy", "allkeys-random")
	p := startSole(t, durablePool, nodesAt(s[0]))
	storePlain(t, p.Addr())
	for i := range 400 {
		execute(t, s[1], "SET", fmt.Sprint("large", i), repeat(20_000, "x"))
	}
	execute(t, s[0], "CONFIG", "SET", "maxmemory", usedMemory(t, s[0])+2<<20)
	p.refuses("raise its maxmemory", "rehome", "main", "--yes", "--from", s[1].Addr())
	if n := serverinfo.Info(execute(t, s[0], "INFO", "stats").(string)).Number("evicted_keys"); n > 0 {
		t.Errorf("the home has evicted %d keys", n)
	}
	execute(t, s[0], "CONFIG", "SET", "maxmemory", 0)
	if done := p.rehome("--yes", "--from", s[1].Addr()); done.Copied+done.Equal != 400 {
		t.Errorf("the second run has the result %+v", done)
	}
}

func TestRehomeTakesTheKeysOfAnotherServerAndLeavesItAlone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 4, "repl-diskless-sync-delay", "0")
	p := startSole(t, durablePool, nodesAt(s[:2]...))
	cache := startSole(t, cachePool, nodesAt(s[2]))
	storePlain(t, cache.Addr())
	refuge := dial(t, s[2].Addr())
	refuge.do("SELECT", "15")
	expect(t, "the marker of the cache", refuge.do("EXISTS", "__ringmain:marker"), ":1\r\n")
	cache.refuses("is a cache", "rehome", "main")
	p.refuses("is a Ringmain", "rehome", "main", "--from", cache.Addr())
	cache.Kill()
	refuge.do("SET", "rerouted", "old")

	execute(t, s[3], "REPLICAOF", "127.0.0.1", s[1].Port())
	awaitReplication(t, s[3], s[1])
	p.refuses(`is node "b"`, "rehome", "main", "--from", redistest.StartRelay(t, s[1].Addr()).Addr())
	p.refuses(`is a replica of node "b"`, "rehome", "main", "--from", s[3].Addr())
	p.refuses("twice", "rehome", "main", "--from", s[2].Addr(), "--from", s[2].Addr())
	p.refuses("cannot be used", "rehome", "main", "--from", redistest.FreeAddress(t))
	p.refuses("takes an address", "rehome", "main", "--from", "127.0.0.1")

	changes := func() int64 {
		return serverinfo.Info(execute(t, s[2], "INFO", "persistence").(string)).Number("rdb_changes_since_last_save")
	}
	before := changes()
	p.prints("Brought 3000 keys home", "rehome", "main", "--from", s[2].Addr(), "--yes")
	expectPlain(t, p.Addr(), s[:2]...)
	if rerouted := keysOnServers(t, s[:2], 15); len(rerouted) > 0 || changes() != before {
		t.Errorf("the pool has got %q from the refuge, and the source has %d changes", rerouted, changes()-before)
	}
}

func TestRehomeLeavesOutTheLeftoversOfAServerThatHasMissedItsSweep(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	giver, taker := redistest.Start(t), redistest.Start(t, "save", "3600 1")
	execute(t, taker, "ACL", "SETUSER", "default", "-bgsave")
	p := startSole(t, durablePool, nodesAt(giver))
	storePlain(t, p.Addr())
	p.write(nodesAt(taker))
	p.hangUp()
	p.saveForSwitch(taker)
	p.awaitMove("the move waits for the snapshot", func(s *move.Status) bool { return s.Phase == move.Securing })
	dump := dumpOf(t, giver)
	giver.Kill()
	p.await("the giver has left", func() bool { return strings.Contains(p.Log(), "server has left the list") })
	p.awaitMove("the move ends", func(s *move.Status) bool { return !s.Active() })
	expect(t, "FLUSHALL", dial(t, p.Addr()).do("FLUSHALL"), "+OK\r\n")
	execute(t, taker, "CONFIG", "SET", "save", "")
	restore(t, giver, dump)

	p.restart()
	p.awaitServing()
	expectEqual(t, "the deleted keys that return", p.rehome("--yes", "--from", giver.Addr()).Copied, 0)
	expectEqual(t, "the keys in a dump at another address", p.rehome("--from", serverWith(t, dump).Addr()).Copied, plainKeys)

	// Now the leftovers may be the only copies.
	execute(t, p.Server, "SET", "key", "lost")
	succeed(t, os.Remove(filepath.Join(taker.Dir(), "dump.rdb")))
	succeed(t, taker.Restart())
	p.finds("keys are lost")
	p.awaitServing()
	p.rehome("--yes", "--from", giver.Addr())
	expectPlain(t, p.Addr(), taker)
}

func TestRehomeSaysWhatToUseInAPoolThatIsNotManaged(t *testing.T) {
	t.Parallel()
	d := deployWith(t, currentProgram(t), soleProxy, nodesAt(startRedis(t, 2)...))
	d.refuses("set managed: true", "rehome", "main", "--yes")
	d.refuses(`there is no pool "other"`, "rehome", "other")
}

func TestADelayedDeletionOfStraysSparesTheKeysOfALaterMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	relay := redistest.StartRelay(t, s[0].Addr())
	var armed atomic.Pointer[string]
	held := make(chan *redistest.Link, 1)
	relay.Filter(redistest.ToServer, func(l *redistest.Link) redistest.Filter {
		return func(request []byte) []byte {
			if key := armed.Load(); key != nil && bytes.Contains(request, []byte("UNLINK")) && bytes.Contains(request, []byte(*key)) {
				armed.Store(nil)
				l.Hold(redistest.ToServer)
				held <- l
			}
			return request
		}
	})
	p := startSole(t, durablePool, []string{nodeAt("a", relay, 1), nodeAt("b", s[1], 1)})
	key := p.keysAtHomeOn(s[1], 1)[0]
	execute(t, s[0], "SET", key, "old")
	execute(t, p.Server, "SET", key, "new")
	armed.Store(&key)
	clean := exec.CommandContext(t.Context(), currentProgram(t), "clean", "main", "--leftovers", "--yes", "--config", p.file)
	succeed(t, clean.Start())
	eventually(t, "the deletion is delayed", func() bool { return len(held) > 0 })
	succeed(t, p.Restart())
	_ = clean.Wait() // it has lost its proxy
	p.awaitServing()
	p.prints("They are deleted", "clean", "main", "--leftovers", "--yes")
	p.change([]string{nodeAt("a", relay, 1)})
	late := <-held
	late.Release(redistest.ToServer)
	<-late.Done()
	expect(t, "the key", fmt.Sprint(execute(t, p.Server, "GET", key)), "new")
}

func TestRehomeTakesKeysFromANewerVersion(t *testing.T) {
	tier.All(t, "needs newer servers")
	t.Parallel()
	program, err := redistest.Redis()
	succeed(t, err)
	program.Path = redistest.Fetched("valkey-9/server")
	newer := redistest.StartProgram(t, program)
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s...))
	load := newMirroredLoad(t, p.addresses(), 0)
	storeOddKeys(t, newer.Addr(), load.reference.Addr())
	load.during("rehome", s, func() { p.rehome("--yes", "--from", newer.Addr()) })
	if again := p.rehome("--from", newer.Addr()); again.Keys == 0 || again.Equal != again.Keys {
		t.Errorf("afterwards, the preview is %+v", again)
	}
}
