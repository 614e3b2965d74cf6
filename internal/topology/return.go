package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
	"ringmain/router"
)

// bringBack tries to put a server back into use, in a task's turn. If it returns false, the server is still out.
func (c *Controller) bringBack(i int) bool {
	emptied, err := c.tryReturn(i)
	return c.concludeReturn(i, emptied, err)
}

// concludeReturn tells operators the results of tryReturn, and reports whether the server is in use.
func (c *Controller) concludeReturn(i int, emptied string, err error) bool {
	s := &c.servers[i]
	switch {
	case err == nil:
	case s.unknownData: // clients and operators must see that somebody has to run "ringmain adopt"
		c.serve()
		c.publishStatus(i)
		return false
	default:
		c.logTrouble(i, err)
		return false
	}
	s.trouble, s.retry = "", c.world.Now()
	log := c.log(i).With("epoch", c.epoch)
	if emptied != "" {
		log.Info("server is used again, and was emptied", "because", emptied)
	} else if c.isDurable() {
		log.Info("server is used again")
	} else {
		log.Info("server is used again, without its old values")
	}
	c.publishStatus(i)
	c.agreement.flushRefuges(c.dirtyRefuges())
	return true
}

// tryReturn executes all steps of a server's return. emptied is the reason why all data on the
// server was deleted, or "" if only the recorded keys were deleted.
func (c *Controller) tryReturn(i int) (emptied string, err error) {
	s := &c.servers[i]
	before, dirty := *s, c.dirty()
	runID, emptied, err := c.takeOverAgain(i, s.replication)
	if err != nil {
		return "", err
	}
	if s.stranger = false; before.holdings().Foreign && !c.isDurable() {
		c.serve() // so that it gets notices: the announcement may need it for a majority
	}
	if err := c.deleteOrEmpty(i, &emptied, c.catchUp); err != nil {
		return "", err
	}
	served := c.view()
	if prepared := c.prepareReturn(i, runID); !c.isDurable() { // otherwise, no key changes its place
		c.world.Hold(i, prepared, c.refugesOfOthers(i))
		if err := c.endRecord(i, &emptied); err != nil {
			c.cancelReturn(i, before, dirty)
			return "", err
		}
		c.takeChanged(i) // such a report is about the restart that this return ends, or the marker fails
	}
	switch got, err := c.markBack(i); got {
	case refused:
		c.cancelReturn(i, before, dirty)
		return "", err
	case unknown:
		c.cancelUncertainReturn(i, before, dirty)
		return "", err
	}
	if served.Rerouted.Has(i) && c.recorder.isComplete(i) && !c.set.Flush {
		if err := c.warmUp(i, served); err != nil {
			c.cancelUncertainReturn(i, before, dirty)
			return "", err
		}
	}
	c.completeReturn(i)
	return emptied, nil
}

// endRecord is called when no proxy reroutes the keys of server i any more. emptied is as in deleteOrEmpty.
func (c *Controller) endRecord(i int, emptied *string) error {
	if *emptied != "" {
		return c.recorder.seal(i)
	}
	return c.deleteOrEmpty(i, emptied, c.deleteLateKeys)
}

// takeOverAgain examines a server that is out, and deletes what must not be served. record is that of its node, or nil.
func (c *Controller) takeOverAgain(i int, record *state.Replication) (runID, emptied string, err error) {
	s := &c.servers[i]
	if !c.isDurable() {
		return c.takeOverCacheAgain(i)
	}
	if err := c.killOthers(i); err != nil {
		return "", "", err
	}
	if runID, err = c.runID(i); err != nil {
		return "", "", err
	}
	if err := s.checkPrimary(record, runID); err != nil {
		return "", "", err
	}
	emptied, err = c.takeOverLate(i)
	return runID, emptied, err
}

// takeOverCacheAgain is takeOverAgain for a cache. It closes no connection to a server of others.
func (c *Controller) takeOverCacheAgain(i int) (runID, emptied string, err error) {
	s := &c.servers[i]
	g, err := c.examineMember(i)
	if err != nil {
		return "", "", err
	}
	s.examined(g.runID)
	if isOfOthers := g.foreign || c.isStranger(i, g); !g.quorum && (!isOfOthers || s.adopted != notAdopted) {
		if err := c.killOthers(i); err != nil {
			return "", "", err
		}
	}
	c.recorder.collect(i)
	if s.runID != "" {
		emptied, err = c.cleanUp(i, g)
	} else if emptied, err = c.takeOverLate(i); err == nil && s.judged != g.runID {
		err = errOtherProcess
	}
	return g.runID, emptied, err
}

