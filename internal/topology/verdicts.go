package topology

import (
	"errors"
	"slices"

	"ringmain/internal/move"
	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// This file describes a server's situation to the pool's table, and carries out the verdict.

// table returns the rules for the kind of pool.
func (c *Controller) table() table {
	if c.isDurable() {
		return durableTable
	}
	return cacheTable
}

// situationOf returns the fields that all occasions have.
func (c *Controller) situationOf(i int, on occasion) situation {
	s := &c.servers[i]
	return situation{on: on, refuge: c.set.Refuge, keyless: s.Weight == 0, adopted: s.adopted}
}

func (c *Controller) failureOf(i int) situation {
	at := c.situationOf(i, failure)
	at.keyless = at.keyless || c.servers[i].vacated
	at.ended = c.ended
	at.frozen = c.frozen
	if c.countOut() >= c.maxOut() {
		at.tooMany = c.tooMany()
	}
	return at
}

// arrivalOf describes a server that has just been examined. doubt only matters in a cache.
func (c *Controller) arrivalOf(i int, g *findings, doubt state.Condition) situation {
	s := &c.servers[i]
	at := c.situationOf(i, arrival)
	at.marked = g.marked
	at.hasData = g.data
	at.refugeKeys = g.refuge
	at.unclaimed, at.unlisted = g.unclaimed, g.unlisted
	at.sameProcess = g.runID == s.runID
	at.recordLost = s.recordLost
	at.keys = g.keys
	at.quorum = g.quorum
	at.keptData = g.retired && g.hasKeptData() && (c.started || !c.startup.operatorDecides)
	if g.foreign {
		at.otherPool = foreignCondition(g.record)
		at.adoptable = c.mayAdoptForeign(g)
	}
	if !c.isDurable() {
		at.doubt = doubt
		at.known = c.known[c.member(i)]
		at.stranger = (at.known || at.keyless) && c.isStranger(i, g)
		at.misplaced = g.misplaced
		at.neverRerouted = c.startup.unmarked && !c.started
		at.mayHaveEvicted = g.fate != notEvicted
		return at
	}
	self := g.marker.Node()
	at.sameProcess = at.sameProcess && (!g.marked || g.hasValidMarker()) // a process can load a dump, too
	at.exposes = c.standingOf(i, g).exposes
	at.otherRecord = g.marked && c.contradicts(&g.marker)
	at.onlyRecorded = c.set.Previous == nil && !state.HasAddress(c.set.Servers, s.Address) && !state.HasAddress(c.file, s.Address)
	at.outOfCache = c.wasOutOfCache(i, g)
	at.markerName = self.Name
	at.otherName = self.Name != s.Name
	at.otherAddress = !self.Has(s.Address)
	at.onlyCopies = g.marker.HasOnlyCopies()
	at.validMarker = g.hasValidMarker()
	at.vouched = s.vouched == g.runID
	at.unswept = g.marker.Placement != c.placement()
	return at
}

// comebackOf describes a server that has just been examined. markerText is the value of MarkerKey that it has now.
func (c *Controller) comebackOf(i int, g *findings, markerText string) situation {
	s := &c.servers[i]
	at := c.situationOf(i, comeback)
	at.sameProcess = g.runID == s.runID
	at.quorum, at.stranger, at.misplaced = g.quorum, c.isStranger(i, g), g.misplaced
	at.keys, at.refugeKeys = g.keys, g.refuge
	at.recordLost = s.recordLost
	at.foreignMarker = markerText != "" && !state.IsMarker(markerText, c.set.Pool)
	at.otherMarker = markerText != s.marker && !c.agreement.mayHaveMarker(s, markerText)
	at.flush = c.set.Flush
	at.complete = s.complete
	// This cache has used the address, so a durable pool has come later, even one that has no other server.
	takenOver := g.isLive() && g.recordIn == homeDatabase && !g.record.IsIdle()
	if c.set.Seed != "" && (!at.sameProcess || at.otherMarker) && (g.foreign || takenOver) {
		at.otherPool, at.adoptable, at.stranger = foreignCondition(g.record), c.mayAdoptForeign(g), false
	}
	return at
}

// obey decides about a server that is about to be used, and carries out what the verdict means in any kind of pool. After an error,
// the server must stay out.
func (c *Controller) obey(i int, at situation) (verdict, error) {
	v := c.table().decide(at)
	switch v.do {
	case useAndSweep:
		c.servers[i].leftovers = true
	case useIfOwnKeys:
		return v, c.checkOwnKeys(i, at)
	case emptyOutdated:
		return v, c.flushAll(i, erase.Outdated, v.why)
	case emptyAdopted:
		return v, c.flushAll(i, erase.AdoptedEmpty, v.why)
	case awaitOperator:
		s := &c.servers[i]
		s.stranger = at.stranger || at.quorum
		s.killed = s.killed && !s.stranger // the pool's own server may return with its connections
		return v, c.keepForOperator(i, v.waits)
	}
	return v, nil
}

// emptied returns the reason why the verdict deletes all data, or "".
func (v verdict) emptied() string {
	if v.do == emptyOutdated || v.do == emptyAdopted {
		return v.why
	}
	return ""
}

// takeOver prepares a server on its arrival. doubt is from trust.go. emptied is the reason why all data was deleted, or "".
func (c *Controller) takeOver(i int, g *findings, doubt state.Condition) (emptied string, err error) {
	if c.isDurable() {
		emptied, err = c.takeOverDurable(i, g, c.arrivalOf(i, g, doubt))
	} else {
		c.servers[i].examined(g.runID)
		c.recognise(i, g)
		if !doubt.IsZero() && c.known[c.member(i)] { // any other is not emptied unasked
			err = c.findMisplacedKeys(i, g)
		}
		if err == nil {
			emptied, err = c.takeOverCache(i, g, c.arrivalOf(i, g, doubt))
		}
	}
	c.servers[i].foreign = g.foreign && err != nil
	if err != nil {
		return "", err
	}
	return emptied, c.clearTraces(i, g)
}

// takeOverLate is takeOver after the start.
func (c *Controller) takeOverLate(i int) (emptied string, err error) {
	g, err := c.examineMember(i)
	if err != nil {
		return "", err
	}
	var doubt state.Condition
	if !c.isDurable() {
		doubt = c.doubtLate(i, g)
	}
	return c.takeOver(i, g, doubt)
}

func (c *Controller) takeOverDurable(i int, g *findings, at situation) (emptied string, err error) {
	s := &c.servers[i]
	s.judged, s.stranger = g.runID, false
	if s.node == nil && c.nodes.world != nil && g.hasValidMarker() && g.marker.Replication != nil && g.marker.Node().Has(s.Address) {
		s.Replicas = g.marker.Node().WithPrimary(s.Address).Replicas // one of them may have replaced it
		return "", errNoPrimary
	}
	v, err := c.obey(i, at)
	if err != nil {
		return "", err
	}
	s.unknownData = false
	c.noteLoss(i, g)
	c.noteRestart(i, g)
	if v.emptied() != "" {
		g = &findings{runID: g.runID}
	}
	// A server that has evicted its marker keeps what it had.
	unknown := at.sameProcess && (s.leftovers || s.mayHaveStrays())
	c.takeStanding(i, g, v.do == useAndSearch || unknown)
	if s.leftovers && c.started {
		c.sweeper.secureLater(func(other *server) bool { return other != s })
	}
	return v.emptied(), nil
}

func (c *Controller) takeOverCache(i int, g *findings, at situation) (emptied string, err error) {
	s := &c.servers[i]
	v, err := c.obey(i, at)
	emptied = v.emptied()
	if !at.doubt.IsZero() && (err == nil || emptied != "") { // a flush can take effect without a reply
		s.inherited = "" // from now on, the record is about this server
	}
	if err != nil {
		return "", err
	}
	switch v.do {
	case useAndSweep:
		c.log(i).Info("server is adopted with its data")
	case useIfOwnKeys:
		s.vouched = g.runID
	}
	if emptied != "" {
		s.leftovers = false
	} else if g.data {
		if err := c.deleteRecorded(i); err != nil {
			return "", err
		}
	}
	if err := c.flushFormerRefuges(i, g); err != nil {
		return "", err
	}
	if err := c.flushRefuge(i, ""); err != nil {
		return "", err
	}
	if emptied == "" && g.refuge {
		c.log(i).Info("rerouted keys are deleted", "reason", "they are from before a reload or restart, and may be old")
	}
	s.unknownData = false
	s.refugeUsed = false
	s.dirty = false
	return emptied, nil
}

// cleanUp deletes all that may be old on a server on its comeback. emptied is as in takeOver.
func (c *Controller) cleanUp(i int, g *findings) (emptied string, err error) {
	markerText, err := c.markerText(i)
	if err == nil {
		err = c.findMisplacedKeys(i, g)
	}
	if err != nil {
		return "", err
	}
	at := c.comebackOf(i, g, markerText)
	v, err := c.obey(i, at)
	c.servers[i].foreign = !at.otherPool.IsZero() && err != nil
	if err == nil && v.emptied() == "" {
		err = c.deleteRecorded(i)
	}
	// After rerouting has ended, a refuge that Ringmain has never used may have keys of another
	// application. So it is not flushed.
	if err == nil && (c.ended == "" || c.servers[i].refugeUsed) {
		err = c.flushRefuge(i, "")
	}
	return v.emptied(), err
}

// checkOwnKeys returns an error unless all keys on a server without a marker belong there. The server then waits for an operator.
func (c *Controller) checkOwnKeys(i int, at situation) error {
	if c.started || !c.startup.founding.confirmed {
		own, err := c.hasOnlyOwnKeys(i)
		if err != nil {
			return err
		}
		if !own {
			return c.keepForOperator(i, at.foreignData())
		}
	}
	databases, err := c.databases(i)
	if err != nil {
		return err
	}
	for _, database := range databases {
		if database != c.set.Refuge { // it is from a time with another on_node_down, and its record would be followed again one day
			if err := c.eraser(i, database).Own(state.MarkerKey, state.RosterKey); err != nil {
				return err
			}
		}
	}
	c.log(i).Info("server is used with its data, because all its keys belong there")
	return nil
}

// hasOnlyOwnKeys reports whether all keys on a server belong there. It changes nothing.
func (c *Controller) hasOnlyOwnKeys(i int) (bool, error) {
	owner, err := c.owners.of(c.layout())
	if err != nil {
		return false, err
	}
	if c.count() == 1 && c.servers[i].Weight > 0 {
		return true, nil
	}
	databases, err := c.databases(i)
	if err != nil {
		return false, err
	}
	for _, database := range databases {
		for page, err := range c.scanAll(i, database) {
			if err != nil || slices.ContainsFunc(page.Keys, func(key string) bool { return !move.Belongs(key, i, owner) }) {
				return false, err
			}
		}
	}
	return true, nil
}

// doubtValues keeps a server out of use because its data is this pool's, but may be old.
func (c *Controller) doubtValues(i int, doubt state.Code) error {
	return c.keepForOperator(i, doubting(doubt)(c.situationOf(i, arrival)))
}

// isNewcomer reports whether a server that waits for a reason brings data into the pool, and does not just have the address of a former one.
func (c *Controller) isNewcomer(i int, why state.Condition) bool {
	isOfOthers := why.Code == state.ForeignData || why.Code == state.ForeignRefuge || why.Code == state.OtherPool
	wasUsed := c.known[c.member(i)] || c.set.Previous != nil && c.set.Previous.known[c.member(i)]
	return isOfOthers && !wasUsed && c.servers[i].Weight > 0
}

// keepForOperator keeps a server out of use, with its data, until an operator adopts it. It returns the reason as an error.
func (c *Controller) keepForOperator(i int, why state.Condition) error {
	s, reason := &c.servers[i], advice.Clause(c.subject(i), why)
	if !s.unknownData || s.condition != why {
		c.log(i).Error("server is not used: it " + reason)
	}
	s.adopted = notAdopted
	s.unknownData = true
	s.newcomer = c.isNewcomer(i, why)
	s.condition = why
	s.since = c.world.Now()
	return errors.New(reason)
}
