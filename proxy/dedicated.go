package proxy

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/proxy/heavy"
	"ringmain/resp"
	"ringmain/router"
)

// conns has the dedicated connections of a session. It implements backend.Holder.
type conns struct {
	s         *Session
	dedicated []*backend.Dedicated
	// paused is a connection on which a large reply arrives. Ringmain has sent a part of this reply to the client, and
	// reads no more from the server until the client has read most of this part. paused is nil if there is no such
	// connection.
	paused *backend.Dedicated
	// waitingSince is when the current command began to wait for a free dedicated connection; 0 if it is not waiting.
	// It is set to 0 again when the command has all connections that it needs, or fails.
	waitingSince time.Duration
}

// dedicated returns a new dedicated connection to a place. If none is available, d is nil. In this case, done is true
// if the command has been answered with an error, and false if it has to wait.
func (s *Session) dedicated(p router.Place) (d *backend.Dedicated, done bool) {
	conns, server := s.ensureConns(), s.core.Servers.Server(p.Server)
	if server.Held() { // the server's keys are moving
		s.waitFor(server)
		return nil, false
	}
	// If the server is known to be down, there is no need to connect.
	if f := s.sharedConn(p).Refusal(); f != nil {
		conns.waitingSince = 0
		s.answer(f.AppendReply(nil))
		return nil, true
	}
	if d = s.newDedicated(p); d != nil {
		return d, false
	}
	now, timeout := s.core.loop.Elapsed(), s.core.Backends[p.Server].Request
	if conns.waitingSince == 0 {
		conns.waitingSince = now
		s.core.loop.After(timeout, s.dedicatedTimeout)
	}
	if now-conns.waitingSince < timeout {
		s.waitFor(server)
		return nil, false
	}
	conns.waitingSince = 0
	server.CancelWait(s)
	s.fail(errNoDedicated)
	return nil, true
}

// ensureConns returns s.conns. If it is nil, ensureConns first creates it, without any connections.
func (s *Session) ensureConns() *conns {
	if s.conns == nil {
		s.conns = &conns{s: s}
	}
	return s.conns
}

// newDedicated returns a new dedicated connection to a place, or nil if none is available.
func (s *Session) newDedicated(p router.Place) *backend.Dedicated {
	conns := s.ensureConns()
	d := s.core.Servers.Server(p.Server).Dedicated(s.client.Protocol, s.database(p), conns)
	if d != nil {
		conns.dedicated = append(conns.dedicated, d)
	}
	return d
}

const errNoDedicated = "ERR too many clients wait, watch keys or track them: all dedicated connections to the server are in use"

// dedicatedTimeout is called when a command has waited for a dedicated connection for the whole timeout. The session
// tries the command once more. If there is still no connection, the command fails.
func (s *Session) dedicatedTimeout() {
	if !s.gone && s.conns.waitingSince != 0 {
		s.Writable()
	}
}

// returnConn is called when the session no longer needs a dedicated connection. If clean is set, other sessions may use
// the connection; otherwise it is closed.
func (s *Session) returnConn(d *backend.Dedicated, clean bool) {
	s.conns.remove(d)
	if clean {
		d.Return()
	} else {
		d.Close()
	}
}

// dropConn closes a dedicated connection that can no longer be used, for example because a SELECT on it has failed. For
// the session, this has the same effects as a lost connection.
func (c *conns) dropConn(d *backend.Dedicated) {
	c.Lost(d)
	d.Close()
}

func (c *conns) remove(d *backend.Dedicated) {
	if c.paused == d {
		d.Resume()
		c.paused = nil
	}
	c.dedicated = slices.DeleteFunc(c.dedicated, func(other *backend.Dedicated) bool { return other == d })
}

// resetState ends the transaction, tracking, MONITOR and subscriptions. It is called for RESET, and
// when the client gets another key_prefix.
func (s *Session) resetState() {
	s.endTransaction()
	s.stopTracking()
	s.endMonitor()
	s.resetSubscriptions()
}

// releaseServerState releases everything that the session uses on servers: dedicated connections,
// watched keys, subscriptions and requests for locks. It is called when the client disconnects.
func (s *Session) releaseServerState() {
	delete(s.core.settingsBySession, s)
	if s.tracking != nil {
		s.tracking.StopRetrying()
	}
	if s.conns != nil {
		if s.conns.waitingSince != 0 {
			for _, n := range s.core.Servers.Servers() {
				n.CancelWait(s)
			}
		}
		dedicated := s.conns.dedicated
		s.conns.dedicated = nil
		for _, d := range dedicated {
			d.Close()
		}
	}
	s.endTransaction()
	s.dropSubscriptions()
	s.quorumRequests.Cancel()
}