// completeReturn serves a server that is up, and has confirmed its marker.
func (c *Controller) completeReturn(i int) {
	s := &c.servers[i]
	c.known[c.member(i)] = true
	s.record, s.shared, s.recordLost, s.adopted, s.unknownData = nil, nil, "", notAdopted, false
	c.world.ForgetMissed(i)
	c.serve()
}

// acknowledgement is the result of markBack, which writes the marker of a view to all servers.
type acknowledgement uint8

const (
	acknowledged acknowledgement = iota
	refused                      // another server failed, and the returning server does not have the marker
	unknown                      // the returning server may have the marker
)

// markBack writes the marker of the new view to all servers. In this view, server i is in use again.
// Server i gets the marker last, because a starting process trusts every server that has it. The others get it at the same time,
// because commands wait.
func (c *Controller) markBack(i int) (acknowledgement, error) {
	markers := c.markersOf(c.epoch)
	others := slices.DeleteFunc(c.inUse(), func(k int) bool { return k == i })
	err := c.together(others, func(k int) error {
		if err := c.checkAfterFailedMarker(k); err != nil {
			return c.aboutNode(k, err)
		}
		return c.aboutNode(k, c.writeMarkers(markers, []int{k})[0])
	})
	if err != nil {
		return refused, err
	}
	if err := c.writeMarker(i, c.epoch); err != nil {
		return unknown, err
	}
	return acknowledged, nil
}

// prepareReturn changes the state of a server to up, and returns the new view. Event loops do not use
// this view yet. prepareReturn also marks the used refuges of the other servers as dirty, because they
// have copies of the returning server's keys, and these copies will become old.
func (c *Controller) prepareReturn(i int, runID string) router.View {
	c.epoch++
	c.servers[i].putInUse(runID, c.world.Now())
	for k := range c.servers {
		if k != i && c.servers[k].refugeUsed {
			c.servers[k].dirty = true
		}
	}
	return c.view()
}

func (s *server) putInUse(runID string, now time.Time) {
	s.state, s.runID, s.since, s.condition = up, runID, now, state.Condition{Code: state.Back}
	s.dirty, s.refugeUsed = false, false
}

// deleteOrEmpty takes a step that deletes recorded keys, unless the server has been emptied. If the step gives the record up, it
// empties the server, and sets emptied to the reason.
func (c *Controller) deleteOrEmpty(i int, emptied *string, step func(server int) error) error {
	if *emptied != "" {
		return nil
	}
	s := &c.servers[i]
	known := s.recordLost
	if err := step(i); err != nil || s.recordLost == known {
		return err
	}
	if !c.known[c.member(i)] || s.adopted == adoptData {
		return errors.New(s.recordLost) // takeOver decides at the next attempt
	}
	*emptied = s.recordLost
	return c.flushAll(i, erase.Outdated, *emptied)
}

// deleteLateKeys deletes the keys that catchUp has left, and those that clients have used since.
func (c *Controller) deleteLateKeys(i int) error {
	c.recorder.collect(i)
	if err := c.recorder.complete(i); err != nil {
		return err
	}
	return c.deleteRecorded(i)
}

// cancelReturn restores the state that the servers had before a failed return. Call it only if the
// server that should return does not have the marker of the new view. If it may have this marker,
// call cancelUncertainReturn.
func (c *Controller) cancelReturn(i int, before server, dirty []bool) {
	c.servers[i].restore(before)
	for k := range c.servers {
		c.servers[k].dirty = dirty[k]
	}
	c.serve()
}

// restore undoes a return that has failed, but keeps what has been found out or done on the server.
func (s *server) restore(before server) {
	before.record, before.recordLost, before.inherited, before.marker, before.killed = s.record, s.recordLost, s.inherited, s.marker, s.killed
	before.leftovers = before.leftovers || s.leftovers
	before.emptiedAt = s.emptiedAt
	before.restartedAt = s.restartedAt
	*s = before
}

// cancelUncertainReturn does the same as cancelReturn, but it first writes markers with a higher epoch
// to the other servers. Otherwise, the server that should return could have a marker of the latest
// view, and a starting process would trust its data.
func (c *Controller) cancelUncertainReturn(i int, before server, dirty []bool) {
	c.epoch++
	before.complete = false
	if err := c.markOthers(i, c.epoch); err != nil {
		before.state = unserved
	}
	c.cancelReturn(i, before, dirty)
	c.publishStatus(i)
}

// logTrouble logs why a server cannot be used yet. If the last message about this server gave the same reason, it logs
// nothing.
func (c *Controller) logTrouble(i int, err error) {
	if errors.Is(err, context.Canceled) || errors.Is(err, errInterrupted) { // the server is not at fault
		return
	}
	if s, cause := &c.servers[i], err.Error(); cause != s.trouble {
		s.trouble = cause
		c.log(i).Warn("server is not in use yet: Ringmain keeps trying", "cause", cause)
	}
}
