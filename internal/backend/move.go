package backend

import (
	"slices"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
)

// A server's address changes in two steps, so that no loop uses the new address while another loop still uses the old one.
// First, every loop calls Disconnect. When all loops have done this, each of them calls Move.

// Disconnect closes the connections to the current address. No new connections are opened until Move is called. reason
// appears in errors and in the log, for example "is no longer the primary". Pending requests fail. New requests wait until
// Move is called, unless the server is marked as down.
func (s *Server) Disconnect(reason string) {
	if s.closed || s.address == "" {
		return
	}
	s.lastAddress, s.address = s.address, ""
	s.awaitsHeir = false
	if s.followAddress(reason); s.isRerouted() {
		s.endAllDoubts()
	}
}

// Move sets the new address and connects to it. If runID is not "", Ringmain will only use the process with this run id.
// The server is no longer marked as down.
func (s *Server) Move(address, runID string) {
	if s.closed {
		return
	}
	s.address, s.runID, s.markedDown = address, runID, nil
	s.awaitsHeir = false
	s.pendingKills = slices.Delete(s.pendingKills, 0, max(0, len(s.pendingKills)-maxPendingKills))
	s.followAddress(reasonAddressChanged)
	s.wake()
}

// Expect makes Ringmain use only the server process with the given run id, at the same address as before. It closes all
// connections to other processes.
func (s *Server) Expect(runID string) {
	s.runID = runID
	for _, c := range s.conns {
		if c.state == ready && c.checkProcess() != nil {
			c.abort(errOtherProcess.Error(), nil)
		}
	}
}

// ReplaceWith makes s represent another Redis server, with another name and address. The metrics of s begin at zero again.
// s keeps the pending kills of the former server. If the former server returns to the pool, it gets another Server, and
// CopyPendingKills copies the pending kills there.
func (s *Server) ReplaceWith(name, address string) {
	if s.name != name {
		s.name, s.stats, s.refusesKill = name, metric.Server{}, false
	}
	s.Move(address, "")
}

// CopyPendingKills copies the pending kills for the address of s from another Server to s. The next handshakes send the
// CLIENT KILLs for them, but connections that are already open do not.
func (s *Server) CopyPendingKills(from *Server) {
	for _, k := range from.pendingKills {
		if k.address == s.address && !slices.Contains(s.pendingKills, k) {
			s.pendingKills = append(s.pendingKills, k)
		}
	}
}

// reasonAddressChanged is the reason that errors give when the server has moved to another address.
const reasonAddressChanged = "is no longer at this address"

// PendingKill is a connection that Ringmain has closed, but from which the server may still read commands. ID is its
// CLIENT ID. RunID is the run id of the server process that has assigned this ID.
type PendingKill struct {
	ID    int64
	RunID string
}

// PendingKills returns all pending kills, including those for former addresses of the server.
func (s *Server) PendingKills() (list []PendingKill) {
	for _, k := range s.pendingKills {
		list = append(list, PendingKill{k.id, k.runID})
	}
	return list
}

// maxPendingKills limits the pending kills for processes that may never be reached again.
const maxPendingKills = 8192

// If Ringmain only uses a certain process at the server's address, RunID returns the run id of this process. If
// Ringmain can use any process, RunID returns "".
func (s *Server) RunID() string { return s.runID }

// Name returns the name of the server in the configuration.
func (s *Server) Name() string { return s.name }

// Address returns the server's address, or "" if it is not known.
func (s *Server) Address() string { return s.address }

// followAddress makes all connections use the current address.
func (s *Server) followAddress(reason string) {
	s.handshakeLimit, s.room = 0, room{}
	s.eachConn(func(c *Conn) { c.followAddress(reason) })
}

// If the connection leads to a former address, followAddress closes it. If the current address is known, followAddress
// connects to it. Requests that were not sent yet wait for the new connection.
func (c *Conn) followAddress(reason string) {
	switch c.state {
	case handshaking, ready:
		c.resetBackoff()     // this is no failure, even if the address stays the same
		c.abort(reason, nil) // the method Closed will reconnect
		return
	case dialling:
		c.attempt.abandoned = true
	case waiting:
		if c.redial != nil {
			c.redial.Stop()
		}
	default:
		return
	}
	c.resetBackoff()
	c.dial()
}

// resetBackoff forgets the failed attempts to connect to the former address. So the next attempt begins at once.
func (c *Conn) resetBackoff() { c.attempts, c.readySince, c.failFast = 0, 0, nil }

// attempt is an attempt to connect, and later the connection itself. It implements ioloop.Handler.
type attempt struct {
	*Conn
	address string
	// abandoned is set if the connection is no longer needed, because the address has changed.
	abandoned bool
	// repeats is set if the previous attempt has timed out during a stall of the loop.
	repeats bool
}

// Opened implements ioloop.Handler.
func (a *attempt) Opened(conn ioloop.Conn, err error) {
	if !a.abandoned {
		a.Conn.Opened(conn, err)
	} else if conn != nil {
		conn.Abort()
	}
}

// Closed implements ioloop.Handler.
func (a *attempt) Closed(err error) {
	if !a.abandoned {
		a.Conn.Closed(err)
	}
}
