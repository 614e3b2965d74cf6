package integration

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	program "ringmain/internal/cli"
)

// quorumChange runs the command `quorum change`.
func quorumChange(t *testing.T, from, to string) (code int, said string) {
	t.Helper()
	dir := t.TempDir()
	old, now := filepath.Join(dir, "old.yaml"), filepath.Join(dir, "new.yaml")
	for file, text := range map[string]string{old: from, now: to} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range program.Commands() {
		if c.Name == "quorum" {
			var out bytes.Buffer
			code = c.Run(t.Context(), []string{"change", "safe", "--from", old, "--config", now}, &out, &out)
			return code, withoutWaiting(out.String())
		}
	}
	t.Fatal("there is no command quorum")
	return 0, ""
}

func TestAChangedConfigurationOnlyRefusesTheKeysThatItConcernsAndLosesNothing(t *testing.T) {
	t.Parallel()
	servers := startRedis(t, 3, durable...)
	old := quorumConfig(servers, "") + quorumCounters
	now := strings.Replace(old, "max_ttl: 1s", "max_ttl: 5s, drift_factor: 0.02", 1) // a longer max_ttl alone refuses no key
	if code, said := quorumInit(t, old, "--at-once"); code != 0 {
		t.Fatal(said)
	}
	before := dial(t, startFrom(t, old).Addr())
	increment(t, before, "counter:a")
	eventually(t, "a lock is granted", func() bool { return before.do("SET", "lock:held", "t", "NX", "PX", "1000") == "+OK\r\n" })

	// A proxy that has the new configuration too early takes no locks, and does not disturb others.
	after := dial(t, startFrom(t, now).Addr())
	awaitPrefix(t, after, "-LOCKSET the servers", "SET", "lock:b", "t", "NX", "PX", "500")
	count := increment(t, after, "counter:a")

	changeQuorum(t, old, now)
	expectReplies(t, before, [2]string{"SET lock:c t NX PX 500", "-"}, [2]string{"INCR counter:a", fmt.Sprint(":", count+1)},
		[2]string{"SET lock:c t NX PX 500", "-LOCKSET "})
	awaitPrefix(t, after, "+OK", "SET", "lock:held", "u", "NX", "PX", "4000")
	expectEqual(t, "the counter", increment(t, after, "counter:a"), count+2)

	// The way back is to a shorter max_ttl, which needs a pause.
	if code, said := quorumChange(t, now, old); code != 0 || !strings.Contains(said, "locks are granted again in 6.1s") {
		t.Fatalf("%d: %s", code, said)
	}
	eventually(t, "locks of before have ended, and new ones are granted", func() bool {
		granted := before.do("SET", "lock:d", "u", "NX", "PX", "1000") == "+OK\r\n"
		if left := onServer(t, servers[0], "PTTL", "__ringmain:quarantine").(int64); granted && left > 0 {
			t.Fatalf("a lock is granted although some of before may be held for %d ms", left)
		}
		return granted
	})
}
