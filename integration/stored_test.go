package integration

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestStoredCacheKeepsItsKeys(t *testing.T) {
	withFixtures(t, "cache", "0.1.0", func(t *testing.T, f *storedScene) {
		f.startServers(0, 1, 2)
		f.hideRestarts(0, 1, 2)
		f.startProxies()
		expectStoredKeys(t, f.Server)
		f.expectDatabase1()
	})
}

// expectDatabase1 expects the keys in a cache's further database, if the release can reroute one.
func (f *storedScene) expectDatabase1() {
	f.t.Helper()
	if f.isSince("0.7.0") {
		for _, key := range capturedKeys() {
			expectEqual(f.t, key+" in database 1", readIn(f.t, f.Server, 1, key), "other:"+key)
		}
	}
}

// Server 3 has replaced a server, and is the only one here that has the last numbers.
func TestStoredQuorumContinuesItsNumbers(t *testing.T) {
	withFixtures(t, "quorum", "0.1.0", func(t *testing.T, f *storedScene) {
		f.startServers(1, 3)
		f.startProxies()
		expectFirstReply(t, f.Server, "42", "GET", "counter:early")
		f.expectStoredNumbers(f.Server, 0)
	})
}

func TestStoredReplicasServeAllKeysAndFailOver(t *testing.T) {
	tier.Long(t)
	withFixtures(t, "durable", "0.4.0", func(t *testing.T, f *storedScene) {
		f.startServers(0, 1, 2, 3)
		f.startProxies()
		expectStoredKeys(t, f.Server)
		if f.isSince("0.6.0") {
			expectEqual(t, "the keys of the last backup", int(f.http.poolState(t).Backups.Keys), len(capturedKeys())+2)
		}
		f.awaitCopies(2)
		f.must("failover", "main/a")
		expectStoredKeys(t, f.Server)
	})
}

// The first copies are outdated.
func TestStoredMoveOfASoleProxyCompletes(t *testing.T) {
	tier.Long(t)
	withFixtures(t, "move", "0.3.0", completeStoredMove)
}

// Only the Raft folders know of the new node.
func TestStoredMoveOfAFleetCompletes(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	withFixtures(t, "fleet_move", "0.3.0", completeStoredMove)
}

func completeStoredMove(t *testing.T, f *storedScene) {
	f.startServers(0, 1, 2)
	f.startProxies()
	expectStoredKeys(t, f.Server)
	f.await("the move is complete", func() bool {
		list, isCleaning := f.serversOf("main")
		return slices.Equal(list, f.nodes(3)) && !isCleaning && !f.http.poolState(t).Move.Active()
	})
	expectStoredKeys(t, f.Server)
	if id := poolID(t, f.servers[0]); id == "" || poolID(t, f.servers[2]) != id {
		t.Errorf("the pool's ids are %q and %q", id, poolID(t, f.servers[2]))
	}
}

// The files lack node d, which is down. Node c is drained.
func TestStoredRaftFleetResumesItsPlan(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	withFixtures(t, "fleet", "0.2.0", func(t *testing.T, f *storedScene) {
		f.startServers(0, 1, 2)
		if f.isSince("0.4.0") {
			f.startServers(4)
		}
		f.startProxies()
		f.awaitReason("c", "drained")
		f.bringBackCAndD()
		if f.isSince("0.3.0") { // 0.2.0 only has caches, which empty these restarted servers
			expectStoredKeys(t, f.Server)
		}
	})
}

// The store is a quorum, and the file lacks node d, which is down. Node c is drained. Both have old values.
func TestStoredFleetOnAQuorumResumesItsPlan(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Quiet)
	withFixtures(t, "sidecars", "0.2.0", func(t *testing.T, f *storedScene) {
		f.startServers(0, 1, 2, 4, 5, 6, 7)
		f.hideRestarts(0, 1, 2, 4)
		f.startProxies()
		f.awaitReason("c", "drained")
		expectStoredKeys(t, f.Server)
		f.expectDatabase1()
		f.expectStoredNumbers(f.Server, 0)

		f.bringBackCAndD()
		for _, key := range capturedKeys() {
			if value := firstReply(t, f.Server, "GET", key); value != nil && value != "value:"+key {
				t.Errorf("%s has the old value %q", key, value)
			}
		}
	})
}

