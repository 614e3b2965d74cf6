package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// dumpOf returns a snapshot of a server.
func dumpOf(t *testing.T, s *redistest.Server) []byte {
	t.Helper()
	execute(t, s, "SAVE")
	dump, err := os.ReadFile(filepath.Join(s.Dir(), "dump.rdb"))
	succeed(t, err)
	return dump
}

// serverWith starts a server that loads a dump.
func serverWith(t *testing.T, dump []byte) *redistest.Server {
	t.Helper()
	s := redistest.Start(t)
	succeed(t, os.WriteFile(filepath.Join(s.Dir(), "dump.rdb"), dump, 0o600))
	succeed(t, s.Restart())
	return s
}

// adoptDumps starts a proxy on servers that have dumps from other addresses.
func adoptDumps(t *testing.T, list []*redistest.Server, settings ...string) *managedPool {
	t.Helper()
	p := &managedPool{t: t, mode: durablePool}
	p.deployed = deployWith(t, currentProgram(t), soleProxy, nodesAt(list...), p.lines(settings)...)
	p.proxies = []*deployed{p.deployed}
	p.await("the pool waits for an operator", func() bool {
		return slices.ContainsFunc(p.http.poolState(t).Servers, func(s api.ServerState) bool { return strings.Contains(s.Reason, "ringmain adopt") })
	})
	p.prints("adopted", "adopt", "main")
	p.awaitServing()
	return p
}

// numberedKeys calls f with the names of n keys, a thousand at a time.
func numberedKeys(n int, f func(keys []string)) {
	for first := 0; first < n; first += 1000 {
		var keys []string
		for i := first; i < min(n, first+1000); i++ {
			keys = append(keys, fmt.Sprintf("session:%016d", i))
		}
		f(keys)
	}
}

func TestDumpsOfThreeServersAreRestoredOntoTwoAndOntoFive(t *testing.T) {
	tier.Linux(t)
	tier.Variant(t, "further backups")
	keys := 20_000
	if tier.IsTorture() {
		keys = 1_000_000
	}
	const unlimited = "moves: {rate: 0, " + patientPause + "}"
	old := startRedis(t, 4)
	p := startSole(t, durablePool, nodesAt(old[:3]...), unlimited)
	w := dial(t, p.Addr())
	numberedKeys(keys, func(names []string) {
		args := []string{"MSET"}
		for _, name := range names {
			args = append(args, name, "value of "+name)
		}
		expect(t, "MSET", w.do(args...), "+OK\r\n")
	})
	before := [][]byte{dumpOf(t, old[0]), dumpOf(t, old[1]), dumpOf(t, old[2])}
	p.change([]string{nodeAt("a", old[0], 1), nodeAt("b", old[1], 2), nodeAt("d", old[3], 1)}, unlimited)
	after := [][]byte{dumpOf(t, old[3]), dumpOf(t, old[0]), dumpOf(t, old[1])}
	p.Kill()
	for _, s := range old {
		s.Kill()
	}
	for when, dumps := range map[string][][]byte{"before": before, "after": after} {
		for _, size := range []int{2, 5} {
			t.Run(fmt.Sprintf("from %s a move onto %d", when, size), func(t *testing.T) {
				var list []*redistest.Server
				for _, dump := range dumps {
					list = append(list, serverWith(t, dump))
				}
				list = append(list, startRedis(t, max(0, size-len(list)))...)
				restoreUnderLoad(t, adoptDumps(t, list[:size], unlimited), list[:size], list[size:], keys)
			})
		}
	}
	t.Run("into an empty pool of five", func(t *testing.T) {
		list := startRedis(t, 5)
		outside := []*redistest.Server{serverWith(t, after[0]), serverWith(t, after[1]), serverWith(t, after[2])}
		restoreUnderLoad(t, startSole(t, durablePool, nodesAt(list...), unlimited), list, outside, keys)
	})
}

// restoreUnderLoad brings the given number of numberedKeys home, and checks them.
func restoreUnderLoad(t *testing.T, p *managedPool, list, outside []*redistest.Server, keys int) {
	const spareKiB = 64 << 10
	args := []string{"--yes"}
	for _, s := range outside {
		args = append(args, "--from", s.Addr())
	}
	load := newMirroredLoad(t, p.addresses(), 3)
	memory := statusKiB(t, p.Pid(), "VmRSS")
	load.during("rehome", list, func() {
		began := time.Now()
		done := p.rehome(args...)
		if done.Conflicts > 0 {
			t.Errorf("the result is %+v", done)
		}
		p.prints("reloaded", "reload") // a complete set of dumps is served as it was, and then moves to the servers in the file
		p.uses(nodesAt(list...))
		t.Logf("%d of %d keys were strays, and all were in place after %v", done.Copied, keys, time.Since(began).Round(time.Millisecond))
	})
	grown := peakKiB(t, p.Pid()) - memory
	t.Logf("Ringmain took %d MiB, and at most %d MiB more", memory>>10, grown>>10)
	if grown > spareKiB {
		t.Errorf("Ringmain took %d KiB more, want at most %d", grown, spareKiB)
	}
	w := dial(t, p.Addr())
	numberedKeys(keys, func(names []string) {
		want := fmt.Appendf(nil, "*%d\r\n", len(names))
		for _, name := range names {
			want = fmt.Appendf(want, "$%d\r\nvalue of %s\r\n", len("value of ")+len(name), name)
		}
		if w.do(append([]string{"MGET"}, names...)...) != string(want) {
			t.Fatalf("a key after %s lacks its value", names[0])
		}
	})
	if stored := len(keysOnServers(t, list, 0)); stored != keys {
		t.Errorf("the servers store %d keys, want each of %d once", stored, keys)
	}
}

