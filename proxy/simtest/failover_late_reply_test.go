package simtest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	osexec "os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/pools/state"
	"ringmain/internal/testkit/tier"
)

// A node must ignore the replies to the requests of a phase that has ended. No mutant on the wire can break that rule, so this one is
// in the source: the node keeps these requests, and their replies still take their steps.
const (
	requestsFile = "../../internal/pools/replset/requests.go"
	keepsSome    = "if p.outlastsPhase {\n"
	keepsAll     = "if true {\n"

	// lateReplyVariable is set for the build with the mutant.
	lateReplyVariable = "RINGMAIN_LATE_REPLIES"
)

// forceWithinElection forces a failover while an election waits for a restarted primary, whose requests are delayed. If a late
// reply let an election go on after the failover, the node would keep trying to return although it is in use, and never tend its replicas.
var forceWithinElection = failoverScene{play: func(r *failoverRun) {
	g, p := r.victim, r.processes[0]
	former, chosen := g.primary(), g.others()[0]
	r.busily(500 * time.Millisecond)
	r.stall(4*time.Second, func(c *wire, requests []byte) bool {
		return c.kind == forControl && c.to == former && !p.statuses[0].InUse && bytes.Contains(requests, []byte("replication"))
	})
	r.crashTo(former, former.Snapshot(), false)()
	r.until(func() bool { return !p.statuses[0].InUse })
	g.forced = true
	r.forgive(g)
	r.order(g, state.Failover{To: chosen.Address(), Force: true}, nil)
	r.until(func() bool { return g.primary() == chosen })
	r.busily(5 * time.Second)
}}

func runForceWithinElection(seed uint64, trace io.Writer) error {
	return errorOf(runFailover(seed, trace, failoverHunt{scene: forceWithinElection}.runs()))
}

func TestALateReplyThatIsNotIgnoredIsCaught(t *testing.T) {
	const seeds = 5
	if os.Getenv(lateReplyVariable) != "" {
		seed, err := firstFailure(seeds, runForceWithinElection)
		if !errors.Is(err, errNoProgress) {
			t.Fatalf("the mistake is not found: %v", err)
		}
		fmt.Printf("seed %d: %.200v\n", seed, err)
		return
	}
	if seed, err := firstFailure(seeds, runForceWithinElection); err != nil {
		t.Fatalf("seed %d fails without the mistake: %v", seed, err)
	}
	tier.Long(t)
	path, err := filepath.Abs(requestsFile)
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(path)
	if err != nil || strings.Count(string(source), keepsSome) != 1 {
		t.Fatalf("%s must contain %q once: %v", requestsFile, keepsSome, err)
	}
	program := buildWith(t, map[string]string{path: strings.Replace(string(source), keepsSome, keepsAll, 1)})
	run := osexec.Command(program, "-test.run", "^"+t.Name()+"$")
	run.Env = append(os.Environ(), lateReplyVariable+"=1")
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}
