package topology

import (
	"slices"

	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// maxHops limits how often one attempt to start follows a record to other servers.
const maxHops = 5

// examineRecorded makes the recorded layout the present one, and examines its servers. The results are those of examineAll, but reached
// is also false while a durable pool cannot tell where its keys are.
func (u *startup) examineRecorded() (seen []*findings, reached bool) {
	c := u.c
	seen, reached = u.examineAll()
	if seen == nil {
		return nil, false
	}
	o := u.findRetired(seen)
	u.setObstacle(o)
	if o != nil {
		return nil, false
	}
	switch record, isSilent := u.findKeptRecord(seen); {
	case isSilent:
		u.setUndecided(true, seen)
		return seen, false
	case record != nil && u.follow(*record.Layout):
		seen, reached = u.examineAll()
	}
	for hops := 0; c.records() && seen != nil; hops++ {
		l, decided := u.findRecord(seen)
		if l == nil || !u.follow(*l) {
			u.setUndecided(reached && !decided, seen)
			return seen, reached && !(u.undecided.Load() && c.isDurable())
		}
		if hops == maxHops {
			return nil, false
		}
		seen, reached = u.examineAll()
	}
	return seen, reached
}

// findRecord returns the layout to serve, or nil if it is that of the configuration. decided is false if servers that do not answer may
// know better.
func (u *startup) findRecord(seen []*findings) (l *state.Layout, decided bool) {
	c := u.c
	latest := c.newestMarker(seen)
	mayBeginAnew := !c.isDurable() || c.set.Forced || u.operatorDecides || u.allAnswer(seen)
	switch previous := c.set.Previous; {
	case previous != nil && previous.layout != nil:
		l, decided, u.followed = previous.layout, true, previous.epoch+1
	case latest == nil: // the servers that answer may all be new
		return nil, mayBeginAnew
	default:
		latest = u.preferNote(latest, seen)
		l, decided = u.decide(latest, seen)
		u.followed = latest.Epoch
	}
	recorded := *l
	l = u.readdress(recorded, seen)
	if l == nil && c.isDurable() { // a dump on the wrong server does not cancel what the others have recorded
		l = u.readdress(recorded, u.withoutDumps(seen))
	}
	if l == nil || !c.isDurable() && !u.mayFollow(*l, seen) {
		u.followed = 0
		if !c.isDurable() {
			c.useRule(c.layout().WithAnchorOf(recorded))
		}
		return nil, mayBeginAnew || c.set.Previous != nil || u.found != nil // beside mere dumps, a silent server may have the only record
	}
	return l, decided
}

// preferNote returns the note of a retired server if it is newer than the latest marker of a durable pool, and else that marker. The marker
// is then from a backup, and the note knows where the retired server's keys are.
func (u *startup) preferNote(latest *state.Marker, seen []*findings) *state.Marker {
	c := u.c
	own := latest.Node().Address
	for _, g := range seen {
		if g == nil || !g.retired || !c.isDurable() {
			continue
		}
		note := g.record
		if note.ID != "" && note.ID == latest.ID && note.Epoch > latest.Epoch && note.Layout != nil && note.Identity().Has(own) {
			latest = note
			c.epoch = max(c.epoch, note.Epoch)
		}
	}
	return latest
}

func (u *startup) allAnswer(seen []*findings) bool {
	c := u.c
	for i, g := range seen {
		if g == nil && c.servers[i].Name != "" {
			return false
		}
	}
	return true
}

// decide returns the layout that clients have used last. latest is the marker with the highest epoch.
func (u *startup) decide(latest *state.Marker, seen []*findings) (l *state.Layout, decided bool) {
	c := u.c
	if latest.Phase == state.Settled {
		return latest.Layout, true
	}
	c.epoch = max(c.epoch, latest.Epoch+1) // a server that does not answer can have the marker of the switch
	answering := map[string]bool{}
	for i, g := range seen {
		if g == nil {
			continue
		}
		for _, address := range slices.Concat(c.servers[i].Servers(), g.marker.Node().Servers()) {
			answering[address] = true
		}
		// A server that was restarted may have loaded an earlier marker.
		if m := &g.marker; g.hasValidMarker() && m.Phase == state.Copying && m.Incarnation == latest.Incarnation && latest.HasParty(m.Node()) {
			return m.Layout, true
		}
	}
	return latest.Layout, c.set.Forced || u.operatorDecides || !slices.ContainsFunc(latest.Parties, func(k int) bool { return !answering[latest.Layout.Servers[k].Address] })
}

// readdress returns a recorded layout with the addresses at which its servers have turned up. It returns nil if these servers are mere
// copies of a part of another pool, whose other servers must be left alone.
func (u *startup) readdress(l state.Layout, seen []*findings) *state.Layout {
	c := u.c
	recorded, found := l.Servers, make([]bool, len(l.Servers))
	l.Servers = slices.Clone(recorded)
	genuine := c.set.Previous != nil
	for _, atHome := range []bool{true, false} {
		for i, g := range seen {
			if g == nil || !g.marked || g.marker.Layout == nil {
				continue
			}
			self, address := g.marker.Node(), c.servers[i].Address
			k := slices.IndexFunc(recorded, func(s state.Listed) bool { return s.Overlaps(self) })
			if k >= 0 && !found[k] && atHome == self.Has(address) {
				l.Servers[k] = l.Servers[k].FoundAt(c.servers[i].Listed)
				found[k] = true
				genuine = genuine || atHome || g.hasValidMarker()
			}
		}
	}
	for k, s := range l.Servers {
		taken := !found[k] && slices.ContainsFunc(l.Servers, func(other state.Listed) bool { return other != s && other.Address == s.Address })
		if taken || !genuine && !found[k] {
			return nil
		}
	}
	return &l
}

// withoutDumps returns the findings, with nil for the servers whose markers were copied there from other addresses.
func (u *startup) withoutDumps(seen []*findings) []*findings {
	originals := slices.Clone(seen)
	for i, g := range seen {
		if g != nil && !g.isOriginal(u.c.servers[i].Address) {
			originals[i] = nil
		}
	}
	return originals
}

// mayFollow reports whether a cache moves its keys from a recorded layout to that of the configuration. It does not if it has chosen to
// forget them, or if a new server has data, about which an operator must decide.
func (u *startup) mayFollow(l state.Layout, seen []*findings) bool {
	c := u.c
	for i, g := range seen {
		isNew := !state.HasAddress(l.Servers, c.servers[i].Address)
		if g != nil && isNew && g.candidate().Admission() != Admitted {
			return false
		}
	}
	return !c.set.Moves.Forgets() || l.Reaches(c.layout().WithDatabases(l.Databases))
}

// follow makes a recorded layout the present one, and reports whether this has changed anything.
func (u *startup) follow(l state.Layout) (changed bool) {
	c := u.c
	next, err := l.InSlotsOf(c.list(), c.set.Slots)
	if err == nil {
		_, err = c.owners.of(next)
	}
	if err != nil {
		c.set.Log.Error("the record of the servers cannot be used", "pool", c.set.Pool, "cause", err)
		u.followed = 0
		return false
	}
	next = c.agreement.arrange(next)
	next.Databases = u.databasesOf(l)
	for i := range next.Servers {
		if !c.isDurable() {
			next.Servers[i].Replicas = ""
		}
	}
	if next.Equal(c.layout()) {
		return false
	}
	for i, s := range next.Servers {
		if c.makeSlot(i); c.servers[i].Address != s.Address {
			c.servers[i] = server{state: unserved, condition: state.Condition{Code: state.NotInUseYet}}
			c.world.Connect(i, s)
		}
		c.servers[i].Listed, c.servers[i].vacated = s, slices.Contains(next.Vacated, i)
		if s.Replicas == "" {
			c.servers[i].node = nil
			c.servers[i].replication = nil
		}
	}
	c.useRule(next)
	return true
}

// setUndecided says whether a start cannot tell where the keys are.
func (u *startup) setUndecided(undecided bool, seen []*findings) {
	c := u.c
	if undecided && c.isDurable() {
		why := state.Condition{Code: state.LayoutUndecided}
		first := state.Condition{Code: why.Code, MayReturn: true} // the silence has only begun
		for i, g := range seen {
			if s := &c.servers[i]; g == nil && s.condition.Code == state.NewWithSavedRole { // its servers do answer
				why = s.condition.AsCauseOf(state.NodeWaits)
				why.Node = s.Name
				first = why
			}
		}
		if !u.undecided.Load() {
			c.set.Log.Error(advice.PoolWaits(advice.Subject{Pool: c.set.Pool}, first), "pool", c.set.Pool)
		}
		for i, g := range seen {
			if g != nil {
				c.servers[i].condition = why
			}
		}
	}
	u.undecided.Store(undecided)
}
