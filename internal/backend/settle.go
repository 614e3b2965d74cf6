package backend

import "slices"

// This file tells when a Server is done with an earlier plan. Unlike Drain, it sends and closes nothing.

// IsDisconnected reports whether no connection is open, and all sessions have heard of their loss.
func (s *Server) IsDisconnected() bool {
	isOpen := false
	s.eachConn(func(c *Conn) { isOpen = isOpen || c.state == ready || c.state == handshaking || c.state == closing })
	return !isOpen
}

// Settling returns a function that reports whether the requests that are pending now have ended, and so have all drains of dedicated
// connections and calls of Rename. A blocking request that no drain ends does not count.
func (s *Server) Settling() (isSettled func() bool) {
	type mark struct {
		c    *Conn
		tail uint64
	}
	var marks []mark
	note := func(c *Conn) {
		if c.queue.len() > 0 {
			marks = append(marks, mark{c, c.queue.tail})
		}
	}
	for _, c := range s.conns {
		note(c)
	}
	for _, d := range s.dedicated {
		note(d.conn)
	}
	return func() bool {
		marks = slices.DeleteFunc(marks, func(m mark) bool {
			return m.c.queue.len() == 0 || m.c.queue.head >= m.tail || m.c.dedicated != nil && m.c.dedicated.Blocked()
		})
		return len(marks) == 0 && s.renaming == 0 && !slices.ContainsFunc(s.dedicated, (*Dedicated).Draining)
	}
}

// ClientID returns the server's number for the connection, or 0 if it has none or the connection is not ready.
func (c *Conn) ClientID() int64 {
	if c.state != ready {
		return 0
	}
	return c.handshake.id
}
