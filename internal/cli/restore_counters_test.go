package cli

import (
	"context"
	"math"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/backup"
	"ringmain/internal/consensus/counter"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/redistest"
)

func TestSkipMovesCountersAwayFromNumbersThatWereUsed(t *testing.T) {
	var s skips
	for _, text := range []string{"stock:a=b=0", "stock:*=-30", "100"} {
		if err := s.set(text); err != nil {
			t.Fatal(err)
		}
	}
	for key, numbers := range map[string][2]int64{"up": {5, 105}, "zero": {0, 100}, "down": {-5, -105}, "stock:x": {20, -10}, "stock:a=b": {math.MaxInt64, math.MaxInt64}} {
		if got, _, err := s.counter(key, numbers[0]); got != numbers[1] || err != nil {
			t.Errorf("%s: got %d, %v", key, got, err)
		}
	}
	for key, saved := range map[string]int64{"up": math.MaxInt64 - 99, "down": math.MinInt64 + 99, "stock:x": math.MinInt64 + 29} {
		if got, _, err := s.counter(key, saved); err == nil {
			t.Errorf("%s overflows to %d", key, got)
		}
	}
	if got, err := s.fence(maxRestoredFence - 99); err == nil {
		t.Errorf("the fencing number is %d", got)
	}
	for _, text := range []string{"", "1e6", "=1", "-1", "a=", "99999999999999999999"} {
		if new(skips).set(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// The set-up is that of sidecars from flags, none of which runs.
func TestCountersAreRestoredOnlyOnRequestAndAfterTheOldQuorum(t *testing.T) {
	t.Chdir(t.TempDir())
	var servers []*redistest.Server
	for range 4 {
		servers = append(servers, redistest.Start(t, durable...))
	}
	old := []string{"--max-ttl", "500ms", "--quorum", servers[0].Addr(), "--quorum", servers[1].Addr(), "--quorum", servers[2].Addr()}
	next := []string{"--locks", "none", "--quorum", servers[3].Addr()}
	expect := func(code int, want, command string, flags []string) {
		t.Helper()
		got, stdout, stderr := callHere(t, append(strings.Fields(command), flags...)...)
		if got != code || !strings.Contains(stdout+stderr, want) {
			t.Fatalf("%s: exit code %d, output\n%s%s\nwant %d and %q", command, got, stdout, stderr, code, want)
		}
	}
	expect(ExitError, "has no identity", "backup b --wait 0s", old)
	expect(ExitOK, "", "quorum init", old)
	key, content := counter.Restored("__ringmain:db1:counter:\xff \n", new(int64(41)))
	deletedKey, deleted := counter.Restored("counter:deleted", nil)
	for _, s := range servers[1:3] {
		do(t, s, "MSET", key, content, deletedKey, deleted, "__ringmain:r:fence:3", content, "__ringmain:r:text:plan/main", content)
	}
	servers[2].Kill()
	expect(ExitOK, "with 1 counter", "backup b --reroute --node 127.0.0.1:1 --node 127.0.0.1:2 --node 127.0.0.1:3", old)
	servers[1].Kill()
	expect(ExitError, "no majority", "backup c --wait 0s", old)
	if _, err := os.Stat("c"); err == nil {
		t.Error("a failed backup has left its folder")
	}

	expect(ExitUsage, "need --only-counters", "restore b --skip 1 --yes", next)
	expect(ExitUsage, "missing flag --skip N", "restore b --only-counters --yes", next)
	expect(ExitError, "would overflow", "restore b --only-counters --yes --skip 1 --skip *=9223372036854775807", next)
	expect(ExitError, "applies to no counter", "restore b --only-counters --yes --skip 1 --skip typo:*=-1", next)
	expect(ExitError, servers[0].Addr()+" of the old quorum is still running", "restore b --only-counters --yes --skip 100", next)
	expect(ExitOK, "add --yes", "restore b --only-counters --skip 100 --force", next)
	servers[0].Kill()
	expect(ExitOK, "created later are missing", "restore b --only-counters --skip 100", next)
	if keys, _ := servers[3].Do("DBSIZE"); keys != int64(0) {
		t.Fatalf("the new server already has %v keys", keys)
	}

	// An old server returns while the restore waits.
	var meanwhile sync.WaitGroup
	ctx, giveUp := context.WithCancel(t.Context())
	defer meanwhile.Wait()
	defer giveUp()
	meanwhile.Go(func() {
		for ctx.Err() == nil {
			if keys, _ := servers[3].Do("DBSIZE"); keys != int64(0) {
				_ = servers[0].Restart() // the restore succeeds otherwise
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
	expect(ExitError, "The restore is incomplete", "restore b --only-counters --yes --skip 7", append(next[2:4:4], "--max-ttl", "1m"))
	meanwhile.Wait()
	servers[0].Kill()

	began := time.Now()
	expect(ExitOK, "is restored", "restore b --only-counters --skip 100 --yes", next)
	if took := time.Since(began); took < 1500*time.Millisecond {
		t.Errorf("after %v, an old lock may be held", took)
	}
	_, want := counter.Restored("", new(int64(141)))
	for key, want := range map[string]any{key: want, deletedKey: deleted, "__ringmain:r:fence:15": want, "__ringmain:r:text:plan/main": nil} {
		if got, _ := servers[3].Do("GET", key); got != want {
			t.Errorf("%q is %q, want %q", key, got, want)
		}
	}
	expect(ExitOK, "already restored", "restore b --only-counters --skip 100 --yes", next)
	expect(ExitError, "never overwrites", "restore b --only-counters --skip 200 --yes", next)
	expect(ExitOK, "initialised already", "quorum init --record record", next)
}

func TestBackupCountsNoServerThatMayLackWrites(t *testing.T) {
	t.Chdir(t.TempDir())
	var servers []*redistest.Server
	var flags []string
	for range 3 {
		s := redistest.Start(t, durable...)
		servers, flags = append(servers, s), append(flags, "--quorum", s.Addr())
	}
	if code, _, stderr := callHere(t, append([]string{"quorum", "init"}, flags...)...); code != ExitOK {
		t.Fatal(stderr)
	}
	servers[1].Kill()
	stored, _ := servers[0].Do("GET", voting.IdentityKey)
	id, _ := voting.ParseIdentity(stored.(string))
	other := id
	other.Set = "other"
	for _, c := range []struct{ key, value, want string }{
		{voting.SeatsKey, id.Nodes + " 1 0,0,2", "has been replaced"},
		{voting.RepairsKey, "0,0,1", "has been replaced"},
		{voting.IdentityKey, other.String(), "another quorum"},
	} {
		do(t, servers[0], "DEL", voting.SeatsKey, voting.RepairsKey)
		do(t, servers[0], "SET", c.key, c.value)
		want := c.want
		if code, _, stderr := callHere(t, append([]string{"backup", "b", "--wait", "0s"}, flags...)...); code != ExitError || !strings.Contains(stderr, want) {
			t.Errorf("exit code %d, %s, want %q", code, stderr, want)
		}
	}
}

// SET is refused while a pool has the counter's number, and the adoption alone would repeat all numbers since the first one.
func TestRestoreAdvisesToAdoptMissingCountersAndThenToRaiseThem(t *testing.T) {
	c := &counterRestore{saved: &backup.Counters{}, skips: skips{all: new(int64(1))}}
	text := c.describeNumbers()
	if before, after, _ := strings.Cut(text, "ringmain quorum adopt"); strings.Contains(before, "SET") || !strings.Contains(after, "SET") {
		t.Errorf("the advice is:\n%s", text)
	}
}

func TestCountersNeedNoSecretOfAPool(t *testing.T) {
	t.Chdir(t.TempDir())
	server := redistest.Start(t, durable...)
	text := "pools: {main: {auth: {password: '${RINGMAIN_TEST_POOL}'}, nodes: ['127.0.0.1:1']}}\n" +
		"quorums: {safe: {nodes: ['" + server.Addr() + "']}}\ncounters: [{keys: 'n:*', quorum: safe}]\n"
	if err := os.WriteFile("c.yaml", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(command string) {
		t.Helper()
		if code, _, stderr := callHere(t, strings.Fields(command+" --config c.yaml")...); code != ExitOK {
			t.Fatalf("%s: exit code %d, %s", command, code, stderr)
		}
	}
	t.Setenv("RINGMAIN_TEST_POOL", "secret")
	run("quorum init")
	_ = os.Unsetenv("RINGMAIN_TEST_POOL") // the name is valid
	run("backup b --only-counters")
	do(t, server, "FLUSHALL")
	run("restore b --only-counters --skip 1 --yes")
	t.Setenv("RINGMAIN_TEST_POOL", "secret")
	run("quorum init") // refuses other settings than those of the whole file
}

func TestRestoreCountsTheCountersThatItDoesNotList(t *testing.T) {
	for counters, want := range map[int64]bool{1: false, 2: true} {
		c := counterRestore{saved: &backup.Counters{}, examples: []string{"a\t0\t1\t1\n"}}
		c.saved.Counters, c.skips.all = counters, new(int64)
		if text := c.describeNumbers(); strings.Contains(text, "\nand 1 more") != want || strings.Contains(text, "and 0") {
			t.Errorf("with %d counters:\n%s", counters, text)
		}
	}
}
