package cluster

import (
	"strconv"
	"time"

	"ringmain/internal/backend"
	"ringmain/proxy/session"
	"ringmain/router"
)

// No redirect corrects a command for all nodes of a Redis Cluster. If keys have moved to a primary that the loop does not
// know yet, DBSIZE or FLUSHALL would miss them without an error. So the session first asks the nodes which primaries have
// keys, and waits for a newer map if the list lacks one.

// nodeCheck is the check before one command. failure is only valid once ended is set.
type nodeCheck struct {
	s       *session.Session
	began   time.Duration // by the loop's Elapsed
	ended   bool
	failure *backend.Failure
}

// KnowsAllNodes reports whether a command can now be sent to all servers of the session's default pool. If not, done is
// set if the command has failed. Otherwise, the session resumes when the check has ended.
func (c *Client) KnowsAllNodes() (ok, done bool) {
	s := c.s
	snapshot := s.Servers().Snapshot()
	places := snapshot.AllPlaces(s.Scope())
	if places.Count == 0 || !snapshot.IsCluster(places.First) {
		return true, false
	}
	switch check := c.check; {
	case check != nil && check.ended:
		if c.check = nil; check.failure != nil {
			s.Answer(check.failure.AppendReply(nil))
		}
		return check.failure == nil, true
	case check == nil && !s.CaughtUp():
		return false, false
	case check == nil:
		c.check = &nodeCheck{s: s, began: s.Loop.Elapsed()}
		s.Loop.After(0, c.check.ask) // not at once: a node that is down fails the request before the session waits
	}
	s.Suspend()
	return false, false
}

// ask asks the nodes in the loop's current list.
func (c *nodeCheck) ask() {
	s := c.s
	if s.Gone() {
		return
	}
	places := s.Servers().Snapshot().AllPlaces(s.Scope())
	if places.Count == 0 || !s.Servers().Snapshot().IsCluster(places.First) { // after a reload
		c.end(nil)
		return
	}
	askForSlots(s, places, func(q *slotsQuery) { c.answered(q, places) })
}

func (c *nodeCheck) answered(q *slotsQuery, places router.PoolPlaces) {
	loop, opt := c.s.Loop.Events, c.s.Options(places.First)
	switch {
	case q.refused: // the map is all that Ringmain can know
		c.end(nil)
	case q.failure != nil || !q.lacksPrimary():
		c.end(q.failure)
	case loop.Elapsed()-c.began >= opt.Request:
		c.end(&backend.Failure{Text: "TRYAGAIN pool " + strconv.Quote(places.Pool) + " has keys on a node that Ringmain does not know yet"})
	default:
		if opt.Outdated != nil {
			opt.Outdated()
		}
		loop.After(session.MaxPause/2, c.ask)
	}
}

func (c *nodeCheck) end(f *backend.Failure) {
	c.ended, c.failure = true, f
	c.s.Resume()
}
