package session

import (
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/router"
)

// A server closes a connection whose unsent replies exceed its client-output-buffer-limit. On a shared one, the replies of many clients
// add up, and would do so again if their reads were repeated together. So a read whose connection a living server has closed is repeated
// *apart*, on dedicated connections, and only once.

// apartConn is a dedicated connection for the read that is repeated apart.
type apartConn struct {
	place router.Place
	conn  *backend.Dedicated
}

// wasClosedOn reports whether the current command is a repeated read whose connection the process behind conn has closed.
func (s *Session) wasClosedOn(server *backend.Server, conn *backend.Conn) bool {
	if s.outage == nil || s.outage.repeated == nil || s.Last.Flags&command.ReadOnly == 0 || s.tracker != nil {
		return false
	}
	return slices.ContainsFunc(s.outage.repeated.failures, func(f *backend.Failure) bool {
		return f != nil && f.Closed && f.Node == server.Name() && f.RunID == conn.RunID()
	})
}

// readyApart is the rest of serverReady for the ready connection conn to p.
func (s *Session) readyApart(p router.Place, conn *backend.Conn) bool {
	server, opt := s.Loop.Servers.Server(p.Server), s.Options(p.Server)
	if !s.wasClosedOn(server, conn) || s.conns.apartTo(p) != nil {
		return true
	}
	a, d := &s.Loop.attempt, delay{server: server, cache: opt.Reroutes}
	switch k := s.outage.repeated; {
	case k.wasApart:
		d.reason = k.failure + ", also one for this command alone: its reply may exceed the server's client-output-buffer-limit"
	case !s.replies.empty(): // see complete
		return false
	default:
		if dedicated := s.Conns().TryOpen(p); dedicated != nil {
			s.conns.apart = append(s.conns.apart, apartConn{p, dedicated})
			return true
		}
		d.reason, d.limit = server.NoneFree(), opt.Wait
	}
	a.delay = d
	return false
}

// apartTo returns the connection to p for the read that is repeated apart, or nil. c may be nil.
func (c *Conns) apartTo(p router.Place) *backend.Dedicated {
	if c != nil {
		for _, a := range c.apart {
			if a.place == p {
				return a.conn
			}
		}
	}
	return nil
}

// isApart reports whether a read is being repeated apart. c may be nil.
func (c *Conns) isApart() bool { return c != nil && len(c.apart) > 0 }

// endApart gives the connections back. c may be nil.
func (c *Conns) endApart() {
	if !c.isApart() {
		return
	}
	list := c.apart
	c.apart = nil
	for _, a := range list {
		if slices.Contains(c.list, a.conn) { // otherwise, it is lost
			c.Return(a.conn, true)
		}
	}
}
