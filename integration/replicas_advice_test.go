package integration

import (
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestAdviceForANodeWithoutItsPrimaryLeadsToAPoolThatServes(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	primary, replica := startRewritable(t), startRewritable(t)
	p := startSole(t, durablePool, nodeWith(primary, replica))
	p.awaitCopies(1)
	p.Kill()
	primary.Kill()
	execute(t, replica, "REPLICAOF", "NO", "ONE")
	execute(t, replica, "FLUSHALL")
	succeed(t, p.Restart())

	var advice []string
	p.await("ringmain servers names a command", func() bool {
		out, _ := p.runWithin(testTimeout, "servers", "main")
		advice = regexp.MustCompile(`Node a waits .* run: ringmain (.*)`).FindStringSubmatch(out)
		return advice != nil
	})
	p.refuses(advice[1], "failover", "a")
	p.prints("the primary is "+replica.Addr(), strings.Fields(advice[1])...)
	p.awaitServing()

	// The same with a proxy that runs: the only server that is left is empty.
	replica.Kill()
	succeed(t, primary.Restart())
	p.await("ringmain servers names a command", func() bool {
		out, _ := p.runWithin(testTimeout, "servers", "main")
		return strings.Contains(out, "--to "+primary.Addr()+" --force")
	})
}

func TestAdviceForAFormerReplicaAsANewNodeKeepsAllKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	primary, replica := startRewritable(t), startRewritable(t)
	p := startSole(t, durablePool, nodeWith(primary, replica))
	p.awaitCopies(1)
	storePlain(t, p.Addr())
	p.change(nodeWith(primary))
	p.write(nodesAt(primary, replica))
	p.refuses("delete the copy with FLUSHALL there", "reload")
	execute(t, replica, "FLUSHALL")
	p.change(nodesAt(primary, replica))
	expectPlain(t, p.Addr(), primary, replica)
}