// bringBackCAndD expects the stored list, which has node d, and waits until both are up.
func (f *storedScene) bringBackCAndD() {
	f.t.Helper()
	f.awaitReason("d", "")
	f.startServers(3)
	f.await("node c is undrained", func() bool { _, err := f.run("undrain", "main/c"); return err == nil })
	for _, node := range []string{"a", "b", "c", "d"} {
		f.await("node "+node+" is up", func() bool { return stateOf(f.Addr(), node) == "up" })
	}
}

// Only the history in the markers shows that the primary has begun empty, and so must not overwrite the server that returns.
func TestStoredHistoryProtectsAReturningServer(t *testing.T) {
	tier.Long(t)
	withFixtures(t, "history", "0.6.0", func(t *testing.T, f *storedScene) {
		f.startServers(0, 1)
		f.startProxies()
		f.awaitServing()
		f.awaitCopies(1)
		giveVolumeBack := func(n int) {
			f.servers[n].Kill()
			succeed(t, os.RemoveAll(f.serverPath(n, "appendonlydir")))
			succeed(t, os.Rename(f.serverPath(n, "volume"), f.serverPath(n, "appendonlydir")))
			succeed(t, f.servers[n].Restart())
		}
		giveVolumeBack(0)
		f.awaitOut(f.servers[0], keepsItsWrites)
		giveVolumeBack(1)
		f.await("a server is attached", func() bool { return hasFollower(f.servers[0]) || hasFollower(f.servers[1]) })
		f.awaitCopies(1)
		expectStoredKeys(t, f.Server)
	})
}

func TestStoredBackupsRestoreAllKeys(t *testing.T) {
	withFixtures(t, "backup", "0.5.0", func(t *testing.T, f *storedScene) {
		p := startSole(t, durablePool, nodesAt(startRedis(t, 3)...))
		p.awaitServing()
		inputs := []string{"folder"}
		if f.isSince("0.6.0") {
			inputs = append(inputs, "archive.tar")
		}
		for _, input := range inputs {
			execute(t, p.Server, "FLUSHALL")
			p.begin("restore", f.path(input), "--describe").ends(0, `It had spread: ["cache:"]`)
			p.begin("restore", f.path(input), "--yes").ends(0, "Restored 42 keys")
			expectStoredKeys(t, p.Server)
		}
	})
}

func TestStoredBackupsRestoreTheNumbers(t *testing.T) {
	tier.Long(t)
	withFixtures(t, "backup", "0.7.0", func(t *testing.T, f *storedScene) {
		for _, input := range []string{"archive.tar", "counters"} {
			s := newCountersSite(t, "pools: {main: {embedded: 1}}")
			s.newQuorum("config.yaml", 3)
			s.run(currentProgram(t), "ringmain restore '"+f.path(input)+"' --only-counters --skip 100 --yes", 0, "")
			f.expectStoredNumbers(s.serve(currentProgram(t), "config.yaml"), 100)
		}
	})
}

func TestStoredGeneratedFoldersUpdateAndKeepTheirSecrets(t *testing.T) {
	withFixtures(t, "generated", "0.5.0", func(t *testing.T, f *storedScene) {
		run := func(args ...string) {
			t.Helper()
			if out, err := exec.CommandContext(t.Context(), currentProgram(t), args...).CombinedOutput(); err != nil {
				t.Fatalf("%v: %v\n%s", args, err, out)
			}
		}
		secrets, raftKey := map[string]string{}, f.text("production", "db1", "raft.key")
		for _, name := range []string{"password", "admin-password", "server-password", "sentinel-password"} {
			secrets[name] = f.text("production", "db1", name)
		}
		run("generate", "production", "db4", "--update", f.path("production"), "--maxmemory", "2gb")
		expectEqual(t, "the members' key", f.text("production", "db1", "raft.key"), raftKey)
		for _, host := range []string{"db1", "db2", "db3", "db4"} {
			for name, secret := range secrets {
				expectEqual(t, host+"/"+name, f.text("production", host, name), secret)
			}
			if !strings.Contains(f.text("production", host, "server.conf"), "\nmaxmemory 2048mb") {
				t.Errorf("%s lacks the new maxmemory", host)
			}
			text := strings.ReplaceAll(f.text("production", host, "config.yaml"), "/etc/ringmain", f.path("production", host))
			pool := mainPool(parse(t, text))
			expectEqual(t, host+"'s nodes and spread", fmt.Sprint(len(pool.Nodes), pool.Spread), `4 ["cache:"]`)
			succeed(t, os.WriteFile(f.path("check.yaml"), []byte(text), 0o600))
			run("check", "--offline", "--config", f.path("check.yaml"))
		}
	})
}
