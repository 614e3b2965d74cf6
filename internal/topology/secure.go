package topology

import (
	"errors"
	"fmt"
	"slices"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// secureLater makes the sweep wait until the replicas and the disks of the servers with keys have these keys. Only servers for which
// took returns true count.
func (w *sweeper) secureLater(took func(*server) bool) {
	c := w.c
	for i := range c.servers {
		if s := &c.servers[i]; c.isDurable() && c.set.Moves != nil && s.hasKeys() && !s.lacks && took(s) {
			w.unsecured[i] = &Securing{RunID: s.runID, Log: c.log(i)}
		}
	}
}

// awaitsReturn reports whether the sweep must wait for a server that is out. It may come back without the keys whose copies are to go.
func (w *sweeper) awaitsReturn(s *server) bool {
	return w.c.isDurable() && s.state != up && s.hasKeys() && !s.lacks
}

// checkUnsecured returns an error if the sweep waits for a server that is out. It is a Refusal if that server waits for an operator.
func (w *sweeper) checkUnsecured() error {
	c := w.c
	for i := range c.servers {
		if s := &c.servers[i]; w.awaitsReturn(s) && c.hasLeftovers() {
			text := fmt.Sprintf("the pool waits for node %q, which %s", s.Name, c.clause(i))
			if s.unknownData {
				return state.Refused(text)
			}
			return errors.New(text)
		}
	}
	return nil
}

// keepsOrdersWaiting reports whether the sweep of a fleet has waited for a server for so long that it may need an operator's order.
func (w *sweeper) keepsOrdersWaiting() bool {
	c := w.c
	isOverdue := func(s server) bool { return w.awaitsReturn(&s) && c.world.Now().Sub(s.since) > recovery }
	return c.agreement.terms().notices && slices.ContainsFunc(c.servers, isOverdue)
}

// secure reports whether the sweep may go on, see secureLater.
func (w *sweeper) secure() bool {
	c := w.c
	var awaited state.Condition
	for i := range c.servers {
		s, securing := &c.servers[i], w.unsecured[i]
		if securing == nil && !w.awaitsReturn(s) {
			continue
		}
		waits, err := state.Condition{Code: state.AwaitsReturn}, error(nil)
		if s.state == up {
			waits, err = c.stepSecuring(i, securing)
		}
		switch {
		case err != nil:
			awaited = state.Condition{Code: state.SecuringFails, Node: s.Name, Detail: err.Error()}
		case !waits.IsZero():
			awaited = waits
			awaited.Node = s.Name
		default:
			delete(w.unsecured, i)
		}
	}
	if awaited != w.securing {
		w.securing = awaited
		note := advice.MoveWaits(awaited)
		c.set.Moves.Board.Update(func(s *move.Status) {
			switch {
			case !awaited.IsZero() && s.Switched() && c.lastMove.outcome == move.Done:
				s.Phase, s.Note, s.Condition = move.Securing, note, awaited
			case s.Phase == move.Securing:
				s.Phase, s.Note = move.Sweeping, c.lastMove.lost
			case s.Phase == move.Preparing:
				s.Note, s.Condition = note, awaited
			}
		})
	}
	return awaited.IsZero()
}

// secureInherited is secureLater for leftovers of an earlier Controller, which may be from a switch.
func (w *sweeper) secureInherited() {
	if w.c.hasLeftovers() {
		w.secureLater(func(*server) bool { return true })
	}
}

// awaitWholeCopy completes Securing.Step, to which a replica with a gap looks like any other. It returns what the keys wait for, or zero.
func (c *Controller) awaitWholeCopy(i int, securing *Securing) (waits state.Condition) {
	if c.awaitReplicas(i) != nil {
		return state.Condition{Code: state.AwaitsReplicas}
	}
	entry, found := c.servers[i].replication.OnlyCopyWithGap()
	if !found {
		return state.Condition{}
	}
	if c.world.Now().Sub(securing.copying) >= securePatience {
		securing.warn("a move no longer waits for a replica that needs a full copy", "replica", entry.Address)
		return state.Condition{}
	}
	return state.Condition{Code: state.AwaitsFullCopy, Address: entry.Address, Gap: entry.Audit.Gap}
}
