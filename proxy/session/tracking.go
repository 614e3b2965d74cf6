package session

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/router"
)

// Tracker is the state of a client that uses CLIENT TRACKING. Such a client sends all its commands on connections of its own.
// Package tracking implements it.
type Tracker interface {
	// Conn returns the client's own connection to a place, and opens it if necessary. It returns nil if there can be none now.
	Conn(p router.Place) *backend.Dedicated
	// Draining reports whether this connection is about to be closed. Commands must then wait for the pending replies.
	Draining(p router.Place) bool
	// SendCaching passes on the client's CLIENT CACHING before a command is sent on c.
	SendCaching(c *backend.Conn)
	// Replied is called when the client has got a reply.
	Replied()
	// Intercepts reports whether a server's push is not for the client itself.
	Intercepts(push []byte) bool
	// Lost is called when a dedicated connection was lost.
	Lost(d *backend.Dedicated)
	// DropCached tells the client to drop all cached values, also those in its pending replies.
	DropCached()
}

// Tracker returns the client's Tracker, or nil.
func (s *Session) Tracker() Tracker { return s.tracker }

// SetTracker begins CLIENT TRACKING, or ends it if t is nil.
func (s *Session) SetTracker(t Tracker) { s.tracker = t }

// TrackedConn is Tracker.Conn. It returns nil if the client has no Tracker.
func (s *Session) TrackedConn(p router.Place) *backend.Dedicated {
	if s.tracker == nil {
		return nil
	}
	return s.tracker.Conn(p)
}

// SendCaching is Tracker.SendCaching, if the client has a Tracker.
func (s *Session) SendCaching(c *backend.Conn) {
	if s.tracker != nil {
		s.tracker.SendCaching(c)
	}
}

// DropCached is Tracker.DropCached, if the client has a Tracker.
func (s *Session) DropCached() {
	if s.tracker != nil && !s.Ending() {
		s.tracker.DropCached()
	}
}

var clientContainer = command.Container([]byte("client"))

// endCaching is called after each command. It ends the effect of CLIENT CACHING, unless the command was queued in a
// transaction or is itself a CLIENT command. Redis does the same.
func (s *Session) endCaching() {
	if !s.InMulti() && (s.Last == nil || !s.Last.Within(clientContainer)) {
		s.client.Tracking.Caching = false
	}
}

// CountRedirected is called when the invalidations on their way to another client grow by n bytes.
func (s *Session) CountRedirected(n int) { s.Loop.redirectedBytes += n }