// Pushed implements backend.Holder.
func (c *conns) Pushed(_ *backend.Dedicated, b []byte) {
	if c.s.tenant != nil {
		b = c.s.tenant.Invalidation(b)
	}
	if b = withoutReserved(b); len(b) > 0 {
		c.s.push(b)
	}
}

// Lost implements backend.Holder.
func (c *conns) Lost(d *backend.Dedicated) {
	c.remove(d)
	if tx := c.s.tx; tx != nil && tx.Dedicated == d {
		tx.Dedicated, tx.WatchLost = nil, true
	}
	c.s.tracking.Lost(d)
}

// dedicatedRequest receives the reply to a command on a dedicated connection, and passes it on to
// the session.
type dedicatedRequest struct {
	s    *Session
	conn *backend.Dedicated
	// keep is set if the session still needs the connection after the reply, for example because it watches keys there.
	keep bool
	// In a Redis Cluster, Ringmain sends these requests again after a redirect. For all other requests, both fields are nil.
	blocking *blockingRequest // a blocking command
	watch    []byte           // the text of the first WATCH of a transaction
	// reserveHeavy sets mark and slow. mark identifies the command in Core.heavy; it is 0 if the command is not there.
	// slow is set if Core.slowCommands includes the request.
	mark heavy.Mark
	slow bool
}

// Reply implements backend.Receiver.
func (r *dedicatedRequest) Reply(seq uint64, b []byte, last bool) {
	again := last && r.blocking != nil && r.blocking.ends != nil && resp.IsNull(b) && !r.s.gone && r.s.replies.at(seq).received == 0
	if last && r.blocking != nil && !again {
		r.blocking.release()
	}
	if last {
		r.endHeavy(seq, b)
	}
	switch {
	case !last:
	case !r.keep:
		r.s.returnConn(r.conn, true)
	case r.conn.Stale():
		r.s.conns.dropConn(r.conn)
	}
	if again {
		r.blocking.readOnceMore(seq)
		return
	}
	r.s.Reply(seq, b, last)
	if r.mark != 0 && !last && !r.s.gone && r.s.conn.Buffered() > maxHeavyOutput {
		r.conn.Pause() // until Session.Drained
		r.s.conns.paused = r.conn
	}
}

// Failed implements backend.Receiver. Except after a redirect, it closes the connection, because the server is possibly
// still executing the command.
func (r *dedicatedRequest) Failed(seq uint64, f *backend.Failure) {
	if f.Redirect != nil && !r.s.gone {
		r.redirected(seq, f)
		return
	}
	if r.blocking != nil {
		r.blocking.release()
	}
	r.endHeavy(seq, nil)
	r.s.conns.dropConn(r.conn)
	r.s.Failed(seq, f)
}

// setupRequest receives the reply to Ringmain's own request on a dedicated connection, such as
// SELECT. If the request fails, the connection is closed.
type setupRequest struct {
	s    *Session
	conn *backend.Dedicated
	// release is set if the session no longer needs the connection after the reply.
	release bool
}

// Reply implements backend.Receiver.
func (r setupRequest) Reply(_ uint64, b []byte, last bool) {
	switch {
	case resp.IsError(b):
		r.s.conns.dropConn(r.conn)
	case last && r.release:
		r.s.returnConn(r.conn, true)
	}
}

// Failed implements backend.Receiver.
func (r setupRequest) Failed(uint64, *backend.Failure) { r.s.conns.dropConn(r.conn) }

// reserveConns returns a dedicated connection to each place. There must be at least one place. If a connection is not
// available, list is nil. In this case, done is true if the command has been answered with an error, and false if it
// has to wait.
func (s *Session) reserveConns(places []router.Place) (list []*backend.Dedicated, done bool) {
	for _, p := range places {
		d, done := s.dedicated(p)
		if d == nil {
			for _, other := range list {
				s.returnConn(other, true)
			}
			return nil, done
		}
		list = append(list, d)
	}
	s.conns.waitingSince = 0
	return list, true
}
