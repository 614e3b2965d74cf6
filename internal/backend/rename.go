package backend

import (
	"slices"
	"time"

	"ringmain/resp"
)

// renameTimeout is the maximum time for which new requests wait because of a Rename.
const renameTimeout = 200 * time.Millisecond

// Rename gives the connections to the server another name (CLIENT SETNAME). If several proxies use the server, they can
// see from the names which connections were opened after keys have moved.
//
// When all pending requests on a connection are answered, a new connection with the new name replaces it. New requests
// wait until this is done, but no longer than renameTimeout. If a connection still has pending requests after this
// time, it keeps the old name, and those that still wait for a connection fail. So no earlier request is ever sent under the new
// name. Connections for subscriptions always keep their name, and those with a watch stay open.
func (s *Server) Rename(name string) {
	if s.nextName == name || s.closed {
		return
	}
	if s.nextName = name; s.clientName == "" { // no request was sent yet
		s.clientName = name
	}
	s.renaming++
	s.queuedBound = s.opt.Queue + 1 // so Admits refuses requests, see admitsAfterRecount
	over := false
	finish := func() {
		if over {
			return
		}
		over = true
		if s.renaming--; s.renaming == 0 {
			s.DropUnsent(AllDatabases)
			s.clientName = s.nextName
			s.replaceIdle()
			s.wake()
		}
	}
	timer := s.loop.After(renameTimeout, finish)
	s.DrainUnless(s.renameWatching(name), AllDatabases, func() {
		timer.Stop()
		finish()
	})
}

// Relabel is like Rename for a name that only informs: no request waits, and no connection is closed. Dedicated connections, subscriptions
// and connections with a late reply keep their name. Use only one of the two methods for a Server.
func (s *Server) Relabel(name string) {
	s.clientName = name
	for _, c := range s.conns {
		if (c.state == ready || c.state == handshaking) && c.failFast == nil {
			c.send(&entry{to: discard{}, internal: true}, resp.AppendCommand(nil, "CLIENT", "SETNAME", name))
		}
	}
}

// replaceIdle closes the shared connections without pending requests. The next request opens a new connection.
func (s *Server) replaceIdle() {
	s.conns = slices.DeleteFunc(s.conns, func(c *Conn) bool {
		if c.state == closing || !c.idle() {
			return false
		}
		c.stop(reasonStopping)
		return true
	})
}

// connName returns the name for new connections.
func (s *Server) connName() string {
	if s.clientName != "" {
		return s.clientName
	}
	return s.opt.ClientName
}
