package topology

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// switchOver waits for the copier, and switches to the next layout.
func (a *attempt) switchOver() (err error) {
	c := a.c
	terms := c.agreement.terms()
	defer a.clients.stop()
	mayBegin := func() bool {
		return !a.move.isHandingOver() && !c.agreement.findsBusy() && a.move.allFollow() && a.clientsAreGone() && !c.turns.isInterrupted()
	}
	await := func(ready func() bool) error {
		c.mon.Lock()
		defer c.mon.Unlock()
		err := a.move.await(func() bool { return a.checkStates() != nil || a.copier.State().Err != nil || ready() && mayBegin() })
		return cmp.Or(err, a.checkStates())
	}
	try := func() error {
		c.mon.Lock()
		defer c.mon.Unlock()
		return a.giveKeys()
	}
	c.mon.Unlocked(func() { // the copier also waits by itself
		err = a.copier.SwitchOver(move.Switch{
			MaxSeals: terms.maxSeals, Pause: terms.sealPause, MaxPause: c.set.Moves.MaxPause, Now: c.world.Now, Await: await, Try: try,
			NeedsTime: func(needs bool) { a.needsTime = needs },
		})
	})
	return err
}

// giveKeys brings the next layout into force. Servers that are not in it keep their slots, but have no keys any more. Without a
// copier, the keys that move are forgotten. After an error, the previous layout is in force again.
func (a *attempt) giveKeys() error {
	c := a.c
	if err := c.checkKeepData(a.next); err != nil { // the setting can have changed during the copy
		return err
	}
	watched, _ := c.watchedForClients(a.next)
	before := slices.Clone(c.servers)
	was := c.layout()
	heir := a.heir()
	c.epoch++
	giving := a.enterNext(was)
	copied := c.set.Pace.Clock() + c.agreement.terms().copyTime
	if err := c.announce(); err != nil {
		a.cancelGiveKeys(before, was, false)
		return err
	}
	if a.needsTime && c.set.Pace.Clock() < copied {
		c.mon.Sleep(c.context(), copied)
	}
	if heir < 0 {
		if err := cmp.Or(a.move.checkFollowers(), a.checkDirectClients(watched)); err != nil {
			a.cancelGiveKeys(before, was, false)
			return err
		}
	}
	if a.copier != nil {
		if err := a.seal(giving); err != nil {
			a.cancelGiveKeys(before, was, false)
			return err
		}
	}
	if err := a.markSwitch(heir); err != nil {
		a.cancelGiveKeys(before, was, true)
		return err
	}
	for i := range before {
		if s := &before[i]; was.HasKeys(i) && s.state != up && c.servers[i].Weight == 0 && heir < 0 {
			c.lastMove.lost = fmt.Sprintf("the keys of node %q are lost, because it was out of use", s.Name)
			if s.released {
				c.lastMove.lost = fmt.Sprintf("node %q was out of use, so only its strays on other servers remain of its keys", s.Name)
			}
		}
	}
	a.completeSwitch()
	return nil
}

// enterNext gives the roster the next layout in place of was. It returns the slots of the servers in use that had keys.
func (a *attempt) enterNext(was state.Layout) (giving []int) {
	c := a.c
	for i := range c.servers {
		s := &c.servers[i]
		next := a.next.Servers[i]
		if was.HasKeys(i) && s.state == up {
			giving = append(giving, i)
			gives := a.copier != nil && a.copier.Gives(i)
			forgets := a.copier == nil && next.Weight > 0 && !c.isDurable()
			s.leftovers = s.leftovers || gives || forgets
			if s.keepsData && next.Weight == 0 {
				s.leftovers = false // no marker and no plan ever has the proof for a sweep
			}
			s.hadKeys = true
		}
		s.cleaning = nil // with the new list, different keys are leftovers
		// With the new list, some rerouted keys belong in the refuge of another server. So the refuges that were used
		// until now may keep old copies of these keys.
		s.dirty = s.dirty || s.refugeUsed
		vacated := slices.Contains(a.next.Vacated, i)
		s.Weight = next.Weight
		s.drained = next.Weight > 0 && (s.drained || vacated && !s.vacated)
		s.vacated = vacated
		if known := c.known[c.member(i)]; s.Weight > 0 && s.Name != next.Name {
			s.Name = next.Name
			c.known[c.member(i)] = known
		}
	}
	c.useRule(a.next)
	return giving
}

