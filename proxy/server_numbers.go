package proxy

import "slices"

// When a reload replaces or removes a pool, later pools may get the numbers of its servers. But pending commands and
// transactions remember such numbers, and must never reach a server of another pool through them. So each loop releases the
// numbers only when none of its sessions can use them any more.

// retiredNumbers has the numbers of a former pool's servers, until the loop releases them.
type retiredNumbers struct {
	numbers []int32
	// pendingUntil has the sessions that had pending commands when the pool left, by the ID of the client. The value is the
	// number of the first reply slot after these commands.
	pendingUntil map[int64]uint64
}

// retireNumbers is called when the servers with these numbers have left for good.
func (c *Core) retireNumbers(numbers []int32) {
	r := retiredNumbers{numbers, map[int64]uint64{}}
	for _, s := range c.Sessions() {
		if s.Pending() == 0 {
			continue
		}
		end := s.NextSlot()
		if s.Blocked() { // it can wait forever in another pool, and in this pool its connection is closed
			end--
		}
		r.pendingUntil[s.Client().ID] = end
	}
	c.retired = append(c.retired, r)
}

// ReleaseNumbers returns the numbers of former servers that the loop no longer uses, each of them only once. It forgets what
// it has learned about these servers. When all loops have released a number, another server may get it.
func (c *Core) ReleaseNumbers() (released []int32) {
	c.retired = slices.DeleteFunc(c.retired, func(r retiredNumbers) bool {
		if slices.ContainsFunc(c.sessions(), r.usedBy) {
			return false
		}
		released = append(released, r.numbers...)
		return true
	})
	c.learned.Forget(released)
	for _, number := range released {
		c.redirects.Forget(number)
		c.hedgers.Forget(number)
	}
	return released
}

// usedBy reports whether a session may still use one of the numbers.
func (r *retiredNumbers) usedBy(s *Session) bool {
	has := func(number int32) bool { return slices.Contains(r.numbers, number) }
	if tx := s.tx(); tx != nil && tx.Placed && has(tx.Place.Server) {
		return true
	}
	if s.call.Uses(has) {
		return true
	}
	return s.PendingBefore(r.pendingUntil[s.Client().ID])
}
