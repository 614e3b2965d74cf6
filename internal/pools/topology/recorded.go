package topology

import "slices"

// The markers of a sole proxy and of a durable pool have the whole layout. A starting Controller serves this *recorded* layout, whatever
// the configuration says. A switch writes its markers while commands wait, so a crash can leave markers of both layouts behind.

// phase says how far a move had got when a marker was written.
type phase string

const (
	settled phase = ""
	// copying: the marker has the layout before the move.
	copying phase = "copying"
	// switching: the marker has the layout after the move. No command has used it unless all parties have this marker.
	switching phase = "switching"
)

// records reports whether the markers have the layout. In a cache of a fleet, earlier releases must be able to read them, and the notices
// have it.
func (c *Controller) records() bool {
	return c.set.Moves != nil && (!c.agreement.terms().notices || c.isDurable())
}

// addRecord adds the layout to the marker of a server.
func (c *Controller) addRecord(m *marker, server int) {
	l, slots := c.layout().compact()
	m.Layout, m.Self, m.Phase = &l, slices.Index(slots, server), c.phase
	for k, i := range slots {
		if c.phase != settled && c.servers[i].state == up {
			m.Parties = append(m.Parties, k)
		}
	}
}

// maxHops limits how often one attempt to start follows a record to other servers.
const maxHops = 5

// examineRecorded makes the recorded layout the present one, and examines its servers. The results are those of examineAll, but reached
// is also false while a durable pool cannot tell where its keys are.
func (c *Controller) examineRecorded() (seen []*findings, reached bool) {
	seen, reached = c.examineAll()
	for hops := 0; c.records(); hops++ {
		l, decided := c.findRecord(seen)
		if l == nil || !c.follow(*l) {
			c.setUndecided(reached && !decided, seen)
			return seen, reached && !(c.isUndecided() && c.isDurable())
		}
		if hops == maxHops {
			return nil, false
		}
		seen, reached = c.examineAll()
	}
	return seen, reached
}

// findRecord returns the layout to serve, or nil if it is that of the configuration. decided is false if servers that do not answer may
// know better.
func (c *Controller) findRecord(seen []*findings) (l *Layout, decided bool) {
	var latest *marker
	for _, g := range seen {
		if g != nil && g.marked && g.marker.Layout != nil && (latest == nil || g.marker.Epoch > latest.Epoch || g.marker.Epoch == latest.Epoch && g.marker.Phase == settled) {
			latest = &g.marker
		}
	}
	switch previous := c.set.Previous; {
	case previous != nil && previous.layout != nil:
		l, decided, c.followed = previous.layout, true, previous.epoch+1
	case latest == nil: // the servers that answer may all be new
		return nil, !c.isDurable() || c.set.Forced || c.operatorDecides || c.allAnswer(seen)
	default:
		l, decided = c.decide(latest, seen)
		c.followed = latest.Epoch
	}
	l = c.readdress(*l, seen)
	if l == nil || !c.isDurable() && !c.mayFollow(*l, seen) {
		c.followed = 0
		return nil, true
	}
	return l, decided
}

func (c *Controller) allAnswer(seen []*findings) bool {
	for i, g := range seen {
		if g == nil && c.servers[i].Name != "" {
			return false
		}
	}
	return true
}

// decide returns the layout that clients have used last. latest is the marker with the highest epoch.
func (c *Controller) decide(latest *marker, seen []*findings) (l *Layout, decided bool) {
	if latest.Phase == settled {
		return latest.Layout, true
	}
	c.epoch = max(c.epoch, latest.Epoch+1) // a server that does not answer can have the marker of the switch
	answering := map[string]bool{}
	for i, g := range seen {
		if g == nil {
			continue
		}
		answering[c.servers[i].Address], answering[g.marker.self().Address] = true, true
		// A server that was restarted may have loaded an earlier marker.
		if m := &g.marker; g.hasValidMarker() && m.Phase == copying && m.Incarnation == latest.Incarnation && latest.hasParty(m.self()) {
			return m.Layout, true
		}
	}
	return latest.Layout, c.set.Forced || c.operatorDecides || !slices.ContainsFunc(latest.Parties, func(k int) bool { return !answering[latest.Layout.Servers[k].Address] })
}

