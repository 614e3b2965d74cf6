package topology

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"ringmain/internal/state"
)

// Final is the last state of a Controller. If the settings of a pool change, another Controller of the same process takes over
// the servers, see Settings.Previous.
type Final struct {
	epoch       uint64
	id          string
	backups     *state.BackupRecord
	routes      state.RouteHistory
	incarnation string
	limits      outLimits
	// runIDs has the run ids of the servers that were in use. drained has the servers that an operator has drained. The keys of
	// both maps are results of roster.member.
	runIDs  map[string]string
	drained map[string]bool
	// known has the servers of the pool that have ever been in use. The keys are also results of roster.member.
	known map[string]bool
	// leftovers has the servers that may still have old copies of keys, see server.leftovers.
	leftovers map[string]bool
	// released has the servers for which server.released was set.
	released map[string]bool
	// handed has the servers whose data the next Controller may be able to keep, by name. placement is the result of Layout.Placement.
	handed    map[string]*handed
	placement string
	// layout is where the keys are, without empty slots. It is nil if that is not known.
	layout *state.Layout
	// unmarked is set if the servers in known have no markers, see WithoutMarkers.
	unmarked bool
	// reached has the arguments of HasReached.
	reached []string
	// newcomers is as in state.Annex.
	newcomers []string
}

// HasReached names a process that the pool has used without markers, so that it does not count as a stranger. Call it before New.
func (f *Final) HasReached(runID string) { f.reached = append(f.reached, runID) }

// handed is what a Controller hands over about a server.
type handed struct {
	server
	slot int
	// open is set until Final.Collect has added the keys that the event loops have recorded.
	open bool
}

// Collect completes the records of the servers that are out, so that these servers can keep their other keys. Call it when the
// event loops send no more commands to the pool. take works like World.TakeMissed. f may be nil.
func (f *Final) Collect(take func(server int) state.Missed) {
	if f == nil {
		return
	}
	for _, h := range f.handed {
		if h.open {
			h.note(take(h.slot))
			h.open = false
		}
	}
}

// inherit continues the record that the previous Controller has kept for the node of s.
func (c *Controller) inherit(s *server) {
	if c.set.Previous == nil {
		return
	}
	s.released = c.set.Previous.released[memberOf(s.Listed)]
	h := c.set.Previous.handed[s.Name]
	// A record has only the keys that the server owned, so it is of no use once keys have moved.
	if h == nil || h.open || h.state != up && c.set.Previous.placement != c.placement() {
		return
	}
	s.inherited, s.wasOut, s.complete = h.runID, h.state != up, true
	s.record, s.recordLost = maps.Clone(h.record), h.recordLost
}

// WithoutMarkers returns a Final for a pool that has not rerouted until now, or that will use another refuge. So its servers have no
// markers yet. previous is the last state of the previous Controller. If there was none, previous is nil, and the data on the given
// servers is current, except on those for which mayBeOld returns true. Otherwise, the data is current on servers that were in use, have
// not been restarted since then, and have no leftovers.
// placed is the layout of these servers, or nil if none describes where their keys are.
func WithoutMarkers(previous *Final, servers []state.Listed, placed *state.Layout, mayBeOld func(state.Listed) bool) *Final {
	if previous != nil {
		return &Final{epoch: previous.epoch, id: previous.id, limits: noLimits, runIDs: previous.runIDs, known: previous.known, leftovers: previous.leftovers, layout: previous.layout, unmarked: true,
			routes: previous.routes, reached: previous.reached, newcomers: previous.newcomers}
	}
	f := &Final{limits: noLimits, known: map[string]bool{}, leftovers: map[string]bool{}, layout: placed, unmarked: true}
	for _, s := range servers {
		f.known[memberOf(s)], f.leftovers[memberOf(s)] = true, mayBeOld(s)
	}
	return f
}

// HasRerouted returns false if the pool has not rerouted until now.
func (f *Final) HasRerouted() bool { return !f.unmarked || f.runIDs != nil }

// Final returns the last state of the Controller. If the Controller has never used the servers, for example because of a mistake in
// the configuration, the result is the last state of the previous Controller, or nil if there was none. Call Final after Run has
// returned.
func (c *Controller) Final() *Final {
	if !c.started {
		return c.set.Previous
	}
	f := &Final{epoch: c.epoch, incarnation: c.set.Incarnation, limits: c.limits, runIDs: map[string]string{}, drained: map[string]bool{}, known: map[string]bool{}, leftovers: map[string]bool{},
		handed: map[string]*handed{}, placement: c.placement()}
	l, _ := c.layout().Compact()
	f.layout = &l
	f.id = c.id
	f.newcomers = c.newcomers()
	f.backups = c.ownBackups()
	f.routes = c.routes.history
	f.released = map[string]bool{}
	for i := range c.servers {
		s := &c.servers[i]
		if s.Weight == 0 { // another server can have its name
			continue
		}
		if s.state == up {
			f.runIDs[c.member(i)] = s.runID
			f.handed[s.Name] = &handed{server: server{runID: s.runID}}
		} else if s.complete {
			f.handed[s.Name] = &handed{server{state: s.state, runID: cmp.Or(s.runID, s.inherited), record: s.record, recordLost: s.recordLost}, i, true}
		}
		f.drained[c.member(i)], f.leftovers[c.member(i)] = s.drained, s.leftovers
		f.released[c.member(i)] = s.released
		if c.known[c.member(i)] {
			f.known[c.member(i)] = true
		}
	}
	return f
}

