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
	// A sidecar from URLs cannot choose the name of its pool, so the group may differ.
	hasSameKeys := func(conn peers.Conn) bool {
		shown := conn.Label
		return shown.Group == label.Group || shown.Digest == label.Digest && shown.Group == groupOf(config.InlinePool, database)
	}
	conns := slices.DeleteFunc(peers.ConnsIn(list), func(conn peers.Conn) bool { return !hasSameKeys(conn) || conn.Subscribes })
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
