package integration

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// waitingModule returns the path of a module whose commands wait until their key exists, without the flag blocking.
func waitingModule(t *testing.T) string {
	t.Helper()
	tier.All(t, "needs gcc")
	module := filepath.Join(t.TempDir(), "waiting.so")
	succeed(t, compile("gcc", "-std=c11", "-O1", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-nostdlib",
		"-o", module, "testdata/waiting_module.c"))
	return module
}

// awaitBlockedOn waits until a server has n blocked clients.
func awaitBlockedOn(t *testing.T, server *redistest.Server, n string) {
	t.Helper()
	eventually(t, n+" clients are blocked", func() bool {
		return strings.Contains(execute(t, server, "INFO", "clients").(string), "blocked_clients:"+n+"\r\n")
	})
}

func TestCommandThatBlocksWithoutTheFlagHoldsUpNoOtherClient(t *testing.T) {
	t.Parallel()
	module := waitingModule(t)
	plain := redistest.Start(t, "loadmodule", module)
	node := redistest.Start(t, "loadmodule", module, "cluster-enabled", "yes")
	execute(t, node, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
	eventually(t, "the cluster is up", func() bool { _, err := node.Do("GET", "k"); return err == nil })
	for server, discovery := range map[*redistest.Server]string{plain: "static", node: "cluster"} {
		text := poolText("discovery: %s, timeouts: {request: 1m, slow: 1m}, nodes: ['%s']", discovery, server.Addr())
		r := startFrom(t, strings.Replace(text, "loops: 2", "loops: 1", 1))
		other := dial(t, r.Addr())
		eventually(t, "the proxy serves", func() bool { return other.do("DEL", "k") == ":0\r\n" })
		for _, request := range []string{
			"TS.READ k 0 BLOCK 0 1", "ts.read k $ MAX_COUNT 5 block 600000 1", "SHELF.AWAIT k BLOCK 0", "SHELF.AWAIT k",
		} {
			w := dial(t, r.Addr())
			w.send(array(strings.Fields(request)...) + array("DEL", "k"))
			awaitBlockedOn(t, server, "1")
			expect(t, "a write beside "+request, other.do("RPUSH", "k", "v"), ":1\r\n")
			expect(t, request, strings.Join(w.replies(2), ""), "+ready\r\n:1\r\n")
		}
	}
}

func TestOptionBLOCKOutlastsTheTimeoutsAndEndsWithCLIENTUNBLOCK(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "loadmodule", waitingModule(t))
	r := start(t, servers(server), requestTimeout(time.Second), func(c *config.Config) {
		mainPool(c).Timeouts.Slow = config.Duration(time.Second)
	})
	series, shelf, other := dial(t, r.Addr()), dial(t, r.Addr()), dial(t, r.Addr())
	ids := map[*wire]string{series: idOf(series), shelf: idOf(shelf)}
	series.command("TS.READ", "k", "0", "BLOCK", "600000", "1")
	shelf.command("SHELF.AWAIT", "k", "BLOCK", "0")
	awaitBlockedOn(t, server, "2")
	since := time.Now()
	if reply := other.do("SHELF.AWAIT", "k"); reply[0] != '-' || time.Since(since) < time.Second/2 {
		t.Errorf("without BLOCK, the reply is %q after %v", reply, time.Since(since))
	}
	for w, id := range ids {
		expect(t, "CLIENT UNBLOCK", other.do("CLIENT", "UNBLOCK", id), ":1\r\n")
		expect(t, "the blocked command", w.next(), "+timeout\r\n")
	}
}
