package integration

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// starter is startSole or startManagedFleet.
type starter func(t *testing.T, mode string, nodes []string, settings ...string) *managedPool

// inBothTopologies runs a test with a sole proxy, and in `make release-check` also with a fleet.
func inBothTopologies(t *testing.T, test func(t *testing.T, start starter)) {
	tier.Needs(t, tier.Race)
	t.Run("sole", func(t *testing.T) { test(t, startSole) })
	t.Run("fleet", func(t *testing.T) {
		tier.Variant(t, "the same with a fleet")
		test(t, startManagedFleet)
	})
}

// awaitCopies waits until ringmain servers shows a number of replicas in sync.
func (p *managedPool) awaitCopies(replicas int) {
	p.t.Helper()
	p.await("the replicas are in sync", func() bool {
		out, err := p.runWithin(testTimeout, "servers", "main")
		return err == nil && strings.Count(out, " in_sync ") == replicas
	})
}

// startRewritable starts a server with a configuration file, which CONFIG REWRITE changes. lines are its first content.
func startRewritable(t *testing.T, lines ...string) *redistest.Server {
	t.Helper()
	return startRewritableWith(t, strings.Join(lines, "\n"))
}

// startRewritableWith is startRewritable with the text of the file, and with further arguments as for redistest.Start.
func startRewritableWith(t *testing.T, text string, arguments ...string) *redistest.Server {
	t.Helper()
	file := filepath.Join(t.TempDir(), "redis.conf")
	succeed(t, os.WriteFile(file, []byte(text+"\n"), 0o600))
	program, err := redistest.Redis(append(arguments, noSyncDelay...)...)
	succeed(t, err)
	options := program.Args
	program.Args = func(port int, dir string) ([]string, error) {
		args, err := options(port, dir)
		return append([]string{file}, args...), err
	}
	return redistest.StartProgram(t, program)
}

// nodeWith returns node a for deploy.
func nodeWith(primary *redistest.Server, replicas ...*redistest.Server) []string {
	line := nodeAt("a", primary, 1)
	for _, s := range replicas {
		line += " " + s.Addr()
	}
	return []string{line}
}

// incrementThrough increments a key through each proxy until finish is called, which deletes the keys. No command may fail or get lost.
func incrementThrough(t *testing.T, addresses []string) (finish func()) {
	done := make(chan struct{})
	var clients sync.WaitGroup
	finish = sync.OnceFunc(func() {
		close(done)
		clients.Wait()
	})
	t.Cleanup(finish)
	for _, address := range addresses {
		conn, err := redistest.Dial(address, 2*testTimeout)
		succeed(t, err)
		clients.Go(func() {
			defer func() { _ = conn.Close() }()
			tick := time.NewTicker(5 * time.Millisecond)
			defer tick.Stop()
			for want := int64(1); ; want++ {
				select {
				case <-done:
					_, _ = conn.Do("DEL", address) // a key that stays fails the test
					return
				case <-tick.C:
					_ = conn.SetDeadline(time.Now().Add(2 * testTimeout)) // Do fails, too
				}
				if got, err := conn.Do("INCR", address); got != want {
					t.Errorf("%s: INCR through %s returns %v, %v, want %d", time.Now().Format("15:04:05.000"), address, got, err, want)
					return
				}
			}
		})
	}
	return finish
}

// switchTo waits until a server is a replica in sync, and makes it the primary of its node.
func (p *managedPool) switchTo(node string, s *redistest.Server) {
	p.t.Helper()
	isReady := func(r api.Replica) bool { return r.Address == s.Addr() && r.State == api.ReplicaInSync }
	p.awaitNode(node, "has a replica in sync at "+s.Addr(), func(n api.ServerState) bool {
		return n.State == "up" && n.Replication != nil && n.Replication.Heir == "" && slices.ContainsFunc(n.Replication.Replicas, isReady)
	})
	p.must("failover", "main", node, "--to", s.Addr())
}
