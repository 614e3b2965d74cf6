package voting

import (
	"fmt"
	"slices"

	"ringmain/internal/quorums/terms"
)

// This file finds out whether a change is safe, before any server gets it. Each function takes the servers of the new list, with nil for
// one that could not be inspected.

// Check returns an error if a new list of servers lacks a majority with the quorum's data, or has a server with outdated data. names are
// for the error.
func (c Change) Check(servers []*Inspection, names []string) error {
	if c.From.Nodes == c.To.Nodes {
		return nil
	}
	if members := c.members(servers); members <= len(servers)/2 {
		return fmt.Errorf("only %d of the %d servers in the new list answer with the quorum's data and the old configuration, so it would "+
			"lose its majority. Start the others, check the old configuration with ringmain check --servers, and replace one server at a time", members, len(servers))
	}
	for _, seat := range Replaced(c.From.Addresses, c.To.Addresses) {
		if c.isOutdated(servers, seat) {
			return fmt.Errorf("%s has data from before it was replaced, and would repeat numbers: empty it first, which deletes only its own copy", names[seat])
		}
	}
	return nil
}

// isOutdated reports whether a server has the new list from an earlier time. Proxies up to 0.6.0 would count it.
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
func (c Change) members(servers []*Inspection) (members int) {
	var latest turns
	for _, s := range servers {
		if s != nil {
			latest = latest.latest(s.seats().turns)
		}
	}
	replaced := Replaced(c.From.Addresses, c.To.Addresses)
	for seat, s := range servers {
		switch {
		case s == nil, s.seats().exist() && s.seats().turns.at(seat) < latest.at(seat) && !slices.Contains(replaced, seat):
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

// ForLagging returns the change for a server that has missed earlier changes of the settings, and otherwise c.
func (c Change) ForLagging(servers []*Inspection, seat int) Change {
	own := servers[seat]
	if own == nil || own.Has(seat, c.From) || own.identity().Nodes != c.From.Nodes {
		return c
	}
	found := own.facts.stored()
	has, isKnown := terms.Parse(found.terms, found.settings)
	isCurrent := func(s *Inspection) bool {
		return s != nil && slices.Contains([]string{c.From.Hash, c.To.Hash}, s.facts.stored().settings)
	}
	if !isKnown || !slices.ContainsFunc(servers, isCurrent) {
		return c
	}
	c.From.Hash, c.From.Text = found.settings, found.terms
	for _, p := range has.Locks() {
		c.From.LockLife = max(c.From.LockLife, terms.LockLife(p.MaxTTL, p.Drift))
	}
	for _, s := range servers {
		if s != nil { // a change that it has missed may have needed a pause
			c.AtLeast = max(c.AtLeast, s.Quarantine())
		}
	}
	return c
}
