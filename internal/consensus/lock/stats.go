package lock

// Stats are the counters of an Engine, and the sizes of its tables.
type Stats struct {
	// Granted, Held and Failed count acquisitions by their result. Granted counts successful acquisitions. Held counts
	// acquisitions that were refused because another client holds a lock. Failed counts acquisitions that got no
	// majority in time.
	Granted, Held, Failed uint64
	// Splits counts attempts in which several clients got some of the votes, but no client got a majority.
	Splits uint64
	// Extended and Released count successful extensions and releases.
	Extended, Released uint64
	// InProgress is the number of operations that have not ended yet. A client that waits for a lock only counts
	// during its attempts to take the lock.
	InProgress int
	// Waiting is the number of clients that wait for a lock. Cached is the number of locks whose ops the engine
	// remembers. Pending is the number of releases that continue in the background.
	Waiting, Cached, Pending int
}

// Stats returns the current values.
func (e *Engine) Stats() Stats {
	s := e.stats
	s.InProgress, s.Waiting, s.Cached, s.Pending = e.gate.queued, e.waiting, len(e.cache), e.pending
	return s
}

// acquired counts an acquisition by its result.
func (s *Stats) acquired(v Verdict) {
	switch v {
	case Yes:
		s.Granted++
	case No:
		s.Held++
	case Failed:
		s.Failed++
	}
}

// countYes returns a callback that increments n if the result is Yes, and then calls done.
func countYes(n *uint64, done func(Result)) func(Result) {
	return func(r Result) {
		if r.Verdict == Yes {
			*n++
		}
		done(r)
	}
}
