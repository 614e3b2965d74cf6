package tracking

import (
	"github.com/tidwall/redcon"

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
	// FindTarget opens a reply slot, and looks for the client with this id on all loops. It passes the slot and this client, or
	// nil, to found, perhaps before it returns. The session executes nothing until the slot is filled.
	FindTarget(id int64, found func(seq uint64, to Target)) (done bool)
}

// Execute executes CLIENT TRACKING. errNoConn is the text of the error if no dedicated connection is available.
func Execute(s CommandSession, args [][]byte, errNoConn string) (done bool) {
	wanted, redirect, text := local.ParseTracking(args[2:], s.Client().Tracking)
	switch {
	case text != "" && redirect == 0:
		s.Fail(text)
	case !s.CaughtUp(): // the client's earlier commands may be pending on other connections
		return false
	case redirect != 0:
		return s.FindTarget(redirect, func(seq uint64, to Target) {
			switch {
			case to == nil:
				s.Reply(seq, redcon.AppendError(nil, local.ErrNoTarget), true)
			case text != "":
				s.Reply(seq, redcon.AppendError(nil, text), true)
			case wanted == nil:
				End(s)
				s.Reply(seq, session.ReplyOK, true)
			default:
				beginTracking(s, seq, wanted, to, errNoConn)
			}
		})
	case wanted == nil:
		End(s)
		s.Answer(session.ReplyOK)
	default:
		seq := s.OpenSlot(0)
		s.Suspend()
		beginTracking(s, seq, wanted, nil, errNoConn)
	}
	return true
}

// beginTracking asks all servers to track keys for the client, and then fills slot seq. If a server is down, Ringmain asks
// this server when it is back. to is nil without REDIRECT.
func beginTracking(s CommandSession, seq uint64, wanted *local.Tracking, to Target, errNoConn string) {
	if s.Tenant() != nil {
		wanted.KeyPrefix = s.Tenant().Prefix()
	}
	s.Client().Tracking = wanted
	wasTracking := s.Tracking() != nil
	if !wasTracking {
		s.SetTracking(newState(s, s.Client()))
	}
	s.Tracking().redirect(to)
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
