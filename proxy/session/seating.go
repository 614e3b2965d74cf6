package session

import (
	"slices"
	"time"

	"ringmain/internal/metric"
	"ringmain/proxy/tenure"
)

// This file gives clients back to a member that has returned. See ../sentinel/DESIGN.md.

// cedeTimeout is how long such a client may take to get its pending replies.
const cedeTimeout = 3 * time.Second

// heldTenure is a tenure that has sessions on a loop.
type heldTenure struct {
	*tenure.Tenure
	// seating is the latest one that the loop has begun to apply. It holds the one before, former, until the sessions in leaving have ended.
	seating, former *tenure.Seating
	leaving         []*Session
	deadline        time.Duration // for these, by Elapsed
}

// release is called when the tenure has ended, and with it all its sessions.
func (h *heldTenure) release() {
	h.seating.Release()
	if h.former != nil {
		h.former.Release()
	}
}

// followSeating applies the current Seating to the sessions of a tenure.
func (l *Loop) followSeating(h *heldTenure) {
	if h.former == nil && h.seating != h.Office().Seating() {
		h.former, h.seating = h.seating, h.Office().Hold()
		h.deadline = l.Elapsed() + cedeTimeout
		l.reseat(h)
	}
	if h.former == nil {
		return
	}
	h.leaving = slices.DeleteFunc(h.leaving, func(s *Session) bool { return s.gone || s.replies.empty() && !s.outage.hasQueue() })
	if len(h.leaving) > 0 {
		if l.Elapsed() < h.deadline {
			return
		}
		for _, s := range h.leaving {
			s.gone = true
			s.abort()
		}
		l.discardRequests(h.Tenure, "was given up, because a client of it has been sent to another proxy")
	}
	h.former.Release()
	h.former, h.leaving = nil, nil
}

// reseat ends the sessions that belong to a returning member. When a round begins or a client's order changes, it keeps the strict
// limit for those that the members would send elsewhere.
func (l *Loop) reseat(h *heldTenure) {
	beginsRound, regroups := h.seating.BeginsRound(h.former), h.seating.Regroups(h.former)
	if !beginsRound && !regroups && len(h.seating.Returning) == 0 {
		return
	}
	mayMove := func(s *Session) bool {
		return beginsRound || regroups && h.seating.MovesClient(h.former, s.listener().SentinelName, s.RemoteAddr())
	}
	for _, s := range slices.Clone(l.sessions) {
		switch {
		case s.tenure != h.Tenure || s.gone:
		case s.cede(h.seating):
			h.leaving = append(h.leaving, s)
		case mayMove(s) && !h.seating.IsHome(s.listener().SentinelName, s.RemoteAddr()):
			s.tenure = h.seating.Strict
			l.hold(s.tenure)
		}
	}
}

// cede ends the session after its pending replies if its client belongs to a returning member, and reports whether it does.
func (s *Session) cede(seating *tenure.Seating) bool {
	if len(seating.Returning) == 0 || !seating.Cedes(s.listener().SentinelName, s.RemoteAddr(), s.Loop.Elapsed()-s.openedAt) {
		return false
	}
	if !s.drained {
		s.Loop.stats.Cut[metric.CutSwitched]++
		s.Drain()
	}
	return true
}
