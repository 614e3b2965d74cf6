package pubsub

import (
	"ringmain/proxy/session"
	"ringmain/router"
)

// Caller is a session whose commands this package executes. It only refers to the state, so it is passed by value. It implements
// receiver.
type Caller struct {
	*session.Session
	loop          *Loop
	subscriptions **Client
}

// Caller returns the Caller for a session of the loop. subscriptions is where the session keeps its Client, which is nil at first.
func (l *Loop) Caller(s *session.Session, subscriptions **Client) Caller {
	return Caller{Session: s, loop: l, subscriptions: subscriptions}
}

// client returns the session's subscriptions, or nil.
func (s Caller) client() *Client { return *s.subscriptions }

// Receive implements receiver.
func (s Caller) Receive(m *message) {
	if s.Ending() {
		return
	}
	protocol := s.Client().Protocol
	b := m.encoded(protocol)
	if s.Tenant() != nil {
		b = appendMessage(s.Scratch(), s.Tenant(), protocol, m)
		s.Loop.KeepScratch(b)
	}
	s.PushMessage(b)
}

// poolOf returns the places of the pool in which the client publishes and subscribes. This pool depends on the
// listener and not on the account, so that all clients of a listener can send messages to each other.
func poolOf(s Caller) router.PoolPlaces {
	return s.Servers().Snapshot().AllPlaces(s.ListenerScope())
}
