package proxy

import (
	"bytes"

	"ringmain/proxy/session"
	"ringmain/proxy/settings"
)

// selectDatabase executes SELECT.
func (s *Session) selectDatabase(args [][]byte) (done bool) {
	n, ok, done := settings.Select(&s.Session, &s.databasesQueried, args)
	if !ok {
		return done
	}
	if n != 0 && s.core.redirects.TrySelect(&s.Session, n, s.databaseChanged) {
		return true
	}
	s.Client().Database = n
	s.databaseChanged(s.OpenSlot(0))
	return true
}

// Databases implements local.Describer.
func (s *Session) Databases() int { return settings.Databases(&s.Session) }

// protocolChanged makes the client's dedicated connections use its new protocol, too, and answers its HELLO or RESET.
func (s *Session) protocolChanged(reply []byte) {
	s.tx().ProtocolChanged(s.multi())
	if s.Tracker() == nil || !s.tracking().Redirects() {
		s.Answer(reply)
		if s.Tracker() != nil {
			s.tracking().Restart()
		}
		return
	}
	reply = bytes.Clone(reply)
	seq := s.OpenSlot(0)
	s.Suspend()
	s.tracking().Follow(func() { s.Reply(seq, reply, true) })
}

// databaseChanged makes the client's dedicated connections use its new database, too. Then it answers SELECT in slot seq.
func (s *Session) databaseChanged(seq uint64) {
	s.tx().DatabaseChanged(s.multi())
	answer := func() { s.Reply(seq, session.ReplyOK, true) }
	if s.Tracker() == nil {
		answer()
		return
	}
	s.Suspend()
	s.tracking().Follow(answer)
}
