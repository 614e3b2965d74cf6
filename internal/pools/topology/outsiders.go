package topology

import (
	"slices"
	"strings"
)

// An *outsider* is a proxy that uses the servers of a fleet without following its plan. It is recognised by the names of its
// connections: those of a follower that have its incarnation also have the @ of DataName.

// Outsider is a connection of such a proxy.
type Outsider struct {
	// Name is that of the connection, up to the end of the incarnation. Address is where the server sees it come from.
	Name, Address string
}

// String names the proxy for operators.
func (o Outsider) String() string { return o.Name + " at " + o.Address }

// process returns the name of the connection up to the end of its incarnation, and the rest. ok is false if it has none.
func (c *listedConn) process() (name, rest string, ok bool) {
	after, ours := strings.CutPrefix(c.name, NamePrefix)
	rest = strings.TrimLeft(after, "0123456789abcdef")
	ok = ours && len(rest) < len(after) && (rest == "" || strings.ContainsAny(rest[:1], ":.@"))
	return strings.TrimSuffix(c.name, rest), rest, ok
}

// showsBadge reports whether the connection is for the health checks of a pool that is not managed, see package follow.
func (c *listedConn) showsBadge() bool {
	_, rest, ok := c.process()
	return ok && strings.HasPrefix(rest, ":")
}

// isUnplanned reports whether the connection was opened without a plan.
func (c *listedConn) isUnplanned() bool {
	_, rest, ok := c.process()
	return ok && !strings.HasPrefix(rest, "@")
}

// OutsidersIn returns one connection of each outsider in the reply to CLIENT LIST.
func OutsidersIn(clientList string) (found []Outsider) {
	conns := connsIn(clientList)
	settled := map[string]bool{} // the proxies that follow, or are in found
	for _, conn := range conns {
		if name, _, ok := conn.process(); ok && !conn.isUnplanned() {
			settled[name] = true
		}
	}
	for _, conn := range conns {
		name, _, _ := conn.process()
		if conn.isUnplanned() && !conn.subscribes && !settled[name] { // subscriptions keep the names from before a plan
			settled[name] = true
			found = append(found, Outsider{name, conn.address})
		}
	}
	return found
}

// MergeOutsiders returns each proxy in the lists once, in the order of their names.
func MergeOutsiders(lists ...[]Outsider) []Outsider {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b Outsider) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(all, func(a, b Outsider) bool { return a.Name == b.Name })
}