// seal completes the copies. No proxy sends commands on moving keys any more. giving has the slots that had keys.
func (a *attempt) seal(giving []int) error {
	c := a.c
	closeOlder := func(i int) error {
		if err := c.world.CloseOlder(i); err != nil {
			return fmt.Errorf("node %q: %w", c.servers[i].Name, err)
		}
		return nil
	}
	if err := c.together(giving, closeOlder); err != nil {
		return err
	}
	if err := c.agreement.checkAlone(); err != nil {
		return err
	}
	turn := c.turns.current
	turn.onInterrupt = a.copier.Abort
	defer func() { turn.onInterrupt = nil }()
	if err := c.world.try(func(context.Context) error { return a.copier.Seal(c.set.Moves.MaxPause()) }); err != nil {
		return err
	}
	return c.awaitAllReplicas() // after a crash, the primaries' markers alone prove that the copies are complete
}

// markSwitch writes the markers of the next layout. heir is the result of attempt.heir.
func (a *attempt) markSwitch(heir int) error {
	before := a.move.phase
	a.move.phase = state.Switching
	defer func() { a.move.phase = before }()
	if heir >= 0 {
		return a.handOver(heir, a.replaced)
	}
	if err := a.c.markAll(); err != nil {
		return err
	}
	return a.c.awaitAllReplicas() // a failover must not bring the earlier markers back
}

// completeSwitch serves the layout whose markers all servers have confirmed.
func (a *attempt) completeSwitch() {
	c := a.c
	c.sweeper.secureLater(func(s *server) bool { return s.receives })
	for i := range c.servers {
		s := &c.servers[i]
		if s.leavesWithData() && s.state == up {
			c.sweeper.followsKeptData = true
			c.lastMove.lost = cmp.Or(c.lastMove.lost, "the server at "+s.Address+" has left, and keeps its data")
		}
		if s.receives && !a.copier.Gives(i) {
			s.leftovers = false // all its keys belong there now
		}
		if s.leftovers && c.isDurable() && c.sweeper.unsecured[i] == nil {
			s.saving = &Securing{}
		}
		if s.strays > 0 { // they have other homes now, and cannot be told from leftovers
			s.leftovers = false
			s.unsearched = true
			s.strayHomes = nil
			if p := &c.sweeper.pending; len(p.Homes) > 0 {
				*p = p.With(state.Pending{Sources: []string{c.nameHash(i)}})
			}
		}
		if s.state != up && s.recordLost == "" && !c.isDurable() {
			s.record, s.recordLost = nil, otherList
		}
		s.receives, s.retry = false, c.world.Now()
	}
	a.move.phase, c.intent = state.Settled, nil
	c.startup.followed = max(c.startup.followed, c.epoch) // a server that loads an earlier marker has no better record
	c.serve()
	if c.records() {
		_ = c.markOthers(-1, c.epoch) // inspect tries again
	}
	for i := range c.servers {
		c.publishStatus(i)
	}
	if a.copier != nil {
		c.set.Log.Info("keys have moved, and their new servers are in use", "pool", c.set.Pool, "epoch", c.epoch)
	}
	c.agreement.flushRefuges(c.dirtyRefuges())
}

// handOver writes the markers for a move to a server that joinWithData has prepared. No proxy uses the replaced server any more.
// This server gets no marker, because it may be a replica by now.
func (a *attempt) handOver(i, replaced int) error {
	c := a.c
	s, old := &c.servers[i], &c.servers[replaced]
	if s.state != up {
		return c.markOthers(replaced, c.epoch)
	}
	if err := c.world.CloseOlder(i); err != nil { // writes to the old address may still be on their way to the same process
		return err
	}
	if !c.continues(s.Address, s.runID, old.Address, old.runID) {
		return fmt.Errorf("the server at %s %s", s.Address, advice.Clause(advice.Subject{}, state.Condition{Code: state.UnprovenCopy}))
	}
	if err := c.markOthers(replaced, c.epoch); err != nil {
		return err
	}
	c.known[c.member(i)] = true             // not earlier: after a failure, its marker must not show it as a former server, which is emptied
	old.leftovers, old.dirty = false, false // it can be the same process
	old.strays = 0
	old.unsearched = false
	old.hadKeys = false
	old.keepsData = false
	c.log(i).Info("server has a new address, and keeps its data")
	return nil
}

// cancelGiveKeys brings the layout was into force again. before has the servers of that time. marked is set if some of them may have the
// marker of the next layout.
func (a *attempt) cancelGiveKeys(before []server, was state.Layout, marked bool) {
	c := a.c
	for i := range c.servers {
		s, old := &c.servers[i], &before[i]
		s.Listed, s.leftovers, s.dirty, s.drained, s.vacated = old.Listed, old.leftovers, old.dirty, old.drained, old.vacated
	}
	c.useRule(was)
	if c.epoch++; marked && c.records() {
		c.revoke()
	}
	c.serve()
}
