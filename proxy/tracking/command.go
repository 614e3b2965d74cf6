package tracking

import (
	"ringmain/proxy/local"
	"ringmain/proxy/session"
	"ringmain/proxy/tenant"
)

// CommandSession is what the command CLIENT TRACKING needs from a client's session.
type CommandSession interface {
	Session
	session.Replies
	session.Waits
	// Tenant returns the key_prefix of the client's account, or nil.
	Tenant() *tenant.Tenant
	// Tracking returns the client's State, or nil. SetTracking replaces it.
	Tracking() *State
	SetTracking(t *State)
}

// Execute executes CLIENT TRACKING. errNoConn is the text of the error if no dedicated connection is available.
func Execute(s CommandSession, args [][]byte, errNoConn string) (done bool) {
	wanted, text := local.ParseTracking(args[2:], s.Client().Tracking)
	if text != "" {
		s.Fail(text)
		return true
	}
	if !s.CaughtUp() { // the client's earlier commands may be pending on other connections
		return false
	}
	if wanted == nil {
		End(s)
		s.Answer(session.ReplyOK)
		return true
	}
	beginTracking(s, wanted, errNoConn)
	return true
}

// beginTracking asks all servers to track keys for the client. If a server is down, Ringmain asks this server when it
// is back.
func beginTracking(s CommandSession, wanted *local.Tracking, errNoConn string) {
	if s.Tenant() != nil {
		wanted.KeyPrefix = s.Tenant().Prefix()
	}
	s.Client().Tracking = wanted
	wasTracking := s.Tracking() != nil
	if !wasTracking {
		s.SetTracking(newState(s, s.Client()))
	}
	seq := s.OpenSlot(0)
	s.Suspend()
	s.Tracking().begin(wasTracking, errNoConn, func(refusal []byte) {
		if refusal == nil {
			s.Reply(seq, session.ReplyOK, true)
			return
		}
		End(s)
		s.Reply(seq, refusal, true)
	})
}

// End ends CLIENT TRACKING.
func End(s CommandSession) {
	if s.Tracking() == nil {
		return
	}
	s.Tracking().stop()
	s.SetTracking(nil)
	s.Client().Tracking = nil
}
