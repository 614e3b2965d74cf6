package rerouting

import "ringmain/internal/state"

// noteNewcomers must be called before event loops use the other servers.
func (r *Sole) noteNewcomers(uses []state.Use) {
	var list []state.Listed
	for _, u := range uses {
		if u.Condition.IsOfNewcomer(u.RunID) {
			list = append(list, u.Listed)
		}
	}
	r.newcomers.Store(&list)
}

// Newcomers returns those of the latest view, which must not be changed. Any goroutine may call it.
func (r *Sole) Newcomers() []state.Listed {
	if list := r.newcomers.Load(); list != nil {
		return *list
	}
	return nil
}
