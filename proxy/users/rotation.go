package users

import "hash/maphash"

// Mark tells which password a client has logged in with. It is short, because each client has one, and it grants nothing.
type Mark uint32

// markSeed is the same for all Sets, so that a Mark outlasts reloads.
var markSeed = maphash.MakeSeed()

// MarkOf returns the Mark of a password, which means nothing outside this process.
func MarkOf(password []byte) Mark { return Mark(maphash.Bytes(markSeed, password)) }

// IsPrevious reports whether a login with this name and password works now, but would fail without previous passwords. s may be nil.
func (s *Set) IsPrevious(name string, m Mark) bool {
	if s == nil {
		return false
	}
	isCurrent, isPrevious := s.matches(name, m)
	for _, other := range s.accepted {
		current, previous := other.matches(name, m)
		isCurrent, isPrevious = isCurrent || current, isPrevious || previous
	}
	return isPrevious && !isCurrent
}

// matches compares m with both passwords of an account of s itself.
func (s *Set) matches(name string, m Mark) (current, previous bool) {
	a := s.byName[name]
	if a == nil {
		return false, false
	}
	valid := a.marks.Load()
	return valid[0] == m, valid[1] == m
}
