package session

import (
	"slices"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
	"ringmain/proxy/tenure"
)

// This file disconnects the clients whose tenure has ended, before anything that they have sent reaches a server. See
// ../sentinel/DESIGN.md.

// tenureInterval is how often a loop checks its tenures without input. It is much shorter than the freeze that ends one, so the timer
// is due in the first iteration afterwards, in which other timers and replies resume the commands that have waited.
const tenureInterval = 100 * time.Millisecond

// tenures is the state of a Loop for the tenures of its sessions.
type tenures struct {
	held     []*heldTenure // empty unless a Sentinel listener names a listener
	reviewed time.Duration // by Elapsed
	timer    ioloop.Timer
	atEnd    func() // reviews the tenures, allocated once
	awaited  bool   // atEnd will run in this iteration
}

// SetTenure binds the session to the tenure in which its client was accepted. It is called before the session is opened.
func (s *Session) SetTenure(t *tenure.Tenure) { s.tenure = t }

// followOffice is called when the session is opened, and when its listener may have got or lost a name.
func (s *Session) followOffice(office *tenure.Office) {
	if office != nil && s.tenure == nil {
		if s.tenure = office.Current(); s.tenure == nil {
			s.dismiss()
			return
		}
	}
	if s.tenure == nil {
		return
	}
	switch {
	case !s.tenure.Valid():
		s.Loop.hold(s.tenure)
		s.Loop.reviewTenures()
	case office == nil:
		s.tenure = nil
	default:
		if now := office.Current(); now != nil && office != s.tenure.Office() { // a reload has changed the office
			s.tenure = now
		}
		s.Loop.hold(s.tenure)
		s.cede(office.Seating())
	}
}

// hold makes the loop check a tenure until it ends.
func (l *Loop) hold(t *tenure.Tenure) {
	if !slices.ContainsFunc(l.tenures.held, func(h *heldTenure) bool { return h.Tenure == t }) {
		l.tenures.held = append(l.tenures.held, &heldTenure{Tenure: t, seating: t.Office().Hold()})
	}
	if l.tenures.atEnd == nil {
		l.tenures.atEnd = func() {
			l.tenures.awaited = false
			l.reviewTenures()
		}
	}
	l.watchTenures()
}

// watchTenures keeps the timer running while the loop holds a tenure.
func (l *Loop) watchTenures() {
	if l.tenures.timer != nil || len(l.tenures.held) == 0 || l.closed {
		return
	}
	l.tenures.timer = l.After(tenureInterval, func() {
		l.tenures.timer = nil
		l.reviewTenures()
		l.watchTenures()
	})
}

// guardTenures is called before a session executes its input, if the loop holds a tenure. It notices a freeze before the
// iteration at once, and one within the iteration before the output is sent.
func (l *Loop) guardTenures() {
	if l.Elapsed()-l.tenures.reviewed > 2*tenureInterval {
		l.reviewTenures()
	}
	if !l.tenures.awaited {
		l.tenures.awaited = true
		l.Events.AtEnd(l.tenures.atEnd)
	}
}

// reviewTenures ends the sessions whose tenure has ended, or that belong to another member.
func (l *Loop) reviewTenures() {
	l.tenures.reviewed = l.Elapsed()
	for i := 0; i < len(l.tenures.held); { // followSeating can add one
		h := l.tenures.held[i]
		if h.Valid() {
			l.followSeating(h)
			i++
			continue
		}
		l.tenures.held = slices.Delete(l.tenures.held, i, i+1)
		l.endTenure(h.Tenure)
		h.release()
	}
}

// endTenure disconnects the clients of a tenure, and discards their requests on the way to the servers. In a cut, the kernel can also
// have requests of clients that have left.
func (l *Loop) endTenure(t *tenure.Tenure) {
	hasRequests := t.Revoked()
	for _, s := range l.sessions {
		if s.tenure == t {
			hasRequests = hasRequests || !s.replies.empty()
			s.dismiss()
		}
	}
	if hasRequests {
		l.discardRequests(t, "was given up, because this proxy was frozen or cut off")
	}
}

// discardRequests resets the server connections on which the clients of a tenure can have requests.
func (l *Loop) discardRequests(t *tenure.Tenure, why string) {
	for _, server := range l.Servers.Servers() {
		if t.Covers(server.Pool()) {
			server.DiscardRequests(why)
		}
	}
}

// dismiss resets the client's connection. The end of the tenure is logged once for all clients.
func (s *Session) dismiss() {
	if s.gone {
		return
	}
	s.gone = true
	s.Loop.stats.Cut[metric.CutSwitched]++
	s.abort()
}
