package integration

import (
	"slices"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// countAtOnce returns how many of some keys exist, with one command.
func countAtOnce(t *testing.T, d *deployed, keys []string) int {
	t.Helper()
	args := []any{"EXISTS"}
	for _, key := range keys {
		args = append(args, key)
	}
	n, _ := execute(t, d.Server, args...).(int64)
	return int(n)
}

// Each machine has a member, a primary, and the replica of the machine before. One has the coordinator, and stays down.
func TestCompleteNodeServesAfterAPowerCutThatCostsAMachine(t *testing.T) {
	alwaysWithBothTopologies(t, func(t *testing.T, proxies proxyCount) {
		p := newReplicated(t, []int{2, 2, 2}, appendOnly...).start(currentProgram(t), proxies)
		p.awaitCounting()
		storePlain(t, p.Addr())
		primary, _ := p.pair(p.nodes[1])
		keys := keysOnServers(t, []*redistest.Server{primary.Server}, 0)
		lostPrimary, _ := p.pair(p.nodes[0])
		_, lostReplica := p.pair(p.nodes[2])
		lost := []*nodeServer{lostPrimary, lostReplica}
		var lostMember *deployed
		if proxies == fourProxies {
			lostMember = p.coordinator()
		}

		p.killProxies()
		p.crashServers()
		for _, s := range p.allServers() {
			if !slices.Contains(lost, s) {
				succeed(t, s.Restart())
				succeed(t, s.relay.Up())
			}
		}
		for _, d := range p.proxies {
			if d != lostMember {
				succeed(t, d.Restart())
			}
		}
		for _, d := range p.present() {
			d.await("node b acknowledges a write", func() bool { _, err := d.Do("SET", keys[0], keys[0]); return err == nil })
			expectEqual(t, "the keys of node b", countAtOnce(t, d, keys), len(keys))
		}

		for _, s := range lost {
			succeed(t, s.Restart())
			succeed(t, s.relay.Up())
		}
		p.awaitInSync()
		expectEqual(t, "all keys", countPlain(t, p.last().Addr()), plainKeys)
	})
}
