package topology

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// start takes over the servers from the previous Ringmain process. If it returns false, it must be
// called again.
func (c *Controller) start() bool {
	if c.agreement.resume() {
		return true
	}
	seen, reached := c.examineRecorded()
	if !reached {
		for i := range c.servers {
			c.publishStatus(i) // so that operators see why their requests wait
		}
		return false
	}
	c.findsLeftovers = c.set.Previous == nil && slices.ContainsFunc(seen, func(g *findings) bool {
		return g != nil && g.marker.Leftovers && g.marker.Layout != nil && g.marker.Phase != copying && g.marker.Placement == c.placement()
	})
	last := lastView(seen, c.markersNeeded)
	c.unmarked = c.set.Moves != nil && c.set.Previous == nil && c.neverRerouted(seen)
	c.limits, c.known = c.agreement.findLimits(seen), c.knownAtStart(seen, last)
	c.epoch = max(c.epoch, latestEpoch(seen)) + 1
	now := c.world.Now()
	for i, g := range seen {
		s := &c.servers[i]
		if s.Name == "" {
			continue
		}
		s.state, s.since, s.complete, s.unknownData = unserved, now, false, false
		c.inherit(s)
		s.drained = c.set.Previous != nil && c.set.Previous.drained[c.member(i)] && (s.vacated || !c.isDurable())
		switch {
		case s.drained && !s.vacated:
			s.reason = "is drained"
		case g == nil:
		case s.Weight == 0 && !g.marked: // it may belong to somebody else by now, so it just leaves
		default:
			c.useAtStart(i, g, c.doubtAtStart(i, g, last))
		}
	}
	if c.set.Previous != nil && c.set.Previous.unmarked && !slices.ContainsFunc(c.servers, func(s server) bool { return s.state == up || s.unknownData }) {
		return false // as long as no server is in use, all data stays current
	}
	if !c.markFirstView() {
		return false
	}
	for i := range c.servers {
		// During a reload, clients already wait for the first view, so it should serve as many keys as possible. The keys of
		// server i can be rerouted, because all other servers have just confirmed the marker of this view.
		if c.set.Previous != nil && c.mayReroute(i) {
			c.servers[i].state = rerouted
		}
	}
	c.serve()
	c.started = true
	c.secureInherited()
	for i := range c.servers {
		c.publishStatus(i)
	}
	return true
}

// neverRerouted reports whether all servers have answered, and none has a marker or a key in its refuge.
func (c *Controller) neverRerouted(seen []*findings) bool {
	for i, g := range seen {
		if c.servers[i].Name != "" && (g == nil || g.marked || g.refuge) {
			return false
		}
	}
	return true
}

// knownAtStart returns the servers that a starting Controller may empty without asking, see Controller.known. last is a marker
// of the latest view, or nil.
func (c *Controller) knownAtStart(seen []*findings, last *marker) map[string]bool {
	known := map[string]bool{}
	switch {
	case c.set.Forced:
	case c.set.Previous != nil:
		maps.Copy(known, c.set.Previous.known)
	case last != nil: // earlier markers also list servers that have left the pool since
		return membersIn(seen, last.Epoch)
	default:
		return membersIn(seen, 0)
	}
	return known
}

// enough returns how many servers must have the marker m so that the data of these servers can be trusted. There may have been a
// later view, in which all servers with this marker were out. So there must be more of them than could be out at the same time.
// This also rules out a single marker that a delayed command of an earlier process has written.
func (c *Controller) enough(m *marker) int { return c.maxOutOf(m) + 1 }

// examineAll examines all servers. The findings are nil for servers that it could not reach. reached is false if it could
// not reach any server.
func (c *Controller) examineAll() (seen []*findings, reached bool) {
	seen = make([]*findings, len(c.servers))
	for i := range c.servers {
		if c.servers[i].Name == "" {
			continue
		}
		c.servers[i].killed = false
		err := c.killOthers(i)
		if err == nil {
			seen[i], err = c.examine(i)
		}
		if err != nil {
			c.notReached(i, err)
			continue
		}
		c.traceOrigin(i, seen[i])
		reached = true
	}
	return seen, reached
}

// useAtStart takes over a server and changes its state to up. doubt has the same meaning as in takeOver.
func (c *Controller) useAtStart(i int, g *findings, doubt string) {
	s := &c.servers[i]
	if _, err := c.takeOver(i, g, doubt); err != nil {
		s.adopted = notAdopted // when the server can be used later, its data is no longer current
		c.notReached(i, err)
		return
	}
	if (doubt == "" || c.isDurable()) && formerAddress(&g.marker, s.Listed) != "" {
		s.vouched = g.runID
		c.log(i).Info("server has a new address, and keeps its data")
	}
	s.state, s.runID, s.reason = up, g.runID, "is in use"
	c.known[c.member(i)] = true
}

// markFirstView writes the marker of the first view to all servers that are up. If a server refuses the marker, for example because its
// memory is full, only this server stays out. If it is unknown whether a server has the marker, or if no server has it, markFirstView
// returns false.
func (c *Controller) markFirstView() bool {
	var refused replyError
	marked := 0
	for i := range c.servers {
		s := &c.servers[i]
		if s.state != up {
			continue
		}
		s.adopted = notAdopted
		if err := c.writeMarker(i, c.epoch); err != nil {
			c.notReached(i, err)
			if errors.As(err, &refused) {
				continue
			}
			return false
		}
		marked++
		// Until now, other proxies that follow an earlier plan may have written to the refuge.
		s.dirty = c.agreement.terms().stragglers && !c.isDurable()
		s.refugeUsed = s.dirty
	}
	return marked > 0 || refused == ""
}

// secureInherited is secureLater for leftovers of an earlier Controller, which may be from a switch.
func (c *Controller) secureInherited() {
	if previous := c.set.Previous; c.hasLeftovers() && c.followed > 0 && (previous == nil || !previous.unmarked) {
		c.secureLater(func(*server) bool { return true })
	}
}

// notReached records why a server cannot be taken over.
func (c *Controller) notReached(i int, err error) {
	s := &c.servers[i]
	s.state, s.since = unserved, c.world.Now()
	if !s.unknownData {
		s.reason = "does not answer"
		if refused := replyError(""); errors.As(err, &refused) {
			s.reason = "could not be taken over: " + err.Error()
		}
		c.logTrouble(i, err)
	}
}

// logTrouble logs why a server cannot be used yet. If the last message about this server gave the same reason, it logs
// nothing.
func (c *Controller) logTrouble(i int, err error) {
	if errors.Is(err, context.Canceled) { // Ringmain is stopping
		return
	}
	if s, cause := &c.servers[i], err.Error(); cause != s.trouble {
		s.trouble = cause
		c.log(i).Warn("server is not in use yet: Ringmain keeps trying", "cause", cause)
	}
}

// startRetry is the pause between two attempts to start.
const startRetry = 100 * time.Millisecond
