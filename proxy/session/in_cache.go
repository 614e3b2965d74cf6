package session

// InCache reports whether the command in a slot uses a cache whose commands wait.
func (s *Session) InCache(seq uint64) bool {
	sl := s.replies.at(seq)
	return sl.brief.snapshot != nil && sl.brief.options.Wait > 0 || sl.kept != nil && sl.kept.cache && sl.kept.limit > 0
}