// readdress returns a recorded layout with the addresses at which its servers have turned up. It returns nil if these servers are mere
// copies of a part of another pool, whose other servers must be left alone.
func (c *Controller) readdress(l Layout, seen []*findings) *Layout {
	recorded, found := l.Servers, make([]bool, len(l.Servers))
	l.Servers = slices.Clone(recorded)
	genuine := c.set.Previous != nil
	for _, atHome := range []bool{true, false} {
		for i, g := range seen {
			if g == nil || !g.marked || g.marker.Layout == nil {
				continue
			}
			self, address := g.marker.self(), c.servers[i].Address
			k := slices.IndexFunc(recorded, func(s Listed) bool { return s.Address == self.Address })
			if k >= 0 && !found[k] && atHome == (address == self.Address) {
				l.Servers[k].Address, found[k], genuine = address, true, genuine || atHome || g.hasValidMarker()
			}
		}
	}
	for k, s := range l.Servers {
		taken := !found[k] && slices.ContainsFunc(l.Servers, func(other Listed) bool { return other != s && other.Address == s.Address })
		if taken || !genuine && !found[k] {
			return nil
		}
	}
	return &l
}

// mayFollow reports whether a cache moves its keys from a recorded layout to that of the configuration. It does not if it has chosen to
// forget them, or if a new server has data, about which an operator must decide.
func (c *Controller) mayFollow(l Layout, seen []*findings) bool {
	for i, g := range seen {
		isNew := !hasAddress(l.Servers, c.servers[i].Address)
		if g != nil && isNew && g.data && !g.marker.hasOnlyCopies() {
			return false
		}
	}
	return !c.set.Moves.Forgets() || l.Reaches(c.layout())
}

// follow makes a recorded layout the present one, and reports whether this has changed anything.
func (c *Controller) follow(l Layout) (changed bool) {
	next, err := l.InSlotsOf(c.list(), c.set.Slots)
	if err == nil {
		_, err = c.set.Owner(next)
	}
	if err != nil {
		c.set.Log.Error("the record of the servers cannot be used", "pool", c.set.Pool, "cause", err)
		c.followed = 0
		return false
	}
	next = c.agreement.arrange(next)
	if next.Equal(c.layout()) {
		return false
	}
	lists := c.world.(Lists)
	for i, s := range next.Servers {
		if c.makeSlot(i); c.servers[i].Address != s.Address {
			c.servers[i] = server{state: unserved, reason: unused}
			lists.Connect(i, s)
		}
		c.servers[i].Listed, c.servers[i].vacated = s, slices.Contains(next.Vacated, i)
	}
	c.hashing, c.order = next.Hashing, next.Order
	return true
}

const undecidedReason = "is not in use, because the servers that do not answer may know better where the keys are. " +
	"Bring them back, or accept old values and lost keys with: ringmain adopt "

// setUndecided says whether a start cannot tell where the keys are.
func (c *Controller) setUndecided(undecided bool, seen []*findings) {
	if undecided && c.isDurable() {
		if !c.isUndecided() {
			c.set.Log.Error("the pool waits: it "+undecidedReason+c.set.Pool, "pool", c.set.Pool)
		}
		for i, g := range seen {
			if g != nil {
				c.servers[i].reason = undecidedReason + c.set.Pool
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.undecided = undecided
}

func (c *Controller) isUndecided() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.undecided
}

// revoke replaces the markers of a switch that has not taken effect. A server that does not confirm this goes out: if clients wrote
// there, a later start could still take the switch for complete.
func (c *Controller) revoke() {
	c.epoch++
	for i := range c.servers {
		if s := &c.servers[i]; s.state == up && c.writeMarker(i, c.epoch) != nil {
			s.state, s.reason, s.since = unserved, "has not confirmed its marker", c.world.Now()
			c.beginRecord(s)
			c.publishStatus(i)
		}
	}
}

// self returns the entry of the marker's own server in its layout, or the zero Listed.
func (m *marker) self() Listed {
	if m.Layout == nil {
		return Listed{}
	}
	return m.Layout.Servers[m.Self]
}

// hasOnlyCopies reports whether no key belonged to the marker's server, so that all its keys are copies or leftovers.
func (m *marker) hasOnlyCopies() bool {
	return m.Layout != nil && m.Phase != switching && !m.Layout.hasKeys(m.Self)
}

func (m *marker) hasParty(s Listed) bool {
	return slices.ContainsFunc(m.Parties, func(k int) bool { return m.Layout.Servers[k].Address == s.Address })
}

// HasOnlyCopies reports whether a server with this value of MarkerKey has no keys but those that a move has left behind.
func HasOnlyCopies(text, pool string) bool {
	m, _ := readMarker(text, pool)
	return m.hasOnlyCopies()
}
