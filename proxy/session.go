package proxy

import (
	"ringmain/proxy/blocking"
	"ringmain/proxy/cluster"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/proxy/tracking"
	"ringmain/resp"
	"ringmain/router"
)

// Session is a session.Session with the state of the features, and is its session.Handler. It implements ioloop.Handler.
//
// Idle clients have a Session, too, so this struct must be small: state that few clients have is behind pointers.
type Session struct {
	session.Session
	core *Core

	subscriber     *pubsub.Client
	cluster        *cluster.Client
	call           *blocking.Call // the blocking command that has no reply yet
	function       scripts.Call   // for the FCALL that is being executed
	quorumRequests quorumkeys.Pending
	// databasesQueried is set if the current SELECT has already asked the servers for their number of
	// databases.
	databasesQueried bool
}

// NewSession creates the handler of a client's connection. id is unique in the process, and scope
// selects the pools that the client can use. Any goroutine may call NewSession, but the session is
// used on the core's loop only.
func (c *Core) NewSession(id int64, scope router.Scope) *Session {
	s := &Session{core: c}
	s.Init(&c.Loop, s, id, scope)
	return s
}

// Through is SetListener, and returns s.
func (s *Session) Through(l *local.Listener) *Session {
	s.SetListener(l)
	return s
}

// multi returns the session as package multi sees it.
func (s *Session) multi() multi.Client { return multi.Client{Session: &s.Session, Features: s} }

// tx returns the client's transaction, or nil.
func (s *Session) tx() *multi.Transaction { return s.multi().Transaction() }

// tracking returns the state of CLIENT TRACKING, or nil.
func (s *Session) tracking() *tracking.State { return tracking.Of(&s.Session) }

// pubsub returns the session as package pubsub sees it.
func (s *Session) pubsub() pubsub.Caller { return s.core.channels.Caller(&s.Session, &s.subscriber) }

// BeginLong implements session.Handler.
func (s *Session) BeginLong(b []byte, limits *resp.Limits) (session.LongRequest, int) {
	k, used := fanout.BeginLong(&s.Session, b, limits)
	if k == nil {
		return nil, 0
	}
	return k, used
}

// resetState ends the transaction, tracking, MONITOR and subscriptions. It is called for RESET, and
// when the client gets another key_prefix.
func (s *Session) resetState() {
	multi.End(s.multi())
	tracking.End(&s.Session)
	s.EndMonitor()
	pubsub.Reset(s.pubsub())
}

// Release implements session.Handler. It releases dedicated connections, watched keys, subscriptions and requests for locks.
func (s *Session) Release() {
	s.core.settings.Forget(&s.Session)
	if s.Tracker() != nil {
		if s.Aborted() && s.tracking().Redirects() { // the target keeps its connection, and so perhaps its cache
			s.tracking().Invalidate()
		}
		s.tracking().Release()
	}
	s.call.Cancel()
	s.CloseConns()
	multi.End(s.multi())
	pubsub.Drop(s.pubsub())
	s.quorumRequests.Cancel()
}
