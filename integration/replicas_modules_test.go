package integration

import (
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// figureOf returns a number in a server's INFO.
func figureOf(t *testing.T, s *redistest.Server, name string) int64 {
	t.Helper()
	text, _ := execute(t, s, "INFO").(string)
	return serverinfo.Info(text).Number(name)
}

// startWithModule returns a pool whose two servers have the test's module, once it has had the time to compare them.
func startWithModule(t *testing.T) (p *managedPool, primary, replica *redistest.Server) {
	t.Helper()
	tier.All(t, "needs gcc")
	t.Parallel()
	module := buildModule(t)
	primary, replica = startCopy(t, "loadmodule", module), startCopy(t, "loadmodule", module)
	p = startSole(t, durablePool, nodeWith(primary, replica))
	p.awaitCopies(1)
	execute(t, p.Server, "SET", "word", "no number")
	return p, primary, replica
}

// refuseCount sends a command of the module that the primary refuses, and replicates all the same.
func refuseCount(t *testing.T, p *managedPool) {
	t.Helper()
	if _, err := p.Do("SHELF.COUNT", "word"); err == nil || !strings.Contains(err.Error(), "not an integer") {
		t.Fatalf("the command returns %v", err)
	}
}

func TestCommandOfAModuleThatBothServersRefuseIsNoSkippedWrite(t *testing.T) {
	p, primary, replica := startWithModule(t)
	const refusals = 3
	for i := range int64(refusals) {
		refuseCount(t, p)
		p.await("the record has the error", func() bool {
			record := (&nodeServer{Server: primary, t: t}).record()
			return record.Replica(replica.Addr()).Audit.Errors == i+1
		})
	}
	expectEqual(t, "the full copies", figureOf(t, primary, "sync_full"), 1)
	refuseCount(t, p)
	primary.Kill() // before its next poll
	p.awaitServedBy(replica)
	expectFrom(t, p.Server, "no number", "GET", "word")
}

func TestPlannedFailoverSucceedsWhileAModuleRefusesCommands(t *testing.T) {
	p, _, replica := startWithModule(t)
	stop := make(chan struct{})
	var client sync.WaitGroup
	client.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
				_, _ = p.Do("SHELF.COUNT", "word") // each is refused
			}
		}
	})
	defer client.Wait()
	defer close(stop)
	p.await("the replica has repeated a refusal", func() bool { return figureOf(t, replica, "unexpected_error_replies") > 0 })
	p.prints("the primary is "+replica.Addr(), "failover", "a")
}

func TestOtherErrorsOfAReplicaAreSkippedWritesBesideARefusedCommand(t *testing.T) {
	for _, command := range []string{"SHELF.COUNT", "INCR"} {
		t.Run(command, func(t *testing.T) {
			p, primary, replica := startWithModule(t)
			execute(t, replica, "CONFIG", "SET", "replica-read-only", "no")
			execute(t, replica, "SET", "number", "spoiled")
			refuseCount(t, p)
			execute(t, p.Server, command, "number")
			p.await("the replica has had another full copy", func() bool { return replies(replica, 1, "GET", "number") })
			expectEqual(t, "the full copies", figureOf(t, primary, "sync_full"), 2)
		})
	}
}

func TestReplicaWithoutAModuleGetsNoCopyWithItsData(t *testing.T) {
	tier.All(t, "needs gcc")
	t.Parallel()
	primary, replica := startCopy(t, "loadmodule", buildModule(t), "enable-debug-command", "yes"), startCopy(t)
	execute(t, primary, "DEBUG", "POPULATE", 70_000) // more than one attempt searches
	execute(t, primary, "SHELF.STACK", "crate")
	execute(t, primary, "SAVE")
	succeed(t, primary.Restart()) // its statistics no longer show the command
	p := startSole(t, durablePool, nodeWith(primary, replica))
	p.awaitOut(replica, "cannot load a copy without the primary's modules (shelf)")
	expectEqual(t, "the full copies", figureOf(t, primary, "sync_full"), 0)

	execute(t, p.Server, "DEL", "crate")
	p.awaitCopies(1)
}

func TestLongSearchForKeysOfAModuleIsShown(t *testing.T) {
	tier.All(t, "needs gcc")
	t.Parallel()
	primary, replica := startCopy(t, "loadmodule", buildModule(t), "enable-debug-command", "yes"), startCopy(t)
	execute(t, primary, "DEBUG", "POPULATE", 70_000) // more than one attempt searches
	p := startSole(t, durablePool, nodeWith(primary, replica))
	p.awaitCopies(1)
	if !strings.Contains(p.Log(), "its copy waits until all keys are found not to need them") {
		t.Error("the log does not say why the replica has been out")
	}
}
