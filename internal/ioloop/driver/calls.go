package driver

import (
	"sync"
	"sync/atomic"
)

// Calls is a queue of functions that other goroutines want a loop to call. Any goroutine may use it, but only the loop
// may call Take.
type Calls struct {
	// Wake wakes the loop. Add calls Wake if the queue was empty, but never after Stop has returned.
	Wake func()
	// Max is how many functions can wait; 0 means no limit.
	Max int

	mu      sync.Mutex // guards queue and stopped
	queue   []func()
	stopped bool
	pending atomic.Bool // queue is not empty
	taken   []func()    // the result of the last Take
}

// Add adds a function. It returns false if the queue is full or has been stopped.
func (c *Calls) Add(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped || c.Max > 0 && len(c.queue) >= c.Max {
		return false
	}
	c.queue = append(c.queue, f)
	if len(c.queue) == 1 {
		c.pending.Store(true)
		c.Wake()
	}
	return true
}

// Len returns the number of functions that wait.
func (c *Calls) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue)
}

// Pending reports whether functions wait. It takes no lock.
func (c *Calls) Pending() bool { return c.pending.Load() }

// Take empties the queue and returns the functions that were in it. Pass them to Run. The list is valid until the next
// call of Take.
func (c *Calls) Take() []func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.taken, c.queue = c.queue, c.taken[:0]
	c.pending.Store(false)
	return c.taken
}

// Run calls the functions in a list that Take has returned.
func Run(list []func()) {
	for i, f := range list {
		f()
		list[i] = nil
	}
}

// Stop makes Add return false from now on.
func (c *Calls) Stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
}
