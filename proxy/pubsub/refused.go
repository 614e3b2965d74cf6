package pubsub

// A subscription that a server does not renew would leave its clients connected, but without messages.

// Refused implements serverConn. Clients that are just subscribing get the server's error instead.
func (s *subscriber) Refused(t *topic) { s.pool.cut(refusedRenewal, t.giveUp(nil)) }

// attemptFailed is called when the connection for subscriptions could not be opened. A server at its maxclients, for example, still
// takes messages on the connections that it has.
func (s *subscriber) attemptFailed() {
	core := s.pool.l.core
	switch now := core.Events.Elapsed(); {
	case !s.inUse || s.pool.parked || !core.Servers.Server(s.index).TakesCommands():
		s.refusedUntil = 0
	case s.refusedUntil == 0:
		s.refusedUntil = now + failoverPatience
	case now >= s.refusedUntil:
		s.refusedUntil = 0
		s.pool.disconnect(refusedConnection, s.server.wants)
	}
}
