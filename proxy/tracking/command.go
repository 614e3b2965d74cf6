package tracking

import (
	"github.com/tidwall/redcon"

	"ringmain/proxy/local"
	"ringmain/proxy/session"
)

// Execute executes CLIENT TRACKING.
func Execute(s *session.Session, args [][]byte) (done bool) {
	wanted, redirect, text := local.ParseTracking(args[2:], s.Client().Tracking)
	switch {
	case text != "" && redirect == 0:
		s.Fail(text)
	case wanted != nil && s.Loop.Local.LacksRESP3():
		s.Fail("ERR CLIENT TRACKING needs RESP3 on the servers behind this proxy: run Redis 6.0 or later there")
	case !s.CaughtUp(): // the client's earlier commands may be pending on other connections
		return false
	case redirect != 0:
		return findTarget(s, redirect, func(seq uint64, to *target) {
			switch {
			case to == nil:
				s.Reply(seq, redcon.AppendError(nil, local.ErrNoTarget), true)
			case text != "":
				s.Reply(seq, redcon.AppendError(nil, text), true)
			case wanted == nil:
				End(s)
				s.Reply(seq, session.ReplyOK, true)
			default:
				beginTracking(s, seq, wanted, to)
			}
		})
	case wanted == nil:
		End(s)
		s.Answer(session.ReplyOK)
	default:
		seq := s.OpenSlot(0)
		s.Suspend()
		beginTracking(s, seq, wanted, nil)
	}
	return true
}

// beginTracking asks all servers to track keys for the client, and then fills slot seq. If a server is down, Ringmain asks
// this server when it is back. to is nil without REDIRECT.
func beginTracking(s *session.Session, seq uint64, wanted *local.Tracking, to *target) {
	if s.Tenant() != nil {
		wanted.KeyPrefix = s.Tenant().Prefix()
	}
	s.Client().Tracking = wanted
	wasTracking := Of(s) != nil
	if !wasTracking {
		s.SetTracker(newState(s, s.Client()))
	}
	Of(s).redirect(to)
	Of(s).begin(wasTracking, func(refusal []byte) {
		if refusal == nil {
			s.Reply(seq, session.ReplyOK, true)
			return
		}
		End(s)
		s.Reply(seq, refusal, true)
	})
}

// End ends CLIENT TRACKING.
func End(s *session.Session) {
	if Of(s) == nil {
		return
	}
	Of(s).stop()
	s.SetTracker(nil)
	s.Client().Tracking = nil
}
