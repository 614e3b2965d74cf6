package session

import "ringmain/router"

// AdmitsAll reports whether the session may send a request of size bytes to each of n places now (see Sender.Admits). If not,
// the session resumes when it can try again.
func AdmitsAll(s Sender, n int, place func(int) router.Place, size int) bool {
	for i := range n {
		if !s.Admits(place(i), size) {
			return false
		}
	}
	return true
}

// FailIfDown checks whether one of n places is known to be down. If so, it answers with the error
// and returns true, so that no part of the command is executed.
func FailIfDown(s Requester, n int, place func(int) router.Place) bool {
	for i := range n {
		if f := s.ConnTo(place(i)).Reject(); f != nil {
			s.Answer(f.AppendReply(nil))
			return true
		}
	}
	return false
}

// Requester sends a command's requests, and answers it.
type Requester interface {
	Sender
	Replies
}
