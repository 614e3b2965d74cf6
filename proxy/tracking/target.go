package tracking

import (
	"ringmain/proxy/session"
	"ringmain/router"
)

// keyView says which keys a client sees. Invalidations only pass between clients with the same one.
type keyView struct {
	scope  router.Scope
	prefix string
}

func viewOf(s *session.Session) keyView {
	if s.Tenant() == nil {
		return keyView{scope: s.ListenerScope()}
	}
	return keyView{s.ListenerScope(), string(s.Tenant().Prefix())}
}

// accepts reports whether the client can get invalidations for the keys of a view.
func accepts(s *session.Session, view keyView) bool {
	return !s.Ending() && s.Authenticated() && viewOf(s) == view
}

// target is the client that a REDIRECT names. It can belong to another loop. A target is immutable.
type target struct {
	from, at *session.Loop
	s        *session.Session // only the loop of at may use it
	view     keyView
}

// findTarget opens a reply slot, and looks for the client with this id on all loops. It passes the slot and this client, or
// nil, to found, perhaps before it returns. The session executes nothing until the slot is filled.
func findTarget(s *session.Session, id int64, found func(seq uint64, to *target)) (done bool) {
	from, user, view := s.Loop, s.User(), viewOf(s)
	done = session.QueryLoops(s, func(c *session.Loop) *target {
		for _, other := range c.Sessions() {
			if other.Client().ID == id && accepts(other, view) && other.VisibleTo(user) {
				return &target{from, c, other, view}
			}
		}
		return nil
	}, func(seq uint64, answers []*target, lost bool) {
		for _, to := range answers {
			if to != nil {
				found(seq, to)
				return
			}
		}
		if lost {
			s.Reply(seq, []byte(session.ErrLoopQuery), true)
			return
		}
		found(seq, nil)
	})
	if done && s.Pending() > 0 {
		s.Suspend()
	}
	return done
}

// deliver passes messages to the client, and owns them from then on. It calls done on the caller's loop, perhaps before it
// returns. reached is false if the client has left, or may no longer see the keys.
func (t *target) deliver(messages []message, done func(reached bool)) {
	if t.at == t.from {
		done(t.receive(messages))
		return
	}
	t.from.RunOn(t.at.Events, func() {
		reached := t.receive(messages)
		t.at.RunOn(t.from.Events, func() { done(reached) })
	})
}

// receive pushes messages to the client, on its own loop.
func (t *target) receive(messages []message) (reached bool) {
	if !accepts(t.s, t.view) {
		return false
	}
	var b []byte
	for _, m := range messages {
		b = m.Append(b, t.s.Client())
	}
	if len(b) > 0 {
		t.s.PushMessage(b)
	}
	return !t.s.Gone()
}
