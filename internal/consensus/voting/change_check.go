package voting

import (
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/consensus/terms"
)

// This file has the checks of Change.Plan on what the servers store.

// checkCopy returns an error if the next server of a seat has got its data from the former one, which has gone on voting since.
func (c Change) checkCopy(former, next Surveyed, seat int, force bool) error {
	if next.Inspection == nil || next.IsSameProcess(former.Inspection) {
		return nil
	}
	const advice = "empty it (FLUSHALL), and Ringmain fills it from the others"
	switch id := next.identity(); {
	case id.Nodes != c.From.Nodes || id.Index != seat:
		return nil
	case former.Inspection != nil && former.IsSuperseded(next.Inspection) && !next.IsSuperseded(former.Inspection):
		return nil // the former one has an earlier volume, and the next one the repaired data
	case former.Inspection != nil && former.identity().Set == id.Set && former.identity().Index == seat:
		return fmt.Errorf("%s is a copy of %s, which still runs. The copy %w, even if the original stops now: %s", next.Name, former.Name, ErrCopy, advice)
	case former.Refusal != nil && !force:
		return fmt.Errorf("%s may be an outdated copy of %s, which answers, but cannot be checked (%w): %s. If that is another server by now, add --force",
			next.Name, former.Name, former.Refusal, advice)
	}
	return nil
}

// checkSuccessor returns an error if a seat's next server could not vote. The former one would be barred for good nevertheless.
func (p *Plan) checkSuccessor(found Survey, seat int, options ChangeOptions) error {
	c, next := p.change, found.Next[seat]
	switch {
	case next.Inspection == nil && options.StartsServers:
		return nil
	case errors.Is(next.Refusal, ErrNoConfig):
		return fmt.Errorf("%s %w", next.Name, next.Refusal)
	case next.Inspection == nil:
		return fmt.Errorf("%s cannot be checked: start it first, and check its address, login and TLS", next.Name)
	case c.isOutdated(p.servers, seat):
		return fmt.Errorf("%s has data from before it was replaced, and would repeat numbers: empty it first, which deletes only its own copy", next.Name)
	case next.IsSameProcess(found.Former[seat].Inspection):
		return nil
	}
	for other, s := range found.Next {
		if other != seat && next.IsSameProcess(s.Inspection) {
			return fmt.Errorf("%s is the same server as %s: correct the address", next.Name, s.Name)
		}
	}
	if problem := next.Problem(p.persistence); problem != "" {
		return fmt.Errorf("%s %w, because it %s. Correct that first", next.Name, ErrUnfit, problem)
	}
	if p.IsSuperseded(seat) {
		return fmt.Errorf("%s %s", next.Name, Superseded)
	}
	if p.hasUnknownData(next.Inspection) {
		return fmt.Errorf("%s %s", next.Name, hasData)
	}
	if id := next.identity(); next.Initialised() && (id.Index != seat || id.Nodes != c.From.Nodes && id.Nodes != c.To.Nodes) {
		return fmt.Errorf("%s has the data of another server than %s: check its address. If it is a copy that nobody needs, empty it (FLUSHALL)",
			next.Name, found.Former[seat].Name)
	}
	return nil
}

// IsSuperseded reports whether a server of the new list was found with data from before its last repair.
func (p *Plan) IsSuperseded(seat int) bool {
	return p.servers[seat] != nil && slices.ContainsFunc(p.servers, p.servers[seat].IsSuperseded)
}

// hasUnknownData reports whether the script takeMark would refuse to repair a server.
func (p *Plan) hasUnknownData(server *Inspection) bool {
	hasBegun := func(s *Inspection) bool {
		return s != nil && s.identity().Set != "" && slices.Contains(server.facts.begunBy[:], s.identity().Set)
	}
	keys, _ := server.Keys()
	return p.persistence == FsyncAlways && !server.Initialised() && keys > 0 && !slices.ContainsFunc(p.servers, hasBegun)
}

// isOutdated reports whether a server has the new list from an earlier time. Nothing locks a proxy that ignores turns
// out of a quorum, and it would count that server.
func (c Change) isOutdated(servers []*Inspection, seat int) bool {
	own := servers[seat]
	if own == nil || own.identity().Nodes != c.To.Nodes {
		return false
	}
	changed, isBehind := 0, false
	for i, s := range servers {
		switch {
		case s == nil || i == seat:
		case s.identity().Nodes == c.To.Nodes:
			changed++
		case s.identity().Nodes == c.From.Nodes:
			isBehind = isBehind || own.seats().changes <= s.seats().changes
		}
	}
	return isBehind && changed <= len(servers)/2 // otherwise, it may have been repaired since the others were changed
}

// members returns how many of the inspected servers will count after the change.
func (p *Plan) members() (members int) {
	c, servers := p.change, p.servers
	var latest turns
	for _, s := range servers {
		if s != nil {
			latest = latest.latest(s.seats().turns)
		}
	}
	replaced := Replaced(c.From.Addresses, c.To.Addresses)
	for seat, s := range servers {
		switch {
		case s == nil, s.Problem(p.persistence) != "", slices.ContainsFunc(servers, s.IsSuperseded):
		case s.seats().exist() && s.seats().turns.at(seat) < latest.at(seat) && !slices.Contains(replaced, seat):
		case s.Has(seat, c.From):
			if s.seats().exist() || latest.at(seat) == 0 || slices.Contains(replaced, seat) {
				members++
			}
		case s.Has(seat, c.To) && s.seats().exist() && s.seats().turns.at(seat) == latest.at(seat):
			members++
		}
	}
	return members
}

// forSeat returns the change for one server, which differs if that has missed earlier changes of the settings.
func (p *Plan) forSeat(seat int) Change {
	c, servers, own := p.change, p.servers, p.servers[seat]
	if own == nil || c.isFrom(own.facts.stored().settings) || own.identity().Nodes != c.From.Nodes {
		return c
	}
	found := own.facts.stored()
	has, isKnown := terms.Parse(found.terms, found.settings)
	isCurrent := func(s *Inspection) bool {
		return s != nil && (c.isFrom(s.facts.stored().settings) || s.facts.stored().settings == c.To.Hash)
	}
	if !isKnown || !slices.ContainsFunc(servers, isCurrent) {
		return c
	}
	c.From.Hash, c.From.Text = found.settings, found.terms
	for _, lock := range has.Locks() {
		c.From.LockLife = max(c.From.LockLife, terms.LockLife(lock.MaxTTL, lock.Drift))
	}
	for _, s := range servers {
		if s != nil { // a change that it has missed may have needed a pause
			c.AtLeast = max(c.AtLeast, s.Quarantine())
		}
	}
	return c
}
