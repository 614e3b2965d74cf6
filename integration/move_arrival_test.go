package integration

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// clusterAt returns the settings for a pool that is the Redis Cluster of a node.
func clusterAt(node *redistest.Server) []string {
	return []string{"discovery: cluster", "nodes: ['" + node.Addr() + "']"}
}

// beginArrival begins to move plain keys from a server to a cluster, and waits until some are there.
func beginArrival(t *testing.T, options ...string) (p *managedPool, former *redistest.Server, nodes []*redistest.Server) {
	former = redistest.Start(t, options...)
	nodes = startNodes(t, 3, 0).nodes
	p = startSole(t, durablePool, nodesAt(former))
	storePlain(t, p.Addr())
	p.beginMove(nil, clusterAt(nodes[0])...)
	return p, former, nodes
}

func TestAClusterKeepsItsCopiesIfTheFormerServerLosesItsKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, former, nodes := beginArrival(t)
	copies := len(keysOnServers(t, nodes, 0))
	former.Kill()
	p.awaitMove("the move fails", func(s *move.Status) bool { return s.Phase == move.Failed })
	if n := len(keysOnServers(t, nodes, 0)); n < copies {
		t.Fatalf("%d of %d copies are left", n, copies)
	}
	p.refuses("Bring it back", "reload")
	succeed(t, former.Restart())
	p.awaitServing() // so the server has a marker again
	p.refuses("Restore its data", "reload")
	p.must("reload", "--force")
	if n := countEach(t, p.Addr(), keysOnServers(t, nodes, 0)); n < copies {
		t.Errorf("%d of %d copies are served", n, copies)
	}
}

// countEach returns how many of the keys exist.
func countEach(t *testing.T, addr string, keys []string) (n int) {
	w := dial(t, addr)
	for _, key := range keys {
		if w.do("EXISTS", key) == ":1\r\n" {
			n++
		}
	}
	return n
}

func TestARestartedProxyKeepsTheOnlyCopiesInACluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, former, nodes := beginArrival(t)
	p.Kill()
	p.write(nil, clusterAt(nodes[0])...)
	copies := len(keysOnServers(t, nodes, 0))
	succeed(t, former.Restart())
	succeed(t, p.Restart())
	p.refuses("may have the only copies", "reload")
	if n := len(keysOnServers(t, nodes, 0)); n < copies {
		t.Fatalf("%d of %d copies are left", n, copies)
	}
	onEach(t, nodes, "FLUSHALL")
	p.prints("done", "reload")
}

// A snapshot from before the switch says that all keys in the cluster are copies, although clients may have written some.
func TestARestartedClusterKeepsKeysThatTheFormerServerLacks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, _, nodes := beginArrival(t)
	p.Kill()
	p.write(nil, clusterAt(nodes[0])...)
	const key = "{__ringmain:arrival}written"
	for _, node := range nodes {
		if _, err := node.Do("SET", key, "after the switch"); err == nil {
			execute(t, node, "SAVE")
			succeed(t, node.Restart())
			eventually(t, "the node works", func() bool { _, err := node.Do("GET", key); return err == nil })
		}
	}
	succeed(t, p.Restart())
	p.refuses("a node of the cluster has been restarted", "reload")
	if !slices.Contains(keysOnServers(t, nodes, 0), key) {
		t.Error("the key is deleted")
	}
}

func TestAMoveToAClusterBeginsAgainIfTheFormerServerReturnsWithItsKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, former, nodes := beginArrival(t, durable...)
	p.Kill()
	p.write(nil, clusterAt(nodes[0])...)
	succeed(t, former.Restart())
	succeed(t, p.Restart())
	p.await("the move ends", func() bool { return strings.Contains(p.Log(), "managed: true is no longer needed") })
	expectPlain(t, p.Addr(), nodes...)
	expectNoKeys(t, former)
}

func TestFormerServersAreEmptiedOnlyIfARestartedPrimaryHasItsKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, saves := range map[string]bool{"unsaved": false, "saved": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			former, nodes := startRedis(t, 1), startNodes(t, 3, 0).nodes
			p := startSole(t, durablePool, nodesAt(former...))
			storePlain(t, p.Addr())
			var slow *redistest.Server // it does not have the state of the move
			for _, node := range nodes {
				if _, err := node.Do("EXISTS", "__ringmain:arrival"); err != nil {
					slow = node
				}
			}
			execute(t, slow, "CONFIG", "SET", "save", "3600 1")
			execute(t, slow, "ACL", "SETUSER", "default", "-bgsave")
			p.write(nil, clusterAt(nodes[0])...)
			p.hangUp()
			p.awaitNote(switchWaits)
			w := dial(t, slow.Addr())
			w.send(array("SAVE") + array("FUNCTION", "FLUSH")) // a change, so that another snapshot is due after the switch
			expect(t, "the snapshot", strings.Join(w.replies(2), ""), "+OK\r\n+OK\r\n")
			p.awaitMove("the move has switched", func(s *move.Status) bool { return s.Phase == move.Securing && s.Note != "" })
			p.Kill()
			if saves {
				execute(t, slow, "SAVE")
			} else {
				succeed(t, os.Remove(filepath.Join(slow.Dir(), "dump.rdb")))
			}
			succeed(t, slow.Restart())
			eventually(t, "the cluster works", func() bool {
				info, _ := slow.Client().ClusterInfo(t.Context()).Result()
				return strings.Contains(info, "cluster_state:ok")
			})
			succeed(t, p.Restart())
			p.await("the state of the move is deleted", func() bool {
				return slices.ContainsFunc(nodes, func(node *redistest.Server) bool {
					n, err := node.Do("EXISTS", "__ringmain:arrival")
					return err == nil && n == int64(0)
				})
			})
			if saves {
				expectPlain(t, p.Addr(), nodes...)
				expectNoKeys(t, former...)
				return
			}
			if n := len(keysOnServers(t, former, 0)); n != plainKeys || !strings.Contains(p.Log(), "keep their keys") {
				t.Errorf("the former server has %d of %d keys, or the log does not say why", n, plainKeys)
			}
		})
	}
}

