package proxy

import (
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/users"
)

// killClients executes CLIENT KILL. A client that kills itself gets the reply first.
func (s *Session) killClients(args [][]byte) (done bool) {
	filter, text := local.ParseKill(args, s.client.ID, s.userVisible)
	if text != "" {
		s.fail(text)
		return true
	}
	oldForm := len(args) == oldKill
	user := s.user
	return queryLoops(s, func(c *Core) int { return c.kill(filter, s, user) }, func(seq uint64, counts []int, lost bool) {
		killed := 0
		for _, n := range counts {
			killed += n
		}
		reply := local.AppendKilled(nil, oldForm, killed)
		if lost {
			reply = []byte(errLoopQuery)
		}
		s.Reply(seq, reply, true)
	})
}

// userVisible reports whether an account with this name exists and is visible to the client. If the client's account
// has a key_prefix, the client only knows its own account.
func (s *Session) userVisible(name string) bool {
	if s.tenant != nil {
		return name == s.client.UserName()
	}
	return s.core.Local.UsersFor(&s.client).Knows(name)
}

// oldKill is the number of arguments in the old form of the command: CLIENT KILL address.
const oldKill = 3

// kill disconnects the clients of this loop that match the filter and are visible to the account user. It returns the
// number of these clients. sender is the session that has sent the CLIENT KILL. If the client of this session also
// matches, it gets the reply before it is disconnected.
func (c *Core) kill(filter *local.ClientFilter, sender *Session, user *users.User) int {
	killed := 0
	for _, s := range c.sessions {
		switch {
		case s.gone || !s.matches(filter, user):
			continue
		case s == sender:
			s.end()
		default:
			s.kill()
		}
		killed++
	}
	return killed
}

// matches reports whether the client matches the filter f, and is visible to the account u.
func (s *Session) matches(f *local.ClientFilter, u *users.User) bool {
	return s.visibleTo(u) && f.Matches(&s.client, s.kind(), s.conn.RemoteAddr(), s.conn.LocalAddr())
}

// kill disconnects the client at once. Pending commands get no reply.
func (s *Session) kill() {
	s.gone = true
	s.core.stats.Cut[metric.CutKilled]++
	s.core.Log.Debug("client ended (CLIENT KILL)", "client", s.conn.RemoteAddr(), "id", s.client.ID)
	s.releaseServerState()
	if s.conn.Buffered() == 0 {
		s.conn.CloseAfterFlush() // like Redis, without the TCP reset of an abort
		return
	}
	s.abandon()
}
