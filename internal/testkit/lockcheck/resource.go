package lockcheck

import "sync"

// Resource is a resource that a lock protects. It refuses a write if an earlier write had a larger fencing number. A
// Resource may be used concurrently.
type Resource struct {
	// AcceptAll is set if the resource accepts every write, without checking its fencing number.
	AcceptAll bool

	mu             sync.Mutex
	highest        int64
	taken, refused int
	outOfOrder     int
}

// Write tries to write with this fencing number, and reports whether the resource has accepted the write.
func (r *Resource) Write(fence int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if fence < r.highest {
		if !r.AcceptAll {
			r.refused++
			return false
		}
		r.outOfOrder++
	}
	r.taken++
	r.highest = max(r.highest, fence)
	return true
}

// Counts returns the numbers of accepted and refused writes. outOfOrder is the number of writes that were accepted
// although an earlier write had a larger fencing number.
func (r *Resource) Counts() (taken, refused, outOfOrder int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.taken, r.refused, r.outOfOrder
}
