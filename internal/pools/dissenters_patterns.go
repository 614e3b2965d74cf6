package pools

import (
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/fleet/patterns"
	"ringmain/internal/peers"
	"ringmain/internal/pools/follow"
)

// addOtherPatterns adds the proxies that place keys as this one does, but keep others on quorums. The first parameters are those of
// takeCensus. Releases up to 0.6.0 show no patterns in their labels, so a proxy without any only counts if its badge differs from
// placement. If that is "", the list has only proxies that have counted before. database is the pool's.
func (c *census) addOtherPatterns(list, own string, label peers.Label, database int, placement string) {
	conns, badges := peers.ConnsIn(list), follow.BadgesIn(list, "")
	// A sidecar from URLs cannot choose the name of its pool, so the group may differ.
	hasSameKeys := func(conn peers.Conn) bool {
		shown := conn.Label
		return shown.Group == label.Group || shown.Digest == label.Digest && shown.Group == groupOf(config.InlinePool, database)
	}
	conns = slices.DeleteFunc(conns, func(conn peers.Conn) bool { return !hasSameKeys(conn) || conn.Subscribes })
	isDone := map[string]bool{own: true}
	for _, conn := range c.dissenters {
		isDone[conn.Name] = true
	}
	for _, conn := range conns {
		name := conn.Process()
		badge, hasBadge := badges[conn.Owner]
		shown := conn.Label.Patterns
		if shown == label.Patterns || shown == "" && placement != "" && (!hasBadge || badge.Placement == placement) {
			isDone[name] = true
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
