package fleet

import (
	"context"
	"fmt"
	"slices"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// Layout implements rerouting.Rerouter.
func (f *Fleet) Layout() state.Layout { return *f.listed.Load() }

// List returns the servers of Layout.
func (f *Fleet) List() []state.Listed { return f.Layout().Servers }

// Slot returns the server slot of a node, or -1 if the list does not have this node.
func (f *Fleet) Slot(node string) int { return state.Find(f.List(), node) }

// planFor converts a plan to the form that event loops use. The fields List and Joined are not set.
func (f *Fleet) planFor(p *state.Plan) (made *proxyservers.Plan, err error) {
	const ownKeys = 2 // the marker and the notice
	view, uses, held := p.Apply(f.refuge)
	made = rerouting.LoopPlan(f.first, uses, f.refuge, ownKeys)
	made.View, made.Held, made.ConnName = view, held, peers.DataName(f.incarnation, p.Moved)
	made.Keeping.Shared, made.Keeping.Rosters = true, p.TrustsRosters()
	made.Keeping.Layout = p.Layout(f.hashing).Stamp()
	if p.Moved > 0 { // frozen: cursors must work on all proxies, also during an upgrade
		made.Keeping.Stamp = made.Keeping.Layout
	}
	if p.Moves() {
		var next state.Layout
		next, made.NextView = p.Next(f.hashing, f.refuge)
		made.NextLayout = next.Stamp()
		made.Keeping.Seals = p.Copies
		made.Next, err = next.Listing(f.snapshot, f.scope)
	}
	return made, err
}

// Differences describes how two lists of servers differ. file is the list in the configuration of this proxy, and used is
// the list that all proxies use. If the lists have the same servers, Differences returns "". The order of the servers does
// not matter.
func Differences(file, used []state.Listed) string {
	var all []string
	used = slices.DeleteFunc(slices.Clone(used), func(s state.Listed) bool { return s.Weight == 0 })
	file = state.WithPrimariesOf(file, used)
	for _, s := range used {
		switch i := state.Find(file, s.Name); {
		case i < 0:
			all = append(all, fmt.Sprintf("%s is missing", s.Name))
		case file[i].Address != s.Address:
			all = append(all, fmt.Sprintf("%s is at %s, not %s", s.Name, s.Address, file[i].Address))
		case file[i].Replicas != s.Replicas:
			all = append(all, fmt.Sprintf("%s has the replicas %v, not %v", s.Name, s.Replicas.List(), file[i].Replicas.List()))
		case file[i].Weight != s.Weight:
			all = append(all, fmt.Sprintf("%s has weight %d, not %d", s.Name, s.Weight, file[i].Weight))
		}
	}
	for _, s := range file {
		if state.Find(used, s.Name) < 0 {
			all = append(all, fmt.Sprintf("%s is not in the list", s.Name))
		}
	}
	return some(all)
}

// compareWithFile compares the servers in the configuration with the list in use. It logs when the two lists begin to
// differ, and when they are the same again.
func (f *Fleet) compareWithFile(list []state.Listed) {
	f.compared = f.file()
	if f.compared.FromPlan {
		return
	}
	before, now := f.Differs(), Differences(f.namingIn(list).list(rerouting.ListOf(f.compared)), list)
	f.differ.Store(&now)
	if now == before {
		return
	}
	if now == "" {
		f.log.Info("the nodes in the configuration are the servers that all proxies use", "pool", f.pool)
	} else {
		f.log.Warn("the nodes in the configuration are not the servers that all proxies use", "pool", f.pool, "differences", now)
	}
}

// Differs implements rerouting.Rerouter.
func (f *Fleet) Differs() string {
	if d := f.differ.Load(); d != nil {
		return *d
	}
	return ""
}

// forgetHealth deletes the findings of the health checks about servers that have left the list. slots are their server
// slots.
func (f *Fleet) forgetHealth(slots []int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, k := range slots {
		delete(f.down, k)
		delete(f.agreed, k)
	}
}

// useList makes the event loops use a plan. If the plan has a new list of servers, useList also updates the health
// checks.
func (f *Fleet) useList(ctx context.Context, p *state.Plan) error {
	plan, err := f.planFor(p)
	if err != nil {
		return err
	}
	f.heedPatterns(ctx, p)
	grace := rerouting.AwaitTransactions(ctx, f.host, f.first, f.disturbedBy(p))
	l := p.Layout(f.hashing)
	left, err := f.host.Relist(l, func(listing *router.Listing, joined []int) {
		plan.List, plan.Joined = listing, joined
		f.host.OnLoops(ctx, func(s *proxyservers.Set) {
			s.Follow(f.scope, plan)
			s.EndGrace(grace)
			for i := range plan.Uses {
				s.ForgetMissed(f.first + i) // a fleet keeps its records in the refuges
			}
		})
	})
	if err != nil {
		return err
	}
	f.forgetHealth(left)
	f.listed.Store(&l)
	f.compareWithFile(l.Servers)
	return nil
}

// disturbedBy returns the server slots whose transactions may finish before the event loops use a plan. They do so under the permit
// for the present plan, so there are none if that ends too soon, or if commands already wait for the next one.
func (f *Fleet) disturbedBy(p *state.Plan) []int {
	present := f.applied.Load()
	if present == nil || present.Change != nil && p.Change == nil || f.permit.Left() < proxyservers.MaxGrace {
		return nil
	}
	_, before, _ := present.Apply(f.refuge)
	_, next, _ := p.Apply(f.refuge)
	announces := p.Change != nil && present.Change == nil
	return rerouting.Disturbed(before, next, announces || p.Moved != present.Moved || !rerouting.SameServers(before, next))
}

// IsOut reports whether operators see a node of the plan in use as out: the plan says so, or this proxy cannot use it. The plan can
// arrive later, above all if no server is left to carry it. Any goroutine may call it.
func (f *Fleet) IsOut(node string) bool {
	p := f.Plan()
	if p == nil {
		return false
	}
	slot := state.Find(p.List(), node)
	return slot >= 0 && (p.Servers[slot].Down != "" || f.Unusable(slot) != nil)
}

// Plan returns the plan that event loops use, or nil. Any goroutine may call it.
func (f *Fleet) Plan() *state.Plan { return f.applied.Load() }
