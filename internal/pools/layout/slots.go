package layout

import (
	"slices"
	"time"
)

// Slots gives each server of a pool a number, its server slot. This number stays the same while other servers join or
// leave the pool. The zero value has no slots.
//
// When a server has left the pool, its slot may still be in use for some time, for example by connections that are closing
// and by cursors of scans. So if the same server returns, it gets the same slot again. For a new server,
// Slots chooses in this order:
//
//  1. the slot that has been free for the longest time, if this is longer than reuseAfter. So a pool does not use more
//     slots than necessary, even if its servers change often.
//  2. a slot that was never used
//  3. the slot that has been free for the longest time
type Slots struct{ slots []slot }

// slot is the state of one server slot.
type slot struct {
	name string    // the name of the current or last server, "" if the slot was never used
	used bool      // the server with this name is in the pool
	left time.Time // when the last server left the pool
}

// When a server has left the pool, its slot may still be in use for the duration reuseAfter, but not longer.
const reuseAfter = 15 * time.Minute

// NewSlots returns n slots, which no server has used yet.
func NewSlots(n int) *Slots { return &Slots{make([]slot, n)} }

// Take replaces the servers of the pool by those with the given names. There must not be more names than slots. joined
// has the slots of the new servers, and left has the slots of the servers that are not in the pool any more. Both lists
// are in ascending order. If a new server gets the slot of a server that has just left, this slot is in both lists.
// leftNames has the names of the servers that have left.
func (s *Slots) Take(now time.Time, names []string) (joined, left []int, leftNames []string) {
	wanted := map[string]bool{}
	for _, name := range names {
		wanted[name] = true
	}
	for i := range s.slots {
		sl := &s.slots[i]
		if sl.used && !wanted[sl.name] {
			sl.used, sl.left = false, now
			left, leftNames = append(left, i), append(leftNames, sl.name)
		}
	}
	for i := range s.slots {
		sl := &s.slots[i]
		if !wanted[sl.name] {
			continue
		}
		delete(wanted, sl.name) // this server already has a slot
		if !sl.used {
			sl.used = true
			joined = append(joined, i)
		}
	}
	for _, name := range names {
		if wanted[name] {
			i := s.free(now)
			s.slots[i] = slot{name: name, used: true}
			joined = append(joined, i)
		}
	}
	slices.Sort(joined)
	return joined, left, leftNames
}

// free returns the slot that a new server gets.
func (s *Slots) free(now time.Time) int {
	neverUsed, oldest := -1, -1
	for i := range s.slots {
		switch sl := &s.slots[i]; {
		case sl.used:
		case sl.name == "":
			if neverUsed < 0 {
				neverUsed = i
			}
		case oldest < 0 || sl.left.Before(s.slots[oldest].left):
			oldest = i
		}
	}
	if neverUsed >= 0 && (oldest < 0 || now.Sub(s.slots[oldest].left) < reuseAfter) {
		return neverUsed
	}
	return oldest
}

// Each calls f(slot, name) for every server of the pool.
func (s *Slots) Each(f func(slot int, name string)) {
	for i, sl := range s.slots {
		if sl.used {
			f(i, sl.name)
		}
	}
}

// assign is Take for servers, and returns the slot of each one. A server with a new address counts as another server.
func (s *Slots) assign(servers []Server, now time.Time) (slotOf []int) {
	var labels []string
	for _, server := range servers {
		labels = append(labels, server.Name+"\n"+server.Address)
	}
	s.Take(now, labels)
	byLabel := map[string]int{}
	s.Each(func(slot int, label string) { byLabel[label] = slot })
	for _, label := range labels {
		slotOf = append(slotOf, byLabel[label])
	}
	return slotOf
}

func (s *Slots) clone() Slots { return Slots{slices.Clone(s.slots)} }
