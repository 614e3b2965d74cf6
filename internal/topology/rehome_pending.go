package topology

import (
	"slices"

	"ringmain/internal/move"
	"ringmain/internal/state"
)

// The strays that ringmain rehome was asked for, and has not brought home, are *pending*. An operator who then runs clean means the
// conflicts, so clean spares them. The markers name them by their nodes, see state.Pending.

// isPending reports whether the strays on one server that belong to another are pending.
func (c *Controller) isPending(source, home int) bool {
	p := c.sweeper.pending
	return slices.Contains(p.Sources, c.nameHash(source)) || slices.Contains(p.Homes, c.nameHash(home))
}

// nameHash stands for a node in an Annex, whose separators a name can contain.
func (r *roster) nameHash(i int) string { return state.ShortHash(r.servers[i].Name) }

// allPending returns the Pending of a run that has not got through.
func (c *Controller) allPending() (p state.Pending) {
	for i := range c.servers {
		if c.servers[i].Name != "" {
			p.Sources = append(p.Sources, c.nameHash(i))
		}
	}
	return p
}

// pendingAfter returns the Pending of a run that has got through: that of the nodes that were out.
func pendingAfter(found *move.Strays) (p state.Pending) {
	for _, home := range found.Homes {
		if home.Out {
			p.Homes = append(p.Homes, state.ShortHash(home.Node))
		}
	}
	for _, node := range found.Unsearched {
		p.Sources = append(p.Sources, state.ShortHash(node))
	}
	return p
}

// storePending writes the markers after a change of the pending or released strays. After an error, inspect tries again.
func (c *Controller) storePending() error {
	if err := c.confirmMarkers(c.inUse()); err != nil { // a new marker would hide a loss
		return err
	}
	return c.markOthers(-1, c.epoch)
}

// withdrawRehome takes back what earlier runs of rehome have asked for.
func (c *Controller) withdrawRehome() error {
	c.sweeper.pending = state.Pending{}
	for i := range c.servers {
		c.servers[i].released = false
	}
	return c.storePending()
}

// learnPending takes the pending strays from the markers that are as new as newest. They differ if a proxy has ended while it wrote them.
func (c *Controller) learnPending(seen []*findings, newest *state.Marker) {
	p := state.Pending{Homes: newest.Awaited} // all that a marker of 0.5.0 has
	for _, g := range seen {
		if g != nil && g.marked && g.marker.ID == newest.ID && g.marker.Epoch == newest.Epoch {
			p = p.With(g.marker.Pending)
		}
	}
	c.sweeper.pending = p
}

// settlePending forgets the nodes that are known to have no pending strays, so that clean does not spare later ones.
func (c *Controller) settlePending() {
	p := &c.sweeper.pending
	if p.IsZero() {
		return
	}
	var sources, homes []string // of the strays that may exist
	areKnown := true
	for i := range c.servers {
		s := &c.servers[i]
		isKnown := s.state == up && !s.needsSweep()
		if s.Name == "" || isKnown && s.strays == 0 {
			continue
		}
		sources = append(sources, c.nameHash(i))
		areKnown = areKnown && isKnown
		for home := range s.strayHomes {
			homes = append(homes, c.nameHash(home))
		}
	}
	p.Sources = onlyAmong(p.Sources, sources)
	if areKnown {
		p.Homes = onlyAmong(p.Homes, homes)
	}
}

func onlyAmong(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return !slices.Contains(others, s) })
}
