package proxy

import (
	"ringmain/proxy/clients"
	"ringmain/proxy/tracking"
	"ringmain/router"
)

// keyView says which keys a client sees. Invalidations only pass between clients with the same one.
type keyView struct {
	scope  router.Scope
	prefix string
}

func (s *Session) keyView() keyView {
	if s.tenant == nil {
		return keyView{scope: s.listenerScope}
	}
	return keyView{s.listenerScope, string(s.tenant.Prefix())}
}

// accepts reports whether the client can get invalidations for the keys of a view.
func (s *Session) accepts(view keyView) bool {
	return !s.gone && !s.closing && s.access != noAccess && s.keyView() == view
}

// target implements tracking.Target. It is immutable.
type target struct {
	from, at *Core
	s        *Session // only the loop of at may use it
	view     keyView
}

// FindTarget implements tracking.CommandSession.
func (h *host) FindTarget(id int64, found func(seq uint64, to tracking.Target)) (done bool) {
	s := h.session()
	from, user, view := s.core, s.user, s.keyView()
	done = queryLoops(s, func(c *Core) tracking.Target {
		for _, other := range c.sessions {
			if other.client.ID == id && other.accepts(view) && clients.VisibleTo(other.host(), user) {
				return &target{from, c, other, view}
			}
		}
		return nil
	}, func(seq uint64, answers []tracking.Target, lost bool) {
		for _, to := range answers {
			if to != nil {
				found(seq, to)
				return
			}
		}
		if lost {
			s.Reply(seq, []byte(errLoopQuery), true)
			return
		}
		found(seq, nil)
	})
	if done && !s.replies.empty() {
		s.suspend()
	}
	return done
}

// Deliver implements tracking.Target.
func (t *target) Deliver(messages []tracking.Message, done func(reached bool)) {
	if t.at == t.from {
		done(t.receive(messages))
		return
	}
	t.from.runOn(t.at.loop, func() {
		reached := t.receive(messages)
		t.at.runOn(t.from.loop, func() { done(reached) })
	})
}

// receive pushes messages to the client, on its own loop.
func (t *target) receive(messages []tracking.Message) (reached bool) {
	if !t.s.accepts(t.view) {
		return false
	}
	var b []byte
	for _, m := range messages {
		b = m.Append(b, &t.s.client)
	}
	if len(b) > 0 {
		t.s.pushMessage(b)
	}
	return !t.s.gone
}
