package topology

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// startup finds out where the keys are and which servers have current data, and serves the first view.
type startup struct {
	c *Controller
	// followed is the epoch of the record that the start has followed, or 0. Only a sole proxy reads it.
	followed uint64
	// undecided is set while the start cannot tell where the keys are. Any goroutine may read it.
	undecided atomic.Bool
	// operatorDecides is set once an operator has accepted a record that may be outdated.
	operatorDecides bool
	unmarked        bool // there is no sign that the servers were ever rerouted
	// founds is set if the start has found servers, and none of them had a record.
	founds bool
	// found is the pool whose record the servers in the configuration have, or nil.
	found *state.Identity
	// witnessUntil is zero, or the end of the time in which the start waits, see awaitsWitness.
	witnessUntil time.Time
	// obstacle is why the start waits for an operator, or nil. Any goroutine may read it.
	obstacle atomic.Pointer[state.Condition]
	founding founding
	rivalry  rivalry
	// formerCache has the latest epoch for each id in the markers of a cache, if a durable pool begins on its servers.
	formerCache map[string]uint64
	// processes has the results of processHash for the processes that earlier Controllers have used.
	processes map[string]bool
	// isReset is set if an operator has given up the former plan, and with it the data on all servers of the pool.
	isReset bool
	// hadDetour is set if another pool has served keys of that cache since.
	hadDetour bool
}

