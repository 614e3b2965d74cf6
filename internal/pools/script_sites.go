package pools

import (
	"context"
	"maps"
	"sync"
	"time"

	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/proxy/scripts"
)

// A script that forms the names of its keys finds them on its own server, where they count as strays. A guard reports only the first
// such key of a call, so rehome spares all strays of that node. Other proxies and later processes learn of it from a cost.Note.

// siteDays is for how many days a scripts.Site counts. A queue can lie idle for much longer than cost.Recent.
const siteDays = 30

// siteMemory has the sites that this process has seen. The zero value is ready. Any goroutine may use it.
type siteMemory struct {
	mu   sync.Mutex
	uses map[scripts.Site]siteUse
}

// siteUse says when a site was last seen, and when its note was last written.
type siteUse struct{ seen, noted time.Time }

// add adds sites, and forgets those older than siteDays.
func (m *siteMemory) add(sites map[scripts.Site]bool, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.uses == nil {
		m.uses = map[scripts.Site]siteUse{}
	}
	maps.DeleteFunc(m.uses, func(_ scripts.Site, u siteUse) bool { return now.Sub(u.seen) > siteDays*24*time.Hour })
	for site := range sites {
		m.uses[site] = siteUse{seen: now, noted: m.uses[site].noted}
	}
}

func (m *siteMemory) get(site scripts.Site) (u siteUse, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	u, known = m.uses[site]
	return u, known
}

func (m *siteMemory) setNoted(site scripts.Site, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.uses[site] = siteUse{seen: m.uses[site].seen, noted: now}
}

// leaveSiteNotes writes the notes that are due. Replicas get them, too, because Redis does not replicate its script cache.
func (p *pool) leaveSiteNotes(ctx context.Context) {
	memory, now := &p.all.together.sites, p.all.world.Now()
	for slot, node := range p.rerouter.Layout().Servers {
		site := scripts.Site{Pool: p.name, Node: node.Name}
		u, known := memory.get(site)
		if !known || now.Sub(u.noted) < noteInterval || p.checks.status(slot).label() != "up" {
			continue
		}
		if err := cost.ScriptSite(p.name, node.Name).Write(ctx, p.access.Load(), node.Servers(), u.seen); err != nil {
			p.log.Debug("a server has not taken the note that scripts may use its strays", "node", node.Name, "cause", err)
		}
		if ctx.Err() == nil {
			memory.setNoted(site, now)
		}
	}
}

// scriptSites returns the nodes of a durable pool whose strays a script may use. A node that is up counts if it does not answer.
func (p *pool) scriptSites(ctx context.Context) (names []string) {
	p.all.takePairs()
	nodes := p.rerouter.Layout().Servers
	isSite := make([]bool, len(nodes))
	direct.Each(p.all.world, nodes, func(slot int) {
		node := nodes[slot]
		if node.Weight == 0 { // no script runs there
			return
		}
		if _, isSite[slot] = p.all.together.sites.get(scripts.Site{Pool: p.name, Node: node.Name}); isSite[slot] {
			return
		}
		found, err := cost.ScriptSite(p.name, node.Name).Read(ctx, p.access.Load(), node.Servers(), p.all.world.Now(), siteDays)
		isSite[slot] = found || err != nil && p.checks.status(slot).label() == "up"
	})
	for slot, node := range nodes {
		if isSite[slot] {
			names = append(names, node.Name)
		}
	}
	return names
}

// awaitNotes gives the other proxies of a fleet the time to write notes about the scripts that have run so far.
func (all *Pools) awaitNotes(ctx context.Context) {
	if all.cfg().Topology.Shared() {
		all.world.Wait(ctx, pairsInterval+pairsInterval/2, nil)
	}
}
