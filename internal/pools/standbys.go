package pools

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/fleet"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
)

// Attend is fleet.Fleet.Attend for all pools. Call it around an operator's request, from any goroutine.
func (all *Pools) Attend(ctx context.Context) (done func()) {
	if all.maxMembers == 0 {
		return func() {}
	}
	var fleets []*fleet.Fleet
	for _, p := range inOrder(all.current.Load().pools) {
		if f, inFleet := p.rerouter.(*fleet.Fleet); inFleet {
			fleets = append(fleets, f)
		}
	}
	ends := make([]func(), len(fleets))
	direct.Each(all.world, fleets, func(i int) { ends[i] = fleets[i].Attend(ctx) })
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

func (h host) ClientLists(ctx context.Context, addresses []string) []string {
	lists := make([]string, len(addresses))
	direct.Each(h.all.world, addresses, func(i int) {
		lists[i], _ = h.access.Load().Words(ctx, addresses[i], "CLIENT", "LIST") // the health checks report failures
	})
	return slices.DeleteFunc(lists, func(list string) bool { return list == "" })
}

func (h host) SharedLists(addresses []string) (lists []string, asked time.Duration) {
	now := h.all.world.Clock()
	asked = now
	for _, address := range addresses {
		p := h.checks.proberAt(address)
		if p == nil {
			return nil, 0
		}
		search := p.outsiders.Load()
		if search == nil || !search.reading.IsCurrent(now) {
			return nil, 0
		}
		lists, asked = append(lists, search.reading.List), min(asked, search.reading.Asked)
	}
	return lists, asked
}

func (h host) Outsiders() []state.Outsider { return h.checks.outsiders() }
