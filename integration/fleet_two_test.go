package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// awaitWrite waits until each proxy acknowledges a write of a key.
func (p *managedPool) awaitWrite(key string) {
	p.t.Helper()
	for _, d := range p.proxies {
		d.await("the proxy writes "+key, func() bool { _, err := d.Do("SET", key, "v"); return err == nil })
	}
}

func TestDurableFleetOfTwoServersOutlivesOne(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := startRedis(t, 2)
	p := startManagedFleet(t, durablePool, nodesAt(s...))
	kept, lost := p.keysAtHomeOn(s[0], 2), p.keysAtHomeOn(s[1], 1)[0]
	p.awaitWrite(kept[0])
	s[1].Kill()
	for _, d := range p.proxies { // so that no permit is from before, and a member takes over
		succeed(t, d.Restart())
	}
	p.awaitWrite(kept[1])
	p.await("the dead server is out", func() bool {
		state := p.http.poolState(t)
		return state.View.Epoch > 0 && state.Servers[1].State != "up"
	})

	p.await("the removal asks for the operator's word", func() bool { // until then, the fleet has no coordinator
		out, err := p.runWithin(testTimeout, "servers", "main", "remove", "b", "--yes")
		if err == nil {
			t.Fatalf("a server that may still be in use is removed: %s", out)
		}
		return strings.Contains(out, "Stop its servers, then repeat the command with --force")
	})
	p.await("the dead server is removed", func() bool { // the answer is lost if the coordinator changes
		_, _ = p.runWithin(testTimeout, "servers", "main", "remove", "b", "--yes", "--force")
		_, err := p.Do("GET", lost)
		return err == nil
	})
	p.awaitWrite(lost)
	for _, d := range p.proxies {
		expect(t, "EXISTS", fmt.Sprint(execute(t, d.Server, "EXISTS", kept[0], kept[1], lost)), "3")
	}
}

// A replica ignores maxmemory, so it is full from the moment of its promotion, and must take the plan all the same.
func TestFleetPromotesAReplicaWhoseMemoryIsFull(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Starved)
	t.Parallel()
	p := startReplicated(t, fourProxies, []int{2})
	p.awaitWrite("k")
	p.undergo(p.nodes[0], nodeFault{"the primary is killed, and its replica is full", func(f faultScene) bool {
		execute(t, f.replica.Server, "CONFIG", "SET", "maxmemory", "1")
		if f.primary.crashIfReplaceable() && f.failsOver() {
			return true
		}
		execute(t, f.replica.Server, "CONFIG", "SET", "maxmemory", "0")
		return false
	}})
	for _, d := range p.proxies {
		d.await("the proxy reads from the new primary", func() bool { value, _ := d.Do("GET", "k"); return value == "v" })
	}
}
