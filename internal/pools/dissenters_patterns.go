package pools

import (
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/peers"
)

// addOtherPatterns adds the proxies that place keys as this one does, but keep others on quorums. The first parameters are those of
// takeCensus. database is the pool's.
func (c *census) addOtherPatterns(list, own string, label peers.Label, database int) {
	conns := slices.DeleteFunc(peers.ConnsIn(list), func(conn peers.Conn) bool { return !isOfSamePool(conn.Label, label, database) || conn.Subscribes })
	isDone := map[string]bool{own: true}
	for _, conn := range c.dissenters {
		isDone[conn.Name] = true
	}
	for _, conn := range conns {
		if conn.Label.Patterns == label.Patterns {
			isDone[conn.Process()] = true
		}
	}
	for _, conn := range conns {
		if name := conn.Process(); !isDone[name] && len(c.dissenters) < maxDissenters {
			isDone[name] = true
			c.dissenters, c.byPatterns = append(c.dissenters, dissenter{conn.ID, name, conn.Address}), append(c.byPatterns, name)
		}
	}
}

// isOfSamePool reports whether another proxy's label is meant to have the keys of a pool's own one. database is the pool's. A sidecar from
// URLs may have the default name for its pool, so the group may differ.
func isOfSamePool(shown, own peers.Label, database int) bool {
	return shown.Group == own.Group || shown.Digest == own.Digest && shown.Group == groupOf(config.InlinePool, database)
}

// showPatterns renews the labels if a reload has changed the patterns.
func (all *Pools) showPatterns(c *Change) {
	if all.loops.ctx.Err() != nil || patterns.FileOf(c.from.Config, nil).Digest() == all.patterns.File().Digest() {
		return
	}
	for _, p := range inOrder(all.current.Load().pools) {
		if p.Config().UsesListedServers() {
			p.relabel(p.watching.ctx)
		}
	}
}