// doubtWithoutMarker judges a server of a Final from WithoutMarkers, see doubtAtStart. member is the result of
// roster.member for this server.
func (f *Final) doubtWithoutMarker(member string, g *findings) state.Code {
	switch {
	case !f.known[member]:
		return state.NewInPool
	case f.runIDs == nil && f.leftovers[member]:
		return state.Unsearched
	case f.leftovers[member]:
		return state.UnsweptAtNewRefuge
	case f.runIDs != nil && f.runIDs[member] != g.runID:
		return state.FailedAtNewRefuge
	}
	return ""
}

// Freeze prepares the end of rerouting: from now on, the keys of a server that fails are not rerouted. So the servers have the current
// values of all their keys, and can be used without a Controller. Freeze returns a Refusal if they do not have them now, because a server
// is out. It ignores the servers for which leaves returns true.
func (c *Controller) Freeze(ctx context.Context, leaves func(state.Listed) bool) error {
	return c.earlyRequest(ctx, func(c *Controller) error {
		previous := c.set.Previous
		if err := c.checkNoStrays(); err != nil && c.move == nil {
			return err
		}
		switch {
		case c.move != nil || c.started && slices.ContainsFunc(c.servers, func(s server) bool { return s.Name != "" && s.Weight == 0 }):
			return state.Refused("keys are moving")
		case c.started && len(c.known) == 0 && (previous == nil || !previous.HasRerouted() || len(previous.known) == 0): // all servers wait for ringmain adopt, so no keys were ever rerouted
		case c.started:
			if err := c.checkAllInUse(leaves); err != nil {
				return err
			}
		case previous == nil || previous.HasRerouted():
			return state.Refused("the pool is not in use yet")
		}
		c.frozen = true
		return nil
	})
}

// checkAllInUse returns a Refusal if a server is out or has been restarted. leaves has the same meaning as in Freeze.
func (c *Controller) checkAllInUse(leaves func(state.Listed) bool) error {
	for i := range c.servers {
		s := &c.servers[i]
		if s.Name == "" || leaves(s.Listed) {
			continue
		}
		if s.vacated {
			return state.Refused("node " + s.Name + " is drained")
		}
		if s.state != up {
			return state.Refused("node " + s.Name + " is out of use: it " + c.clause(i))
		}
		if runID, err := c.runID(i); err != nil || runID != s.runID {
			return state.Refused("node " + s.Name + " does not answer, or has just been restarted")
		}
	}
	return nil
}

// Unfreeze undoes Freeze.
func (c *Controller) Unfreeze(ctx context.Context) error {
	return c.earlyRequest(ctx, func(c *Controller) error {
		c.frozen = false
		return nil
	})
}

// HasLeftovers reports whether the Controller still deletes old copies of keys that belong to other servers now. If the list changed
// again before that, keys could return to their old copies.
func (c *Controller) HasLeftovers(ctx context.Context) (found bool, err error) {
	err = c.request(ctx, func(c *Controller) error {
		found = c.hasLeftovers()
		return nil
	})
	return found, err
}

// Leave deletes the markers on the servers for which leaves returns true, and the keys in their refuges. From then on, Ringmain no
// longer considers the data on these servers as its own. Call it just before the Controller ends, because the Controller does nothing
// after that: it could write markers again.
func (c *Controller) Leave(ctx context.Context, leaves func(state.Listed) bool) error {
	return c.earlyRequest(ctx, func(c *Controller) error {
		c.left = true
		c.stopNodes(state.ErrStopping)
		var errs []error
		for i := range c.servers {
			if s := &c.servers[i]; s.state == up && leaves(s.Listed) {
				errs = append(errs, c.leave(i))
			}
		}
		return errors.Join(errs...)
	})
}

// Dismiss deletes the records that a failed move has left on the servers of the configuration, except for those in next. Call it before
// Leave.
func (c *Controller) Dismiss(ctx context.Context, next []state.Listed) error {
	return c.earlyRequest(ctx, func(c *Controller) error {
		c.dismissAllBut(next)
		return nil
	})
}

// dismissAllBut does the work of Dismiss in a task's turn.
func (c *Controller) dismissAllBut(next []state.Listed) {
	if !c.started || !c.records() {
		return
	}
	list := c.list()
	for _, s := range c.file {
		if !state.HasAddress(next, s.Address) && !state.HasAddress(list, s.Address) {
			c.dismiss(s)
		}
	}
}

// dismiss deletes the record on a server if it answers, and has nothing else.
func (c *Controller) dismiss(s state.Listed) {
	_, _ = c.examineAt(s, func(slot int, g *findings) error { // the record does no harm if it stays
		if g.data || !g.marker.HasOnlyCopies() || g.marker.Identity().Differs(c.identity(), c.isDurable(), "") {
			return nil
		}
		if g.counting > 0 {
			_ = c.deleteCounter(slot) // it counts as no data
		}
		return c.eraser(slot, c.set.Refuge).Own(state.MarkerKey)
	})
}

func (c *Controller) leave(i int) error {
	s := &c.servers[i]
	if s.refugeUsed || s.dirty {
		if err := c.flushRefuge(i, ""); err != nil {
			return err
		}
	}
	if s.replication.Counts() || !s.countedAt.IsZero() {
		if err := c.deleteCounter(i); err != nil {
			return err
		}
	}
	if c.hasRosters() {
		if err := c.deleteRoster(i); err != nil {
			return err
		}
	}
	s.marker = unknownMarker
	return c.eraser(i, c.set.Refuge).Own(state.MarkerKey)
}
