package voting

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/wording"
)

// ErrCopy is wrapped by the refusal of a server that is a copy of a running one. No option accepts that.
var ErrCopy = errors.New("lacks the latest numbers, and would repeat them")

// Survey is what the servers have said before a change. Its slices are indexed by seat.
type Survey struct {
	Persistence Persistence
	// Next has the servers of the new list.
	Next []Surveyed
	// Former has those of the old list, and Lacking counts the held locks that one of them lacks. Both are only needed if the lists differ.
	Former  []Surveyed
	Lacking func() (int, error)
}

// Surveyed is one address of a Survey.
type Surveyed struct {
	Name string
	// Inspection is nil if it has failed. Refusal is then set if a server has replied with an error.
	*Inspection
	Refusal error
}

// ChangeOptions relax the checks of a change.
type ChangeOptions struct {
	// Force accepts that locks stop for a while, and a former server that refuses to be inspected.
	Force bool
	// StartsServers accepts a new server that does not answer, because the caller checks its settings, and starts it after the change.
	StartsServers bool
}

// Plan is a Change, adapted to what its servers have. It is immutable.
type Plan struct {
	change      Change
	persistence Persistence
	found       Survey
	servers     []*Inspection // of the new list; nil for one that could not be inspected
}

// Plan returns an error if the change would do harm. The plan is valid even then, for an operator who accepts the harm.
func (c Change) Plan(found Survey, options ChangeOptions) (*Plan, error) {
	p := &Plan{change: c, persistence: found.Persistence, found: found}
	for seat, s := range found.Next {
		p.servers = append(p.servers, s.Inspection)
		// A server may have lost locks of the new settings, and have got the old ones with their short quarantine from another proxy.
		if found.Persistence != FsyncAlways && s.Inspection != nil && s.Has(seat, c.To) && c.To.LockLife > c.From.LockLife {
			p.change.AtLeast = c.To.LockLife
		}
	}
	replaced := Replaced(c.From.Addresses, c.To.Addresses)
	if len(replaced) == 0 {
		return p, nil
	}
	for _, seat := range replaced {
		if err := c.checkCopy(found.Former[seat], found.Next[seat], seat, options.Force); err != nil {
			return p, err
		}
	}
	if members := p.members(); members <= len(p.servers)/2 {
		return p, fmt.Errorf("only %d of the %d servers in the new list can vote with the quorum's data and the old configuration, so it would "+
			"lose its majority. Start the others, check the old configuration with ringmain check --servers, and replace one server at a time",
			members, len(p.servers))
	}
	for _, seat := range replaced {
		if err := p.checkSuccessor(found, seat, options); err != nil {
			return p, err
		}
	}
	return p, p.checkLeaving(found, replaced, options.Force)
}

// checkLeaving returns an error if the quorum still needs a replaced server, or must not leave it running.
func (p *Plan) checkLeaving(found Survey, replaced []int, force bool) error {
	i := slices.IndexFunc(replaced, func(seat int) bool {
		former := found.Former[seat]
		return former.Inspection != nil && !former.IsSameProcess(p.servers[seat]) && !slices.ContainsFunc(p.servers, former.IsSuperseded)
	})
	if i < 0 {
		return nil
	}
	leaving, voters := found.Former[replaced[i]].Name, 0
	if p.persistence != FsyncAlways {
		return fmt.Errorf("%s still runs: stop it for good first. Without persistence, the others forget in a restart that it was replaced", leaving)
	}
	for seat, s := range p.servers {
		if s != nil && s.Has(seat, p.change.To) && !slices.Contains(replaced, seat) {
			return nil // the change has begun, so that server no longer counts
		}
		if s != nil && s.Initialised() && s.Quarantine() == 0 {
			voters++
		}
	}
	const advice = "wait with ringmain status --wait 5m, or add --force"
	switch {
	case force || p.change.From.LockLife == 0:
		return nil
	case voters <= len(p.servers)/2:
		return fmt.Errorf("without %s, no lock could be taken until the quarantine of another server ends: %s", leaving, advice)
	case slices.ContainsFunc(found.Former, func(s Surveyed) bool { return s.Inspection == nil }):
		return nil
	}
	if n, err := found.Lacking(); err == nil && n > 0 {
		return fmt.Errorf("without %s, the holders of %s could lose them, because another server has not got them back yet: %s",
			leaving, wording.Count(n, "lock"), advice)
	}
	return nil
}

// Accepts reports whether the server has settings from which Apply can change it.
func (p *Plan) Accepts(server *Inspection, seat int) bool {
	return server.Has(seat, p.forSeat(seat).From)
}

// Apply is Change.Apply, also for a server that has missed earlier changes of the settings. For an empty server that no proxy would
// set up, the error wraps both ErrNoIdentity and ErrUnfit.
func (p *Plan) Apply(ask Ask, seat int) (changed bool, pause time.Duration, err error) {
	changed, pause, err = p.forSeat(seat).Apply(ask, seat)
	if s := p.servers[seat]; errors.Is(err, ErrNoIdentity) && s != nil && s.Problem(p.persistence) != "" {
		err = fmt.Errorf("%w, and %w, because it %s", err, ErrUnfit, s.Problem(p.persistence))
	}
	return changed, pause, err
}

// ErrUnfit means that a server's own settings do not suit a quorum.
var ErrUnfit = errors.New("could not vote")
