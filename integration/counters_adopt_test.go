//go:build linux

package integration

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	program "ringmain/internal/cli"
	"ringmain/internal/testkit/tier"
)

// quorumAdopt runs ringmain quorum adopt for a proxy, and checks its exit code and output.
func quorumAdopt(t *testing.T, r *ringmain, code int, want string) {
	t.Helper()
	commands := program.Commands()
	command := commands[slices.IndexFunc(commands, func(c program.Command) bool { return c.Name == "quorum" })]
	var out bytes.Buffer
	if got := command.Run(t.Context(), []string{"adopt", "--admin", r.admin[0]}, &out, &out); got != code || !strings.Contains(out.String(), want) {
		t.Fatalf("exit code %d, want %d and %q:\n%s", got, code, want, &out)
	}
}

func TestCountersOfAFleetKeepTheirNumbersThroughADeployedPattern(t *testing.T) {
	tier.Variant(t, "deploys and removes a pattern")
	t.Parallel()
	const refused = "-NOQUORUM this counter has not adopted"
	f := newLockFleet(t, "1s")
	before := f.pool + f.raftMember()
	member := startFrom(t, before)
	w := dial(t, member.addr)
	f.awaitReply(w, "SET counter:invoices 4711", "+OK")
	f.awaitReply(w, "SELECT 1", "+OK")
	f.awaitReply(w, "SET counter:invoices 7 EX 1000", "+OK")
	member.stop()

	deployed, follower := startReloadable(t, before+f.patterns), startReloadable(t, f.pool+planFollower+f.patterns).ringmain
	member, w = deployed.ringmain, dial(t, follower.addr)
	f.awaitReply(w, "INCR counter:invoices", refused)
	f.awaitReply(w, "INCR counter:new", ":1")
	expectReplies(t, w, [2]string{"MGET counter:new counter:invoices", refused}, [2]string{"EXISTS counter:invoices", refused})
	f.awaitFinding(member, "counters_unadopted")
	quorumAdopt(t, follower, 0, `adopted 2 counters: "counter:invoices" in database 1 (7), "counter:invoices" (4711)`)
	quorumAdopt(t, member, 0, "left alone 2 counters")
	expectReplies(t, w, [2]string{"INCR counter:invoices", ":4712"}, [2]string{"SELECT 1", "+OK"}, [2]string{"INCR counter:invoices", ":8"})
	f.awaitSettled(follower, true)

	for _, s := range f.cache {
		succeed(t, s.Stop())
	}
	sidecar := startFrom(t, f.pool+planFollower+f.patterns)
	f.awaitReply(dial(t, sidecar.addr), "INCR counter:newer", ":1")
	for _, s := range f.cache {
		succeed(t, s.Continue())
	}

	sidecar.stop()
	follower.stop()
	deployed.force(before)
	f.awaitFinding(member, "counters_removed")
}
