package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// unmount takes the append-only files of a stopped server away. The result gives them back, in place of what it has written since.
func unmount(t *testing.T, s *redistest.Server) (mount func()) {
	t.Helper()
	files, volume := filepath.Join(s.Dir(), "appendonlydir"), filepath.Join(s.Dir(), "volume")
	succeed(t, os.Rename(files, volume))
	succeed(t, os.RemoveAll(filepath.Join(s.Dir(), "dump.rdb")))
	return func() {
		succeed(t, os.RemoveAll(files))
		succeed(t, os.Rename(volume, files))
	}
}

// startWithoutVolumes returns a pool whose two servers have saved plainKeys, and have then started empty. mount has a function for each.
func startWithoutVolumes(t *testing.T, start starter) (p *managedPool, both []*redistest.Server, mount []func()) {
	t.Helper()
	both = []*redistest.Server{redistest.Start(t, withAppendOnlyFile...), redistest.Start(t, withAppendOnlyFile...)}
	p = start(t, durablePool, nodeWith(both[0], both[1]))
	p.awaitCopies(1)
	p.must("status", "--wait", "1m")
	storePlain(t, p.Addr())
	for _, s := range both {
		succeed(t, s.Stop())
	}
	for _, s := range both {
		s.Kill()
		mount = append(mount, unmount(t, s))
	}
	for _, s := range both {
		succeed(t, s.Restart())
	}
	p.await("the empty servers replicate", func() bool { return slices.ContainsFunc(both, hasFollower) })
	p.awaitCopies(1)
	return p, both, mount
}

func hasFollower(s *redistest.Server) bool {
	info, _ := s.Do("INFO", "replication") // it closes all connections when it becomes a replica
	return strings.Contains(fmt.Sprint(info), "connected_slaves:1")
}

const keepsItsWrites = "may have writes that the primary has lost"

func TestServersThatGetTheirVolumesBackOneByOneServeAllKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	aloneAndInAFleet(t, func(t *testing.T, start starter) {
		p, both, mount := startWithoutVolumes(t, start)
		for i, s := range both {
			s.Kill()
			mount[i]()
			succeed(t, s.Restart())
			if i == 0 {
				p.awaitOut(s, keepsItsWrites)
			}
		}
		p.await("a server is attached", func() bool { return slices.ContainsFunc(both, hasFollower) })
		p.awaitCopies(1)
		p.awaitServing()
		expectEqual(t, "the keys", countPlain(t, p.Addr()), plainKeys)
	})
}

func TestAdviceForAServerThatStaysOutBringsItsKeysBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, both, mount := startWithoutVolumes(t, startSole)
	late := both[0]
	execute(t, p.Server, "SET", "meanwhile", "kept")
	late.Kill()
	mount[0]()
	succeed(t, late.Restart())
	p.awaitOut(late, keepsItsWrites)
	p.advises("emptied", "Restore no backup yet")
	succeed(t, p.Restart()) // only the markers know the history then
	p.awaitServing()
	p.awaitOut(late, "ringmain restore FILE")

	file := filepath.Join(t.TempDir(), "late.rdb")
	if out, err := exec.Command("redis-cli", "-p", strconv.Itoa(late.Port()), "--rdb", file).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.must("restore", file, "--yes")
	p.must("rebuild", "a", late.Addr(), "--yes")
	p.awaitCopies(1)
	expectEqual(t, "the keys", countPlain(t, p.Addr()), plainKeys)
	expectFrom(t, p.Server, "kept", "GET", "meanwhile")
}

func TestPrimaryWithADumpFromBeforeARejoinWaitsForItsReplica(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	withBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2})
		n := p.nodes[0]
		primary, replica := p.pair(n)
		isOut := func() bool { return primary.record().Replica(replica.Addr()).State == "out" }
		p.set("last", "old")
		replica.crash()
		p.await("the replica is out", isOut)
		execute(t, primary.Server, "SAVE")
		dump, err := os.ReadFile(filepath.Join(primary.Dir(), "dump.rdb"))
		succeed(t, err)
		replica.restartEmpty()
		p.awaitCounting()
		p.set("last", "new")
		execute(t, replica.Server, "SAVE")
		replica.crash()
		p.await("the replica is out again", isOut)

		primary.Kill()
		succeed(t, os.WriteFile(filepath.Join(primary.Dir(), "dump.rdb"), dump, 0o600))
		succeed(t, primary.Restart())
		p.statusIs(4, "waits for its server at "+replica.Addr())
		succeed(t, replica.Restart())
		succeed(t, replica.relay.Up())
		p.expectValue("last", "new")
		p.expectPrimary(n, replica)
	})
}
