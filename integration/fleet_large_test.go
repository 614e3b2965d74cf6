package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/tier"
)

// manyKeys are enough for each of 100 servers to have some.
const manyKeys = 2000

// servesMany reports whether a proxy serves manyKeys keys.
func servesMany(t *testing.T, r addresser) bool {
	w := dial(t, r.Addr())
	defer w.Close()
	args := []string{"EXISTS"}
	for i := range manyKeys {
		args = append(args, fmt.Sprint("key", i))
	}
	return strings.HasPrefix(w.do(args...), ":")
}

func TestFleetWith100ServersReroutesAndRecoversQuickly(t *testing.T) {
	tier.Torture(t, "asserts times, and needs an idle machine")
	list, store := startRedis(t, 100, "hz", "1"), newRaftMembers(t, 3)
	defaults := func(c *config.Config) {
		p := mainPool(c)
		p.OnNodeDown, p.Health, p.Timeouts = "reroute", config.DefaultPool().Health, config.DefaultPool().Timeouts
		p.Nodes = nil // nodeName has too few names
		for i, s := range list {
			p.Nodes = append(p.Nodes, config.Node{Name: fmt.Sprint("n", i), Address: s.Addr(), Weight: 1})
		}
	}
	var member addresser
	for range store.addresses {
		member = startProcess(t, servers(list[:3]...), defaults, store.inFleet)
	}
	follower := start(t, servers(list[:3]...), defaults, inFleet(nil), withAdminToken)
	takes := func(what string, limit time.Duration, condition func() bool) {
		t.Helper()
		began := time.Now()
		eventually(t, what, func() bool {
			<-time.After(50 * time.Millisecond) // asking costs the fleet CPU time
			return condition()
		})
		took := time.Since(began).Round(10 * time.Millisecond)
		if t.Logf("%s: %v", what, took); took > limit {
			t.Errorf("this is more than %v", limit)
		}
	}
	served := func() bool { return servesMany(t, follower) && servesMany(t, member) }
	allUp := func() bool {
		for _, s := range follower.poolState(t).Servers {
			if s.State != "up" {
				return false
			}
		}
		return true
	}
	takes("the start", testTimeout, served)
	list[0].Kill()
	takes("all keys are served after a crash right after the start", 3*time.Second, served)
	succeed(t, list[0].Restart())
	takes("the server is back", 10*time.Second, allUp)
	list[1].Kill()
	takes("all keys are served after a crash right after a return", 3*time.Second, served)
	for _, s := range list[2:4] {
		s.Kill()
		takes("all keys are served after a further crash", 3*time.Second, served)
	}
	for _, s := range list[1:4] {
		succeed(t, s.Restart())
	}
	takes("three servers are back", 10*time.Second, allUp)
}
