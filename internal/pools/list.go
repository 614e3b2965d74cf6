package pools

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/config"
	"ringmain/internal/pools/topology"
	"ringmain/proxy"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

// listOf returns the servers in the configuration of a pool.
func listOf(p *config.Pool) (list []topology.Listed) {
	for _, n := range p.Nodes {
		list = append(list, topology.Listed{Name: n.Name, Address: n.Address, Weight: n.Weight})
	}
	return list
}

// list returns the servers that event loops use. The index of a server in this list is its server slot. Any goroutine may
// call it.
func (f *fleet) list() []topology.Listed { return *f.listed.Load() }

// slot returns the server slot of a node, or -1 if the list does not have this node.
func (f *fleet) slot(node string) int { return topology.Find(f.list(), node) }

// place returns a Listing that places the pool's keys on the given servers.
func (f *fleet) place(list []topology.Listed) (*router.Listing, error) {
	return f.pools.servers().snapshot.List(f.scope, topology.Slots(list))
}

// snapshotWith returns a snapshot in which the pool has these servers.
func (f *fleet) snapshotWith(list []topology.Listed) (*router.Snapshot, error) {
	l, err := f.place(list)
	if err != nil {
		return nil, err
	}
	return f.pools.servers().snapshot.WithListing(f.scope, l), nil
}

// owner returns a function that maps a key to its owner. It assumes that the pool has the given servers. The result of the
// function is the owner's server slot.
func (f *fleet) owner(list []topology.Listed) (func(key []byte) int, error) {
	snapshot, err := f.snapshotWith(list)
	if err != nil {
		return nil, err
	}
	return func(key []byte) int { return int(snapshot.Home(f.scope, key).Server) - f.first }, nil
}

// planFor converts a plan to the form that event loops use. It also returns which servers join the pool with this plan, and
// which leave it.
func (f *fleet) planFor(p *topology.Plan) (*proxyservers.Plan, listChange, error) {
	var change listChange
	view, uses, held := p.Apply(f.cfg.RefugeDatabase)
	made := &proxyservers.Plan{View: view, First: f.first, Held: held, ConnName: topology.NamePrefix + topology.DataName(f.pools.incarnation, p.Moved)}
	for _, u := range uses {
		made.Uses = append(made.Uses, proxyservers.Use{Down: u.Down, RunID: u.RunID, Address: u.Address})
	}
	var err error
	if list := p.List(); !slices.Equal(list, f.list()) {
		change = changeOf(f.list(), list)
		if made.List, err = f.place(list); err != nil {
			return nil, change, err
		}
		for _, slot := range change.joined {
			made.Joined = append(made.Joined, f.first+slot.Index)
		}
	}
	if next, view := p.Next(f.cfg.RefugeDatabase); next != nil {
		made.NextView = view
		made.Next, err = f.place(next)
	}
	return made, change, err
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

// differences describes how two lists of servers differ. file is the list in the configuration of this proxy, and used is
// the list that all proxies use. If the lists have the same servers, differences returns "". The order of the servers does
// not matter.
func differences(file, used []topology.Listed) string {
	var all []string
	used = slices.DeleteFunc(slices.Clone(used), func(s topology.Listed) bool { return s.Weight == 0 })
	for _, s := range used {
		switch i := topology.Find(file, s.Name); {
		case i < 0:
			all = append(all, fmt.Sprintf("%s is missing", s.Name))
		case file[i].Address != s.Address:
			all = append(all, fmt.Sprintf("%s is at %s, not %s", s.Name, s.Address, file[i].Address))
		case file[i].Weight != s.Weight:
			all = append(all, fmt.Sprintf("%s has weight %d, not %d", s.Name, s.Weight, file[i].Weight))
		}
	}
	for _, s := range file {
		if topology.Find(used, s.Name) < 0 {
			all = append(all, fmt.Sprintf("%s is no longer used", s.Name))
		}
	}
	const shown = 5
	if len(all) > shown {
		all = append(all[:shown], fmt.Sprintf("and %d more", len(all)-shown))
	}
	return strings.Join(all, ", ")
}

// compareWithFile compares the servers in the configuration with the list in use. It logs when the two lists begin to
// differ, and when they are the same again.
func (f *fleet) compareWithFile(list []topology.Listed) {
	f.compared = f.file()
	before, now := f.differs(), differences(listOf(f.compared), list)
	f.differ.Store(&now)
	if now == before {
		return
	}
	if now == "" {
		f.pools.log.Info("the nodes in the configuration are the servers that all proxies use", "pool", f.pool)
	} else {
		f.pools.log.Warn("the nodes in the configuration are not the servers that all proxies use: update them", "pool", f.pool, "differences", now)
	}
}

// differs implements the interface rerouting.
func (f *fleet) differs() string {
	if d := f.differ.Load(); d != nil {
		return *d
	}
	return ""
}

// forgetHealth deletes the findings of the health checks about servers that have left the list. slots are their server
// slots.
func (f *fleet) forgetHealth(slots []int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, k := range slots {
		delete(f.down, k)
		delete(f.agreed, k)
	}
}

// useList makes the event loops use a plan. If the plan has a new list of servers, useList also updates the health
// checks.
func (f *fleet) useList(ctx context.Context, p *topology.Plan) error {
	plan, change, err := f.planFor(p)
	if err != nil {
		return err
	}
	follow := func([]int) {
		f.pools.onAllLoops(ctx, func(c *proxy.Core) {
			c.Servers.Follow(f.scope, plan)
			for i := range plan.Uses {
				c.Servers.ForgetMissed(f.first + i) // a fleet needs no records of changed keys, because it always empties a server that returns
			}
		})
	}
	if len(change.joined)+len(change.left) == 0 {
		follow(nil)
	} else {
		h := f.pools.health
		h.replaceServers(ctx, h.check(f.pool), change, "is new in the list", follow)
		f.forgetHealth(change.left)
		for _, slot := range change.joined {
			h.setStatus(f.first+slot.Index, topology.Status{Reason: "is not in use yet"})
		}
	}
	list := p.List()
	f.listed.Store(&list)
	f.compareWithFile(list)
	return nil
}
