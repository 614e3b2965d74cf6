package cluster

import (
	"ringmain/proxy/session"
	"ringmain/router"
)

// Client sends the requests of one session, and has its state for commands to a Redis Cluster.
type Client struct {
	s    *session.Session
	loop *Loop
	order
	// fromNotes has the requests that the method followNoted has added to the order, by the numbers of
	// their reply slots. When the node that first got a request has answered, the request is removed from fromNotes.
	// fromNotes is nil if it has no requests.
	fromNotes map[uint64]*Command
	check     *nodeCheck // the check for which a command waits, or nil
}

// NewClient returns the Client for a session of the loop.
func (l *Loop) NewClient(s *session.Session) *Client { return &Client{s: s, loop: l} }

// InOrder reports whether a command can be sent to p now. It returns false if the command could be executed before earlier
// commands of the client. The command must then wait, and the session resumes when no reply is pending.
func (c *Client) InOrder(p router.Place) bool {
	epoch := c.s.Servers().Snapshot().Epoch
	if c.s.Pending() == 0 {
		c.begin(epoch)
		return true
	}
	return c.allows(epoch, p) || c.s.CaughtUp()
}

// SentKeys is called when a request was sent to p. count is the number of its keys. If the request has several keys, later
// commands on their hash slot will wait for the reply to the request.
func (c *Client) SentKeys(p router.Place, count int) {
	switch {
	case count < 2:
	case c.s.Servers().IsReplica(p.Server): // reads from replicas may be executed in any order
	case c.severalKeys != 0: // severalKeys already has a hash slot, and cannot store another one, so all later commands must wait
		c.pendingEpoch = 0
	default:
		c.severalKeys = p.HashSlot
	}
}
