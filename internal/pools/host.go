package pools

import (
	"cmp"
	"context"

	"ringmain/health"
	"ringmain/internal/config"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// hostPool implements rerouting.Pool.
type hostPool struct {
	all    *Pools
	name   string
	cfg    *config.Pool
	first  int
	listed []topology.Listed
}

func (p *hostPool) Count() int { return len(p.all.loops) }

func (p *hostPool) OnLoops(ctx context.Context, f func(*proxyservers.Set)) {
	p.all.onAllLoops(ctx, func(c *proxy.Core) { f(&c.Servers) })
}

func (p *hostPool) Await(ctx context.Context, f func(*proxyservers.Set, func())) {
	p.all.drainLoops(ctx, func(c *proxy.Core, done func()) { f(&c.Servers, done) })
}

func (p *hostPool) Config() *config.Pool { return cmp.Or(p.all.cfg().Pools[p.name], p.cfg) }

func (p *hostPool) Relist(ctx context.Context, list []topology.Listed, commit func(joined []int)) (left []int) {
	change, h := changeOf(p.listed, list), p.all.health
	p.listed = list
	h.replaceServers(ctx, h.check(p.name), change, "is new in the list", commit)
	for _, slot := range change.joined {
		p.SetStatus(slot.Index, topology.Status{Reason: "is not in use yet"})
	}
	return change.left
}

func (p *hostPool) Status(server int) topology.Status {
	s := p.all.health.states()[p.first+server]
	return topology.Status{InUse: s.State == health.Up, Rerouted: s.rerouted, Reason: s.Reason, Since: s.Since}
}

func (p *hostPool) SetStatus(server int, s topology.Status) {
	p.all.health.setStatus(p.first+server, s)
}

func (p *hostPool) Ask(ctx context.Context, address string) topology.Process {
	return p.all.asker(ctx, p.name, p.cfg, p.all.servers().certificates[p.name])(address)
}

// changeOf compares two lists of a pool's servers, and returns which servers have joined and left the pool. If the name or
// the address in a server slot has changed, one server has left and another one has joined. If only the weight has changed,
// it is still the same server.
func changeOf(before, after []topology.Listed) (c listChange) {
	at := func(list []topology.Listed, i int) topology.Listed {
		if i >= len(list) {
			return topology.Listed{}
		}
		s := list[i]
		s.Weight = 0
		return s
	}
	for i := range max(len(before), len(after)) {
		was, is := at(before, i), at(after, i)
		if was == is {
			continue
		}
		if was.Name != "" {
			c.left, c.leftNames = append(c.left, i), append(c.leftNames, was.Name)
		}
		if is.Name != "" {
			c.joined = append(c.joined, router.Slot{Index: i, Name: is.Name, Address: is.Address})
		}
	}
	return c
}
