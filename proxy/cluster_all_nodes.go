package proxy

import (
	"bytes"
	"strconv"
	"time"

	"ringmain/internal/backend"
	"ringmain/proxy/redirect"
	"ringmain/router"
)

// No redirect corrects a command for all nodes of a Redis Cluster. If keys have moved to a primary that the loop does not
// know yet, DBSIZE or FLUSHALL would miss them without an error. So the session first asks the nodes which primaries have
// keys, and waits for a newer map if the list lacks one.

// nodeCheck is the check before one command. failure is only valid once ended is set.
type nodeCheck struct {
	s       *Session
	began   time.Duration // by the loop's Elapsed
	ended   bool
	failure *backend.Failure
}

// knowsAllNodes reports whether a command can now be sent to all servers of the session's default pool. If not, done is
// set if the command has failed. Otherwise, the session resumes when the check has ended.
func (s *Session) knowsAllNodes() (ok, done bool) {
	snapshot := s.core.Servers.Snapshot()
	places := snapshot.AllPlaces(s.scope)
	if places.Count == 0 || !snapshot.IsCluster(places.First) {
		return true, false
	}
	o := s.clusterState()
	switch c := o.check; {
	case c != nil && c.ended:
		if o.check = nil; c.failure != nil {
			s.answer(c.failure.AppendReply(nil))
		}
		return c.failure == nil, true
	case c == nil && !s.caughtUp():
		return false, false
	case c == nil:
		o.check = &nodeCheck{s: s, began: s.core.loop.Elapsed()}
		s.core.loop.After(0, o.check.ask) // not at once: a node that is down fails the request before the session waits
	}
	s.suspend()
	return false, false
}

// ask asks the nodes in the loop's current list.
func (c *nodeCheck) ask() {
	s := c.s
	if s.gone {
		return
	}
	places := s.core.Servers.Snapshot().AllPlaces(s.scope)
	if places.Count == 0 || !s.core.Servers.Snapshot().IsCluster(places.First) { // after a reload
		c.end(nil)
		return
	}
	s.askForSlots(places, func(q *slotsQuery) { c.answered(q, places) })
}

func (c *nodeCheck) answered(q *slotsQuery, places router.PoolPlaces) {
	loop, opt := c.s.core.loop, c.s.core.Backends[places.First]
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
		loop.After(redirect.MaxPause/2, c.ask)
	}
}

func (c *nodeCheck) end(f *backend.Failure) {
	c.ended, c.failure = true, f
	c.s.resume()
}

// keyHolders collects, from replies to CLUSTER NODES, which primaries have keys and which nodes have answered.
type keyHolders map[string]holder // by node id

type holder struct{ answered, primary, owns, imports bool }

// note reads the fields of a line of CLUSTER NODES.
func (h keyHolders) note(fields [][]byte) {
	n := h[string(fields[0])]
	n.answered = n.answered || bytes.Contains(fields[2], []byte("myself"))
	n.primary = n.primary || bytes.Contains(fields[2], []byte("master"))
	for _, field := range fields[8:] {
		n.owns = n.owns || field[0] != '['
		if _, id, leaves := bytes.Cut(bytes.TrimSuffix(field, []byte("]")), []byte("->-")); leaves {
			target := h[string(id)]
			target.imports = true
			h[string(id)] = target
		}
	}
	h[string(fields[0])] = n
}

// lacksPrimary reports whether a primary that has keys was not asked.
func (h keyHolders) lacksPrimary() bool {
	for _, n := range h {
		if n.primary && (n.owns || n.imports) && !n.answered {
			return true
		}
	}
	return false
}
