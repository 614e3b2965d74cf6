package proxy

import (
	"ringmain/proxy/fanout"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/session"
)

// The types of Config.QuorumKeys and Config.Locks. See package quorumkeys.
type (
	QuorumKeys    = session.QuorumKeys
	QuorumCall    = session.QuorumCall
	CallBuffer    = session.CallBuffer
	Executor      = session.Executor
	LockLister    = session.LockLister
	CounterLister = session.CounterLister
)

// The kinds of quorum keys.
const (
	KindLock    = session.KindLock
	KindCounter = session.KindCounter
)

// regroupKeys is called when a new configuration has changed which keys belong to quorums. If the client's transaction
// has queued commands for a pool, and their keys now belong to a quorum, the transaction fails. If the client caches
// values, Ringmain tells it to drop all of them, because Ringmain cannot tell clients when quorum keys change. If a long
// request is still arriving, all of its keys are compared with the new patterns once it is complete.
func (s *Session) regroupKeys() {
	if k, ok := s.LongRequest().(*fanout.LongRequest); ok {
		k.RequireWhole() // nothing has been sent yet
	}
	if s.Tracker() != nil {
		s.tracking().Invalidate()
	}
	s.tx().Regroup(s.Quorum())
}

// Quorum returns what executes the current command if it has quorum keys.
func (s *Session) Quorum() quorumkeys.Client {
	return quorumkeys.NewClient(&s.Session, &s.core.quorumRequests, &s.quorumRequests)
}