// run takes over the servers from the previous Ringmain process. If it returns false, it must be
// called again.
func (u *startup) run() bool {
	c := u.c
	if c.agreement.resume() {
		return true
	}
	seen, reached := u.examineRecorded()
	if !reached {
		for i := range c.servers {
			c.publishStatus(i) // so that operators see why their requests wait
		}
		return false
	}
	if slices.ContainsFunc(seen, func(g *findings) bool { return g != nil && (g.foreign || g.quorum) }) {
		c.agreement.hush(true) // only the plan of the first view says which server to leave out
	}
	u.findAnchor(seen)
	u.findFormerCache(seen)
	c.learnMoves(seen)
	c.learnAwaited(seen)
	c.learnBackups(seen)
	c.routes.learn(seen)
	u.hadDetour = len(u.formerCache) > 0 && c.routes.wouldDeleteAsCache()
	if c.hasRosters() {
		c.rosters = state.RostersUsed // the first view outlasts all permits
	}
	c.ensureID()
	u.learnProcesses(seen)
	last := lastView(seen, c.enough)
	if u.isReset || u.isSuperseded(last, seen) {
		last = nil
	}
	u.unmarked = c.set.Moves != nil && c.set.Previous == nil && u.neverRerouted(seen)
	c.limits, c.known = c.agreement.findLimits(seen), u.knownAtStart(seen, last)
	u.recallNewcomers(seen)
	c.epoch = max(c.epoch, latestEpoch(seen)) + 1
	now := c.world.Now()
	for i, g := range seen {
		s := &c.servers[i]
		if s.Name == "" {
			continue
		}
		s.state, s.since, s.complete, s.unknownData = unserved, now, false, false
		c.inherit(s)
		s.hadKeys = s.Weight == 0 && !state.HasAddress(c.file, s.Address)
		s.drained = c.set.Previous != nil && c.set.Previous.drained[c.member(i)] && (s.vacated || !c.isDurable())
		switch {
		case s.drained && !s.vacated:
			s.condition = state.Condition{Code: state.Drained}
		case g == nil:
		case s.Weight == 0 && !g.marked: // it may belong to somebody else by now, so it just leaves
		default:
			if doubt := u.doubtAtStart(i, g, last); !u.keepsOutToStop(i, g, doubt) {
				u.useAtStart(i, g, doubt)
			}
		}
	}
	if c.set.Previous != nil && c.set.Previous.unmarked && !slices.ContainsFunc(c.servers, func(s server) bool { return s.state == up || s.unknownData }) {
		return false // as long as no server is in use, all data stays current
	}
	if !c.routes.start(seen) || !u.markFirstView() {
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
	c.agreement.hush(false)
	c.started = true
	c.sweeper.secureInherited()
	for i := range c.servers {
		c.publishStatus(i)
	}
	return true
}

// findAnchor takes the anchor of a cache from the newest marker. In a fleet, the markers of a cache have no layout, and a new
// fleet follows none. So this keeps the anchor when a sole proxy becomes a member, and the other way round.
func (u *startup) findAnchor(seen []*findings) {
	c := u.c
	if c.isDurable() || c.set.Previous != nil {
		return
	}
	latest := latestEpoch(seen)
	if i := slices.IndexFunc(seen, func(g *findings) bool { return g != nil && g.marked && g.marker.Epoch == latest }); i >= 0 {
		c.useRule(c.layout().WithAnchorIn(seen[i].marker.Placement, c.set.Refuge))
	}
}

// neverRerouted reports whether all servers have answered, and none has a marker or a key in its refuge, or may have evicted them.
func (u *startup) neverRerouted(seen []*findings) bool {
	c := u.c
	for i, g := range seen {
		if c.servers[i].Name != "" && (g == nil || g.marked || g.refuge || g.fate != notEvicted) {
			return false
		}
	}
	return true
}

// knownAtStart returns the servers that a starting Controller may empty without asking, see Controller.known. last is a marker
// of the latest view, or nil.
func (u *startup) knownAtStart(seen []*findings, last *state.Marker) map[string]bool {
	c := u.c
	known := map[string]bool{}
	switch {
	case c.set.Forced:
	case u.isReset:
		for i, g := range seen {
			known[c.member(i)] = g != nil && c.isOwnRecord(g.record, c.servers[i].Address)
		}
	case c.set.Previous != nil:
		maps.Copy(known, c.set.Previous.known)
	case last != nil: // earlier markers also list servers that have left the pool since
		return membersIn(seen, last.Epoch)
	default:
		return membersIn(seen, 0)
	}
	return known
}

// examineAll examines all servers. The findings are nil for servers that it could not reach. reached is false if it could
// not reach any server, or has found an obstacle.
func (u *startup) examineAll() (seen []*findings, reached bool) {
	c := u.c
	if o := u.obstacle.Load(); o != nil && !o.YieldsToAdoption() && !o.IsOfRival() {
		return nil, false // or the pool's own servers would only have to fail, and the other pool's record would be followed
	}
	c.locateAll()
	seen = u.peek()
	if !c.isDurable() { // a durable pool waits for a silent server if that matters, and takes it back with its data
		u.peekAgain(seen)
	}
	if slices.ContainsFunc(seen, func(g *findings) bool { return g != nil }) {
		u.founds = u.founds || !slices.ContainsFunc(seen, func(g *findings) bool { return g != nil && g.record != nil })
	}
	if u.found == nil && c.id == "" {
		if o := u.identify(seen); o != nil {
			if o != unconfirmed {
				u.setObstacle(o)
			}
			return nil, false
		}
	}
	if !u.claimServers(seen) {
		return nil, false
	}
	if o := u.checkFounding(seen); o != nil {
		u.setObstacle(o)
		return nil, false
	}
	for i, peeked := range seen {
		if peeked == nil {
			continue
		}
		g, err := u.examineAlone(i, peeked)
		hasAnswered := peeked.runID != ""
		c.repeatWhile(func() bool { return err != nil && !remote.IsRefusal(err) && hasAnswered && !c.isDurable() }, func() {
			g, err = u.examineAlone(i, peeked)
		})
		if err != nil {
			u.notReached(i, err)
			g = nil
		}
		seen[i] = g
		reached = reached || g != nil
	}
	return seen, reached
}

// examineAlone examines a server on which no earlier process can execute commands any more, unless it is another pool's.
func (u *startup) examineAlone(i int, peeked *findings) (*findings, error) {
	c := u.c
	s := &c.servers[i]
	s.killed = false
	isOwn, err := u.isOwnServer(i, peeked)
	if err != nil {
		return nil, err
	}
	if isOwn {
		if err := c.killOthers(i); err != nil {
			return nil, err
		}
		if err := c.establish(i); err != nil {
			return nil, err
		}
	}
	g, err := c.examineMember(i)
	if err != nil {
		return nil, err
	}
	return g, s.checkPrimary(s.replication, g.runID)
}

// isOwnServer returns false for a server of another pool or of a quorum. It changes nothing there.
func (u *startup) isOwnServer(i int, peeked *findings) (bool, error) {
	c := u.c
	if peeked.record == nil && c.set.Seed != "" { // a pool of another kind has its record in another database
		if err := c.findKeys(i, peeked); err != nil {
			return false, err
		}
	}
	return !c.isForeign(c.servers[i].Address, peeked) && !peeked.quorum, nil
}

// useAtStart takes over a server and changes its state to up. doubt has the same meaning as in takeOver.
func (u *startup) useAtStart(i int, g *findings, doubt state.Condition) {
	c := u.c
	s := &c.servers[i]
	if _, err := c.takeOver(i, g, doubt); err != nil {
		s.adopted = notAdopted // when the server can be used later, its data is no longer current
		u.notReached(i, err)
		return
	}
	if (doubt.IsZero() || c.isDurable()) && formerAddress(&g.marker, s.Listed) != "" {
		s.vouched = g.runID
		c.log(i).Info("server has a new address, and keeps its data")
	}
	s.state, s.runID, s.condition = up, g.runID, state.Condition{Code: state.InUse}
	c.known[c.member(i)] = true
}

// markFirstView writes the marker of the first view to all servers that are up. If a server refuses the marker, for example because its
// memory is full, only this server stays out. If it is unknown whether a server has the marker, or if no server has it, markFirstView
// returns false.
func (u *startup) markFirstView() bool {
	c := u.c
	var refused remote.ReplyError
	marked := 0
	for i := range c.servers {
		s := &c.servers[i]
		if s.state != up {
			continue
		}
		s.adopted = notAdopted
		if err := c.writeMarker(i, c.epoch); err != nil {
			u.notReached(i, err)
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

// notReached records why a server cannot be taken over.
func (u *startup) notReached(i int, err error) {
	c := u.c
	s := &c.servers[i]
	s.state, s.since = unserved, c.world.Now()
	if !s.unknownData {
		s.condition = state.Condition{Code: state.NoAnswer}
		if refused := remote.ReplyError(""); errors.As(err, &refused) {
			s.condition = state.Condition{Code: state.TakeoverRefused, Detail: err.Error()}
		}
		c.logTrouble(i, err)
	}
}

// startRetry is the pause between two attempts to start.
const startRetry = 100 * time.Millisecond
