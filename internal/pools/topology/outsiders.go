package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/pools/move"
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

// IsSameProxy ignores the addresses, because health checks change their ports every few seconds.
func (o Outsider) IsSameProxy(other Outsider) bool { return o.Name == other.Name }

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

// isPlanned reports whether the connection is from a proxy that has had a plan.
func (c *listedConn) isPlanned() bool {
	_, rest, ok := c.process()
	return ok && strings.HasPrefix(rest, "@")
}

// isUnplanned reports whether the connection was opened without a plan.
func (c *listedConn) isUnplanned() bool {
	_, _, ok := c.process()
	return ok && !c.isPlanned()
}

// OutsidersIn returns one connection of each outsider in the reply to CLIENT LIST.
func OutsidersIn(clientList string) (found []Outsider) {
	conns := connsIn(clientList)
	settled := map[string]bool{} // the proxies that follow, or are in found
	for _, conn := range conns {
		if name, _, _ := conn.process(); conn.isPlanned() {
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
	return slices.CompactFunc(all, Outsider.IsSameProxy)
}

// OutsiderAdvice says what to do about outsiders.
const OutsiderAdvice = "A proxy from URLs follows by itself from 0.4.0 on, or its status says why not. Upgrade it, " +
	"give it topology.store: follow, or stop it"

// DescribeOutsiders returns a clause that names the first of some outsiders.
func DescribeOutsiders(list []Outsider) string {
	const shown = 5
	if len(list) == 1 {
		return fmt.Sprintf("proxy %v does not follow the plan", list[0])
	}
	var names []string
	for _, o := range list[:min(shown, len(list))] {
		names = append(names, o.String())
	}
	if more := len(list) - shown; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("%d proxies do not follow the plan (%s)", len(list), strings.Join(names, ", "))
}

// findOutsiders finds none, because checkAlone refuses any other proxy.
func (*sole) findOutsiders() ([]Outsider, error) { return nil, nil }

func (a *fleet) findOutsiders() (found []Outsider, err error) {
	if a.set.Outsiders == nil {
		return nil, nil
	}
	c := a.c
	for _, i := range c.inUse() {
		list, err := c.callString(i, homeDatabase, "CLIENT", "LIST")
		if err != nil {
			return found, fmt.Errorf("node %q: %w", c.servers[i].Name, err)
		}
		found = MergeOutsiders(found, a.set.Outsiders(list))
	}
	return found, nil
}

// refuseOutsiders returns a Refusal if there are any.
func (c *Controller) refuseOutsiders() error {
	found, err := c.agreement.findOutsiders()
	if len(found) > 0 {
		return refusal("no key moves while " + DescribeOutsiders(found) + ". " + OutsiderAdvice)
	}
	return err
}

// errOutsiders ends an attempt that has met outsiders. It does not count, and the next one waits for them.
var errOutsiders = errors.New("a proxy that does not follow the plan was connected")

// outsiderPause is the time between two searches while a move waits for outsiders.
const outsiderPause = time.Second

// allFollow reports whether no outsider is connected. Otherwise, it tells operators what the move waits for. A server that does not
// answer is left to the next steps, which end with checkFollowers.
func (m *plannedMove) allFollow() bool {
	c := m.c
	if c.world.Now().Before(m.searchOutsiders) {
		return false
	}
	found, _ := c.agreement.findOutsiders()
	if len(found) > 0 {
		m.searchOutsiders = c.world.Now().Add(outsiderPause)
	}
	if slices.EqualFunc(found, m.outsiders, Outsider.IsSameProxy) {
		return len(found) == 0
	}
	m.outsiders = found
	note := ""
	if len(found) > 0 {
		note = "no key moves while " + DescribeOutsiders(found) + ". " + OutsiderAdvice + ". The move then goes on by itself"
		c.set.Log.Warn(note, "pool", c.set.Pool, "change", m.what)
	} else {
		c.set.Log.Info("the move goes on, because all proxies follow the plan", "pool", c.set.Pool, "change", m.what)
	}
	c.set.Moves.Board.Update(func(s *move.Status) { s.Note = note })
	return len(found) == 0
}

// awaitFollowers returns nil if no outsider is connected. After a wait, it returns errOutsiders, because the servers may have changed.
// A move without keys cannot be cancelled, so it is refused instead.
func (m *plannedMove) awaitFollowers() error {
	if !m.keeps {
		if err := m.c.refuseOutsiders(); errors.As(err, new(Refusal)) {
			return err
		}
		return nil
	}
	if m.allFollow() {
		return nil
	}
	if m.c.intent != nil {
		m.c.agreement.commitRequests() // the wait can outlast this coordinator
	}
	return cmp.Or(m.tendUntil(m.allFollow), errOutsiders)
}

// checkFollowers is the last search before a switch, while commands wait.
func (m *plannedMove) checkFollowers() error {
	err := m.c.refuseOutsiders()
	if m.keeps && errors.As(err, new(Refusal)) {
		return errOutsiders
	}
	return err
}
