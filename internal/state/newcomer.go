package state

// A *newcomer* is a server that waits for its adoption, and that the pool has never used. Clients may have counted in its keys, wherever
// the pool's list places them.

// IsOfNewcomer reports whether a server that is out is one. runID is that of its latest use, or "".
func (c Condition) IsOfNewcomer(runID string) bool {
	inEarlierCache := runID == "" && c.Code == ForeignData && c.Refuge != 0 // a plan of 0.7.0 lacks the flag
	return c.Newcomer || inEarlierCache
}

// Newcomers returns those in a plan.
func (p *Plan) Newcomers() (list []Listed) {
	for _, s := range p.Servers {
		if s.Condition.IsOfNewcomer(s.RunID) {
			list = append(list, s.Listed)
		}
	}
	return list
}
