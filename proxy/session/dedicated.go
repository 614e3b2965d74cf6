package session

import (
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/router"
)

// Conns has the connections to servers that a session has for itself, and makes commands wait for a free one. It implements
// backend.Holder. See "Dedicated connections" in proxy/DESIGN.md.
type Conns struct {
	s     *Session
	list  []*backend.Dedicated
	apart []apartConn // are in list, too
	// paused is a connection on which a large reply arrives. Ringmain has sent a part of this reply to the client, and
	// reads no more from the server until the client has read most of this part. paused is nil if there is no such
	// connection.
	paused *backend.Dedicated
	// waitingSince is when the current command began to wait for a free dedicated connection; 0 if it is not waiting.
	// It is set to 0 again when the command has all connections that it needs, or fails.
	waitingSince time.Duration
}

// Conns returns the session's dedicated connections.
func (s *Session) Conns() *Conns {
	if s.conns == nil {
		s.conns = &Conns{s: s}
	}
	return s.conns
}

// CloseConns closes all dedicated connections, because the client has disconnected.
func (s *Session) CloseConns() { s.conns.close() }

// open returns a new dedicated connection to a place. If none is available, d is nil. In this case, done is true
// if the command has been answered with an error, and false if it has to wait.
func (c *Conns) open(p router.Place) (d *backend.Dedicated, done bool) {
	s := c.s
	server := s.Servers().Server(p.Server)
	if server.Held() { // the server's keys are moving
		s.WaitFor(server)
		return nil, false
	}
	if s.Loop.attempt.s == s && !s.serverReady(p) {
		return nil, false
	}
	// If the server is known to be down, there is no need to connect.
	if f := s.SharedConn(p).Reject(); f != nil {
		c.waitingSince = 0
		s.Answer(f.AppendReply(nil))
		return nil, true
	}
	if d = c.TryOpen(p); d != nil {
		return d, false
	}
	now, timeout := s.Loop.Elapsed(), s.Options(p.Server).Request
	if c.waitingSince == 0 {
		c.waitingSince = now
		s.Loop.After(timeout, c.timeout)
	}
	if now-c.waitingSince < timeout {
		s.WaitFor(server)
		return nil, false
	}
	c.waitingSince = 0
	server.CancelWait(s)
	s.Fail(server.NoneFree())
	return nil, true
}

// TryOpen returns a new dedicated connection to a place, or nil if none is available.
func (c *Conns) TryOpen(p router.Place) *backend.Dedicated {
	s := c.s
	d := s.Servers().Server(p.Server).Dedicated(s.Client().Protocol, s.Database(p), c)
	if d != nil {
		c.list = append(c.list, d)
	}
	return d
}

// TryOpenWithInbox is TryOpen with backend.Server.DedicatedWithInbox.
func (c *Conns) TryOpenWithInbox(p router.Place, request func(inboxID int64) []byte, to backend.Receiver) *backend.Dedicated {
	d := c.s.Servers().Server(p.Server).DedicatedWithInbox(c.s.Database(p), c, request, to)
	if d != nil {
		c.list = append(c.list, d)
	}
	return d
}

// timeout is called when a command has waited for a dedicated connection for the whole timeout. The session
// tries the command once more. If there is still no connection, the command fails.
func (c *Conns) timeout() {
	if !c.s.Gone() && c.waitingSince != 0 {
		c.s.Writable()
	}
}

// StopWaiting is called when the current command no longer waits for a free connection.
func (c *Conns) StopWaiting() { c.waitingSince = 0 }

// OpenAll returns a dedicated connection to each place. There must be at least one place. If a connection is not
// available, list is nil. In this case, done is true if the command has been answered with an error, and false if it
// has to wait.
func (c *Conns) OpenAll(places []router.Place) (list []*backend.Dedicated, done bool) {
	for _, p := range places {
		d, done := c.open(p)
		if d == nil {
			for _, other := range list {
				c.Return(other, true)
			}
			return nil, done
		}
		list = append(list, d)
	}
	c.waitingSince = 0
	return list, true
}

// Return is called when the session no longer needs a dedicated connection. If clean is set, other sessions may use
// the connection; otherwise it is closed.
func (c *Conns) Return(d *backend.Dedicated, clean bool) {
	c.remove(d)
	if clean {
		d.Return()
	} else {
		d.Close()
	}
}

// Drop closes a dedicated connection that can no longer be used, for example because a SELECT on it has failed. For
// the session, this has the same effects as a lost connection.
func (c *Conns) Drop(d *backend.Dedicated) {
	c.Lost(d)
	d.Close()
}

func (c *Conns) remove(d *backend.Dedicated) {
	if c.paused == d {
		d.Resume()
		c.paused = nil
	}
	c.list = slices.DeleteFunc(c.list, func(other *backend.Dedicated) bool { return other == d })
}

// Reserve returns a dedicated connection to a place, for WATCH or a blocking command. If the session already has a
// connection to this place for CLIENT TRACKING, Reserve returns that one, and tracks is true. If no connection is
// available, d is nil. In this case, done is true if the command has been answered with an error, and false if it has
// to wait.
func (c *Conns) Reserve(place router.Place) (d *backend.Dedicated, tracks, done bool) {
	if d = c.s.TrackedConn(place); d != nil {
		return d, true, true
	}
	if d, done = c.open(place); d != nil {
		c.waitingSince = 0
	}
	return d, false, done
}

// TryReserve is like Reserve, but never waits or answers. If no connection is available
// now, d is nil. tracks is set if the session also uses this connection for CLIENT TRACKING.
func (c *Conns) TryReserve(p router.Place) (d *backend.Dedicated, tracks bool) {
	if d = c.s.TrackedConn(p); d != nil {
		return d, true
	}
	return c.TryOpen(p), false
}

// Pushed implements backend.Holder.
func (c *Conns) Pushed(_ *backend.Dedicated, b []byte) {
	s := c.s
	if s.tenant != nil {
		b = s.tenant.Invalidation(b)
	}
	b = withoutReserved(b)
	if len(b) > 0 && (s.tracker == nil || !s.tracker.Intercepts(b)) {
		s.Push(b)
	}
}

// Lost implements backend.Holder.
func (c *Conns) Lost(d *backend.Dedicated) {
	c.remove(d)
	if c.s.tx != nil {
		c.s.tx.Lost(d)
	}
	if c.s.tracker != nil {
		c.s.tracker.Lost(d)
	}
}

// pause stops reading from a connection until resume is called.
func (c *Conns) pause(d *backend.Dedicated) {
	d.Pause()
	c.paused = d
}

// resume is called when the client has read most of its replies. c may be nil.
func (c *Conns) resume() {
	if c != nil && c.paused != nil {
		c.paused.Resume()
		c.paused = nil
	}
}

// Blocked returns the connections on which a blocking command is pending. c may be nil.
func (c *Conns) Blocked() (blocked []*backend.Dedicated) {
	if c == nil {
		return nil
	}
	for _, d := range c.list {
		if d.Blocked() {
			blocked = append(blocked, d)
		}
	}
	return blocked
}

// close closes all connections, because the client has disconnected. c may be nil.
func (c *Conns) close() {
	if c == nil {
		return
	}
	if c.waitingSince != 0 {
		for _, n := range c.s.Servers().Servers() {
			n.CancelWait(c.s)
		}
	}
	list := c.list
	c.list = nil
	for _, d := range list {
		d.Close()
	}
}
