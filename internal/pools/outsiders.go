package pools

import (
	"context"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/fleet"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology/coordination"
)

// The members of a fleet search their servers for proxies that do not follow the plan, on the connections of the health checks. This
// only informs operators. Before keys move, the coordinator searches by itself. It also uses these readings while it has nothing to decide.

// outsiderSearch is what a prober knows about outsiders. It is immutable once it is published.
type outsiderSearch struct {
	reading peers.Reading // by World.Clock
	seen    []state.Outsider
	// lasting has those that two searches in a row have seen. A sidecar needs a moment to follow a new plan.
	lasting []state.Outsider
}

// searchOutsiders is called after each successful probe, with p.mu locked.
func (h *checks) searchOutsiders(ctx context.Context, p *prober) {
	f, inFleet := h.pool.rerouter.(*fleet.Fleet)
	if !inFleet || !f.IsMember() {
		p.outsiders.Store(nil)
		return
	}
	if f.Plan() == nil || !f.Plan().UsesServers() {
		return
	}
	var before outsiderSearch
	if s := p.outsiders.Load(); s != nil {
		before = *s
	}
	list := func() (string, error) { return p.ClientList(ctx) }
	if !before.reading.Renew(h.pool.all.world.Clock(), p.Connections(ctx), list) { // the coordinator reports a refusal
		p.outsiders.Store(&before)
		return
	}
	search := &outsiderSearch{reading: before.reading, seen: coordination.OutsidersIn(before.reading.List)}
	for _, o := range search.seen {
		search.reading.Rests = false
		if slices.ContainsFunc(before.seen, o.IsSameProxy) {
			search.lasting = append(search.lasting, o)
		}
	}
	known := h.outsiders()
	p.outsiders.Store(search)
	isKnown := func(o state.Outsider) bool { return slices.ContainsFunc(known, o.IsSameProxy) }
	if news := slices.DeleteFunc(slices.Clone(search.lasting), isKnown); len(news) > 0 {
		h.pool.log.Warn(advice.DescribeOutsiders(news)+", so clients can miss keys or read old values, and no key moves. "+
			advice.OutsiderAdvice, "node", p.server.Name)
	}
}

// outsiders returns the proxies that do not follow the plan, as far as this one has searched for them.
func (h *checks) outsiders() (found []state.Outsider) {
	for slot := range h.probers {
		p := h.probers[slot].Load()
		if p == nil || h.status(slot).label() != "up" {
			continue
		}
		if search := p.outsiders.Load(); search != nil {
			found = coordination.MergeOutsiders(found, search.lasting)
		}
	}
	return found
}

// outsiderStates is checks.outsiders for operators.
func (p *pool) outsiderStates() (list []api.Outsider) {
	found := p.checks.outsiders()
	if f, inFleet := p.rerouter.(*fleet.Fleet); inFleet && !f.IsMember() {
		found = f.Outsiders()
	}
	for _, o := range found {
		list = append(list, api.Outsider(o))
	}
	return list
}
