package simtest

import (
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/testkit/tier"
	"ringmain/proxy"
	"ringmain/proxy/fairness"
	"ringmain/proxy/near"
	"ringmain/router"
)

// nearClusterKeys replace nearKeys in a Redis Cluster. Most of them share a hash slot, so that it takes a while to move.
var nearClusterKeys = []string{"near:{a}1", "near:{a}2", "near:{a}3", "near:{b}1", "far{a}"}

const otherProxyAddress = "10.0.2.1:6380"

// anotherProcess returns the configuration of a proxy that shares only the servers with cfg. It has no near cache.
func anotherProcess(cfg *proxy.Config, loops int) *proxy.Config {
	other := *cfg
	other.Memory, other.Peers, other.Near, other.Backends = fairness.NewMemory(1<<30, loops), &proxy.Peers{}, nil, nil
	for _, opt := range cfg.Backends {
		own := *opt
		own.Facts, own.Fence, own.Redirected = &backend.Facts{}, &backend.Fence{}, nil
		other.Backends = append(other.Backends, &own)
	}
	return &other
}

// startOtherProxy starts the proxy through which clients bypass the near cache of a cluster. It learns of moves only from
// redirects.
func (n *nearScene) startOtherProxy() {
	loop := n.w.NewLoop("other")
	core := proxy.NewCore(loop, anotherProcess(n.cores[0].Config, 1))
	n.w.Listen(otherProxyAddress, loop, func() ioloop.Handler {
		n.ids++
		return core.NewSession(n.ids, router.ByRoutes)
	})
}

// moveSlots moves hash slots until the run ends. In a quiet run, the first one takes seconds to reach a node that the proxy
// is cut off from, and the proxy gets no maps, which would empty its cache.
func (n *nearScene) moveSlots() {
	nodes := n.nodes
	if !n.quiet {
		nodes.reshard()
		return
	}
	nodes.asked, nodes.pace = true, 3*time.Second
	nodes.later(300*time.Millisecond, func() {
		slot := nodes.slots[0]
		to := (nodes.owner[slot] + 1) % len(n.servers)
		n.fault(delaysReplies, n.servers[to], n.between(0, 3*time.Second))
		nodes.move(slot, to)
	})
}

func TestReadsFromTheNearCacheOfAClusterAreNeverOlderThanPromised(t *testing.T) {
	exploreNear(t, tier.Seeds(100, 20_000), 20, func(seed uint64, trace io.Writer) (int, error) {
		stats, err := readNear(seed, trace, nearMutant{cluster: true})
		return stats.hits, err
	})
}

func TestNearCacheThatReliesOnTheReportsOfAClusterIsCaught(t *testing.T) {
	const within = 2000
	m := nearMutant{cluster: true, prepare: func(n *nearScene) {
		n.store.set = func(_ uint64, e *near.Entry) *near.Entry {
			if field(e, "reply").IsNil() { // a value's lifetime may be its TTL
				field(e, "expires").SetInt(field(e, "expires").Int() + int64(time.Minute))
			}
			return e
		}
	}}
	seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
		_, err := readNear(seed, trace, m)
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "it is too long ago") {
		t.Fatalf("not caught in %d seeds: %v", within, err)
	}
	t.Logf("seed %d: %v", seed, err)
}
