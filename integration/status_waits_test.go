package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/testkit/tier"
)

// sendsWithoutWaiting sends a write for each of some keys, from a client of its own, so that every node gets one.
func sendsWithoutWaiting(t *testing.T, address string, keys int) {
	for i := range keys {
		dial(t, address).command("SET", fmt.Sprint("key", i), "v")
	}
}

func TestCommandsThatWaitForADeadNodeShowEverywhere(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := openBrowser(t)
	s := startRedis(t, 1)
	p := startSole(t, durablePool, nodesAt(s...), "on_node_down: wait")
	s[0].Kill()
	p.advises("down", "")
	sendsWithoutWaiting(t, p.Addr(), 3)
	p.advises("commands_wait", "3 commands have waited")
	p.statusIs(4, "Commands wait for node a of pool main.", "because it is down", "down, 3 commands waiting", `See "Commands wait" in docs/runbooks.md.`)
	_, metrics := p.http.get(t, "/metrics")
	if want := `ringmain_node_commands_waiting{cause="down",node="a",pool="main"} 3`; !strings.Contains(metrics, want) {
		t.Errorf("the metrics lack %s", want)
	}

	b.visit(p.http)
	b.await("the row has the commands", shows("pools", "3 commands waiting"))
	b.await("the finding links its runbook", `document.querySelector('#findings a[href$="runbooks.html#commands-wait"]') !== null`)
	b.screenshot("waits")
	b.await("long advice is whole", `(import('/dashboard/dom.js').then((dom) => dom.setMarked(window.advice ??= document.createElement('p'), 'x'.repeat(5000))),
		window.advice?.textContent.length === 5000)`)
	b.click("#findings a")
	b.await("the link leads to the section", `document.querySelector(':target')?.textContent === 'Commands wait'`)
	b.screenshot("runbook")
	b.expectNoErrors()
}

func TestStatusNamesTheReplicaThatRepliesWaitFor(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 4, noSyncDelay...)
	p := startSmallFleet(t, durablePool, append(nodeWith(s[0], s[1]), nodeAt("b", s[2], 1), nodeAt("c", s[3], 1)), "on_node_down: wait")
	follower := p.proxies[1]
	follower.awaitNode("a", "has two copies", func(s api.ServerState) bool { return s.Replication != nil && s.Replication.Copies == 2 })
	storePlain(t, follower.Addr())
	p.proxies[0].Kill() // without the store, nobody drops the replica
	execute(t, s[1], "ACL", "SETUSER", "default", "-ssubscribe")
	execute(t, s[1], "CLIENT", "KILL", "TYPE", "pubsub")
	sendsWithoutWaiting(t, follower.Addr(), 30)
	follower.advises("commands_wait", "because replica "+s[1].Addr()+" does not confirm them")
	execute(t, s[1], "ACL", "SETUSER", "default", "+ssubscribe")
	follower.awaitEndOf("commands_wait")
}
