package pubsub

import (
	"ringmain/proxy/cluster"
	"ringmain/proxy/fanout"
	"ringmain/router"
)

// Session is what these commands need from a client's session.
type Session interface {
	fanout.Session
	// Receiver gets the client's messages.
	Receiver
	// MissMessages ends the session after its pending replies. It returns false if the session is already ending.
	MissMessages() bool
	Channels() *Loop
	Redirects() cluster.Client
	// ListenerScope selects the pools that the clients of the session's listener can use.
	ListenerScope() router.Scope
	// Subscriber returns the client's subscriptions, or nil. SetSubscriber replaces them.
	Subscriber() *Client
	SetSubscriber(c *Client)
	// OpenConfirmationSlot opens a slot whose reply is sent even if the client wants none (CLIENT REPLY). noReply is set in
	// that case. SetNoReply says afterwards whether the reply is dropped.
	OpenConfirmationSlot() (seq uint64, noReply bool)
	SetNoReply(seq uint64, noReply bool)
	// SetAnnouncing says whether the client has new subscriptions, but not their confirmation yet. Messages wait for it.
	SetAnnouncing(announcing bool)
}

// poolOf returns the places of the pool in which the client publishes and subscribes. This pool depends on the
// listener and not on the account, so that all clients of a listener can send messages to each other.
func poolOf(s Session) router.PoolPlaces {
	return s.Servers().Snapshot().AllPlaces(s.ListenerScope())
}