func TestOfTwoStraysTheOneWithTheNewerRecordGoesHome(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startSole(t, durablePool, nodesAt(s[0]))
	execute(t, p.Server, "SET", "key", "older")
	older := serverWith(t, dumpOf(t, s[0]))
	p.change(nodesAt(s[1]))
	execute(t, p.Server, "SET", "key", "newer")
	newer := serverWith(t, dumpOf(t, s[1]))
	unrecorded := redistest.Start(t)
	execute(t, unrecorded, "SET", "key", "unrecorded")

	for _, order := range [][]*redistest.Server{{unrecorded, older, newer}, {newer, older, unrecorded}} {
		execute(t, p.Server, "DEL", "key")
		var args []string
		for _, source := range order {
			args = append(args, "--from", source.Addr())
		}
		for _, args := range [][]string{args, append(args, "--yes")} {
			if found := p.rehome(args...); found.Copied != 1 || found.Conflicts != 2 {
				t.Errorf("%v: %+v", args, found)
			}
		}
		expect(t, "the key", fmt.Sprint(execute(t, p.Server, "GET", "key")), "newer")
	}
}

func TestALeftoverInADumpNeverWinsOverItsKey(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 4, "repl-diskless-sync-delay", "0")
	execute(t, s[2], "REPLICAOF", "127.0.0.1", s[1].Port())
	awaitReplication(t, s[2], s[1])
	p := startSole(t, durablePool, nodesAt(s[0]))
	execute(t, p.Server, "SET", "key", "old")
	succeed(t, s[2].Stop())
	p.write(nodesAt(s[1]))
	p.hangUp()
	p.awaitMove("the leftover waits for the replica", func(s *move.Status) bool { return s.Phase == move.Securing })
	execute(t, p.Server, "SET", "key", "new")
	giver, taker := serverWith(t, dumpOf(t, s[0])), serverWith(t, dumpOf(t, s[1]))

	restored := startSole(t, durablePool, nodesAt(s[3]))
	restored.rehome("--yes", "--from", giver.Addr(), "--from", taker.Addr())
	expect(t, "the key", fmt.Sprint(execute(t, restored.Server, "GET", "key")), "new")

	// In the pool itself, rehome waits for the sweep, so a deleted key does not return.
	execute(t, p.Server, "DEL", "key")
	wait := p.beginRehome()
	p.awaitMove("rehome has begun", func(s *move.Status) bool { return s.Change == move.RehomeStrays })
	succeed(t, s[2].Continue())
	_, err := wait()
	succeed(t, err)
	expectNoKeys(t, s[:2]...)
}

func TestStraysOfADeadServerStayAndServeOnceItIsRemoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 3)
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, s[0].Addr())
	p.rehome()
	if n := p.http.poolState(t).Servers[0].Strays; n == 0 {
		t.Error("the pool does not count the strays that the preview has found")
	}
	s[2].Kill()
	p.await("the server is down", func() bool { return p.http.poolState(t).Servers[2].State != "up" })
	p.write(nodesAt(s[:2]...))
	p.refuses("ringmain rehome main", "reload", "--force")
	p.refuses("Node c is out, so its strays stay", "rehome", "main", "--yes")
	p.prints("Node a keeps", "clean", "main", "--leftovers", "--yes")
	if stored := len(keysOnServers(t, s[:2], 0)); stored != plainKeys {
		t.Fatalf("the servers store %d keys", stored)
	}
	p.prints("", "reload", "--force")
	p.rehome("--yes")
	expectPlain(t, p.Addr(), s[:2]...)
	if n := p.http.poolState(t).Servers[0].Strays; n != 0 {
		t.Errorf("the pool still counts %d strays", n)
	}
}

// strandStrays starts a pool whose first server has all keys, kills the third server, and sends the strays home.
func strandStrays(t *testing.T, start starter) (*managedPool, []*redistest.Server) {
	t.Helper()
	s := startRedis(t, 3)
	p := start(t, durablePool, nodesAt(s...))
	p.uses(nodesAt(s...))
	storePlain(t, s[0].Addr())
	s[2].Kill()
	p.awaitOutput("Node c is out, so its strays stay", "rehome", "main", "--yes")
	return p, s
}

// awaitOutput repeats a command until it prints a text.
func (d *deployed) awaitOutput(text string, args ...string) {
	d.t.Helper()
	d.await("ringmain "+args[0]+" says: "+text, func() bool {
		out, _ := d.run(args...)
		return strings.Contains(out, text)
	})
}

// killAndRestart restarts all proxies, so that none remembers anything.
func (p *managedPool) killAndRestart() {
	p.t.Helper()
	for _, d := range p.proxies {
		d.Kill()
	}
	for _, d := range p.proxies {
		succeed(p.t, d.Restart())
	}
}

func TestCleanSparesTheStraysOfADeadNodeAfterRestarts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		p, s := strandStrays(t, start)
		for range 2 {
			p.killAndRestart()
			p.awaitOutput("Node c is out", "clean", "main", "--leftovers", "--yes")
			if stored := len(keysOnServers(t, s[:2], 0)); stored != plainKeys {
				t.Fatalf("the servers store %d keys", stored)
			}
		}
	})
}