// switchToSlowCluster moves plain keys to a cluster whose node does not save after the switch, so that the move stays in the phase securing.
func switchToSlowCluster(t *testing.T) (p *managedPool, former []*redistest.Server, node *redistest.Server) {
	former = startRedis(t, 1)
	node = startNodes(t, 3, 0).nodes[0]
	p = startSole(t, durablePool, nodesAt(former...))
	storePlain(t, p.Addr())
	execute(t, node, "CONFIG", "SET", "save", "3600 1")
	execute(t, node, "ACL", "SETUSER", "default", "-bgsave")
	p.write(nil, clusterAt(node)...)
	p.hangUp()
	p.saveForSwitch(node)
	p.awaitMove("the move has switched", func(s *move.Status) bool { return s.Phase == move.Securing && s.Note != "" })
	return p, former, node
}

func TestTheEarlierFileStartsOnlyAfterAConfirmationWhileAClusterSecuresItsKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, former, node := switchToSlowCluster(t)
	p.Kill()
	p.write(nodesAt(former...))
	p.refuses("its nodes have old values", "serve")
	expectEqual(t, "the keys on the former server", len(keysOnServers(t, former, 0)), plainKeys)

	p.write(nil, clusterAt(node)...)
	succeed(t, p.Restart())
	p.awaitServing()
	p.write(nodesAt(former...))
	p.must("reload", "--force")
	p.awaitServing()
	p.restart()
	p.awaitServing()
}

func TestTheEarlierFileStartsIfAMoveToAClusterHasNotSwitched(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p, former, _ := beginArrival(t)
	p.Kill()
	p.write(nodesAt(former))
	succeed(t, p.Restart())
	p.awaitServing()
	expectPlain(t, p.Addr(), former)
}

func TestFormerServersKeepWhatClientsWriteAfterARollback(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, wayForward := range []string{"restart", "reload"} {
		t.Run(wayForward, func(t *testing.T) {
			t.Parallel()
			p, former, node := switchToSlowCluster(t)
			p.Kill()
			execute(t, node, "CONFIG", "SET", "save", "")

			p.write(nodesAt(former...))
			p.refuses("SCRIPT FLUSH", "serve")
			onEach(t, former, "SCRIPT", "FLUSH")
			succeed(t, p.Restart())
			p.awaitServing()
			p.await("a client writes", func() bool { _, err := p.Do("SET", "late", "only copy"); return err == nil })

			p.write(nil, clusterAt(node)...)
			if wayForward == "reload" {
				p.must("reload", "--force")
			}
			p.Kill()
			succeed(t, p.Restart())
			p.await("the cluster has no state of a move", func() bool {
				cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{node.Addr()}})
				defer cluster.Close()
				n, err := cluster.Exists(t.Context(), "__ringmain:arrival").Result()
				return err == nil && n == 0
			})
			if value, err := former[0].Do("GET", "late"); value != "only copy" {
				t.Fatalf("the key is %v: %v", value, err)
			}
		})
	}
}

func TestAStrayThatAppearsDuringAMoveToAClusterIsKept(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s, nodes := startRedis(t, 2), startNodes(t, 3, 0).nodes
	p := startSole(t, durablePool, nodesAt(s...))
	storePlain(t, p.Addr())
	stray := "{" + keysOnServers(t, s[:1], 0)[0] + "}stray"
	p.beginMove(nil, clusterAt(nodes[0])...)
	execute(t, s[1], "SET", stray, "only copy")
	_, _ = p.run("move", "main", "--rate", "0", "--wait") // it may have failed already
	p.awaitMove("the move ends", func(s *move.Status) bool { return !s.Active() })
	if value, err := s[1].Do("GET", stray); value != "only copy" {
		t.Fatalf("the stray is %v: %v", value, err)
	}
	p.write(nil, clusterAt(nodes[0])...)
	p.refuses("strays", "reload")
	p.must("rehome", "main", "--yes")
	p.prints("done", "reload")
	expect(t, "the key", dial(t, p.Addr()).do("GET", stray), "$9\r\nonly copy\r\n")
}
