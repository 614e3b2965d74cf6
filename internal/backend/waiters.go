package backend

import "container/list"

// Ticket stands for one call of Server.Wait. The zero value stands for none.
type Ticket struct {
	waiters *list.List
	element *list.Element
}

// Cancel ends the wait, unless it has ended already. It takes constant time, which matters if thousands of clients wait for a
// server that is down.
func (t Ticket) Cancel() {
	if t.waiters != nil {
		t.waiters.Remove(t.element)
	}
}

// Wait calls w.Writable once, as soon as there may be room in the queue again.
func (s *Server) Wait(w Waiter) Ticket {
	if s.waiters == nil {
		s.waiters = list.New()
	}
	t := Ticket{s.waiters, s.waiters.PushBack(w)}
	if s.awaitsPermit() {
		s.awaitPermit()
	}
	return t
}

// CancelWait ends a Wait: w.Writable will not be called. It searches all waiters, unlike Ticket.Cancel.
func (s *Server) CancelWait(w Waiter) {
	if !s.hasWaiters() {
		return
	}
	for e := s.waiters.Front(); e != nil; {
		next := e.Next()
		if e.Value == w {
			s.waiters.Remove(e)
		}
		e = next
	}
}

func (s *Server) hasWaiters() bool { return s.waiters != nil && s.waiters.Len() > 0 }

// wake calls Writable for everybody who has called Wait.
func (s *Server) wake() {
	if s.anyExhausted {
		s.renewPatience()
	}
	waiters := s.waiters
	s.waiters = nil
	for waiters != nil && waiters.Len() > 0 {
		waiters.Remove(waiters.Front()).(Waiter).Writable()
	}
}
