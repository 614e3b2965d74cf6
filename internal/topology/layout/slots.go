package layout

import (
	"time"
)

// slots gives each server of a pool a number, its server slot. This number stays the same while other servers join or
// leave the pool.
//
// When a server has left the pool, its slot may still be in use for some time, for example by connections that are closing
// and by cursors of scans. So if the same server returns, it gets the same slot again. For a new server,
// assign chooses in this order:
//
//  1. the slot that has been free for the longest time, if this is longer than reuseAfter. So a pool does not use more
//     slots than necessary, even if its servers change often.
//  2. a slot that was never used
//  3. the slot that has been free for the longest time
type slots []slot

// slot is the state of one server slot.
type slot struct {
	server Server    // the identity of the current or last server; zero if the slot was never used
	used   bool      // this server is in the pool
	left   time.Time // when the last server left the pool
}

// When a server has left the pool, its slot may still be in use for the duration reuseAfter, but not longer.
const reuseAfter = 15 * time.Minute

// assign replaces the servers of the pool, and returns the slot of each one. There must not be more servers than slots. A server
// with a new address counts as another server.
func (s slots) assign(servers []Server, now time.Time) (slotOf []int) {
	slotOf, wanted := make([]int, len(servers)), map[Server]int{}
	for i, server := range servers {
		slotOf[i], wanted[server.identity()] = -1, i
	}
	for k := range s {
		i, stays := wanted[s[k].server]
		if stays {
			slotOf[i] = k
		} else if s[k].used {
			s[k].left = now
		}
		s[k].used = stays
	}
	for i, server := range servers {
		if slotOf[i] < 0 {
			slotOf[i] = s.free(now)
			s[slotOf[i]] = slot{server: server.identity(), used: true}
		}
	}
	return slotOf
}

// free returns the slot that a new server gets.
func (s slots) free(now time.Time) int {
	neverUsed, oldest := -1, -1
	for i := range s {
		switch sl := &s[i]; {
		case sl.used:
		case sl.server.Name == "":
			if neverUsed < 0 {
				neverUsed = i
			}
		case oldest < 0 || sl.left.Before(s[oldest].left):
			oldest = i
		}
	}
	if neverUsed >= 0 && (oldest < 0 || now.Sub(s[oldest].left) < reuseAfter) {
		return neverUsed
	}
	return oldest
}
