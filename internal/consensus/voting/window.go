package voting

import "time"

// Window limits how many operations are in progress on the servers of a quorum. If the answer to a request comes too late,
// the server has executed the request for nothing, and Ringmain sends the request again. So without a limit, a few thousand
// clients could cause so many requests that none of the clients gets an answer in time.
//
// The window grows while the servers answer quickly, and shrinks when they are slow (additive increase and multiplicative
// decrease by delay, as in TCP Vegas: Brakmo, Peterson, 1995). If an operation does not fit into the window, it waits in a
// queue of the lock engine or the counter engine. A Window must only be used on one event loop.
type Window struct {
	size, inProgress int
	grown            int     // number of fast answers since the window last grew
	shrunk           Instant // time of the last reduction
}

const (
	// minWindow and maxWindow limit the size. The minimum keeps servers busy, and the maximum is far below maxCalls.
	minWindow, maxWindow = 16, 4096
	// InitialWindow is the size of a new window.
	InitialWindow = 64
	// The window grows if answers take less than 1/fastShare of their timeout. It shrinks by a quarter if answers take more
	// than 2/fastShare of their timeout, but at most once per timeout.
	fastShare = 4
)

// NewWindow returns a Window with the given size. In tests, size can be less than minWindow. Such a window never shrinks.
func NewWindow(size int) Window { return Window{size: size} }

// Open reports whether another operation fits.
func (w *Window) Open() bool { return w.inProgress < w.size }

// Begin records the beginning of an operation, even if the window is full.
func (w *Window) Begin() { w.inProgress++ }

// End records the end of an operation. There must be one call for each call of Begin.
func (w *Window) End() { w.inProgress-- }

// InProgress returns the number of operations in progress.
func (w *Window) InProgress() int { return w.inProgress }

// Observe must be called when a majority of the servers has answered. It adjusts the size of the window. took is how
// long the servers needed for their answers, and timeout is the limit for each answer. waiting is true if operations
// are waiting because the window is full.
func (w *Window) Observe(took, timeout time.Duration, now Instant, waiting bool) {
	switch {
	case took > 2*timeout/fastShare:
		if now.Since(w.shrunk) >= timeout {
			w.size, w.shrunk, w.grown = min(w.size, max(minWindow, w.size-w.size/4)), now, 0
		}
	case took <= timeout/fastShare && waiting:
		if w.grown++; w.grown >= w.size {
			w.size, w.grown = min(maxWindow, w.size+w.size/8), 0
		}
	}
}
