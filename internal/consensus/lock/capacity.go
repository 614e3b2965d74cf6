package lock

import (
	"slices"
	"time"

	"ringmain/internal/consensus/voting"
)

const (
	// maxCapacityWait is how long an operation waits for capacity before it is refused.
	maxCapacityWait = time.Second
	// checkEvery is the time between two checks of the waiting operations. While no majority can vote, this time is
	// majorityCheckEvery.
	checkEvery         = 100 * time.Millisecond
	majorityCheckEvery = 5 * time.Millisecond
)

// capacity limits the number of operations in progress, so that the servers can answer all of them in time. Without
// this limit, overloaded servers would execute requests after their timeout, and no client would get a lock. Operations
// beyond the limit wait in a queue. The engine can still refuse a waiting operation, because the servers have not
// received any request for it yet.
//
// If no majority can vote, operations also wait, but only for a short time. If they were refused at once, thousands of
// clients would immediately try again, and keep the proxy busy.
type capacity struct {
	clock          voting.Clock
	window         voting.Window
	queue          []*task // in order of arrival; tasks with awaitsCapacity == false no longer wait, and are ignored
	admitting      bool    // admit is running
	checkScheduled bool    // a check of the queue is scheduled

	majority     func() bool // reports whether a majority can vote
	outage       voting.Outage
	majorityWait time.Duration // how long operations wait for a majority: voting.ReconnectTime
}

func newCapacity(clock voting.Clock, majority func() bool) capacity {
	return capacity{clock: clock, majority: majority, majorityWait: voting.ReconnectTime, window: voting.NewWindow(voting.InitialWindow)}
}

// free reports whether an operation can run at once.
func (c *capacity) free() bool { return len(c.queue) == 0 && c.window.Open() && !c.awaitsMajority() }

// awaitsMajority reports whether operations must wait because no majority can vote. If there has been no majority for
// longer than majorityWait, it returns false: operations then run at once, and fail.
func (c *capacity) awaitsMajority() bool {
	now := c.clock.Now()
	c.outage.Update(c.majority(), now)
	return c.outage.On() && !c.outage.LongerThan(c.majorityWait, now)
}

// run starts an operation, and counts it as in progress until gate.leave is called.
func (c *capacity) run(t *task) {
	t.running, t.awaitsCapacity = true, false
	c.window.Begin()
	t.run()
}

// enqueue lets an operation wait for capacity.
func (c *capacity) enqueue(t *task) {
	t.awaitsCapacity, t.awaitsSince = true, c.clock.Now()
	c.queue = append(c.queue, t)
	c.scheduleCheck()
}

// admit runs waiting operations while there is capacity.
func (c *capacity) admit() {
	if c.admitting || len(c.queue) == 0 { // if an operation ends at once, admit is called while the loop below still runs
		return
	}
	c.admitting = true
	for len(c.queue) > 0 && c.window.Open() && !c.awaitsMajority() {
		t := c.queue[0]
		c.queue[0] = nil
		c.queue = c.queue[1:]
		if t.awaitsCapacity {
			c.run(t)
		}
	}
	c.admitting = false
}

// observe adjusts how many operations may be in progress. d is how long a majority of the servers took to answer, and
// timeout is the limit for each answer.
func (c *capacity) observe(d, timeout time.Duration) {
	c.window.Observe(d, timeout, c.clock.Now(), len(c.queue) > 0)
}

// scheduleCheck schedules the next check of the queue.
func (c *capacity) scheduleCheck() {
	if c.checkScheduled || len(c.queue) == 0 {
		return
	}
	c.checkScheduled = true
	in := checkEvery
	if c.outage.On() {
		in = majorityCheckEvery
	}
	c.clock.After(in, func() {
		c.checkScheduled = false
		c.admit()
		c.refuseLate()
		c.scheduleCheck()
	})
}

// refuseLate refuses operations that have waited for too long.
func (c *capacity) refuseLate() {
	now := c.clock.Now()
	var late []*task
	c.queue = slices.DeleteFunc(c.queue, func(t *task) bool {
		if t.awaitsCapacity && !t.patient && now.Since(t.awaitsSince) >= maxCapacityWait {
			late = append(late, t)
		}
		return !t.awaitsCapacity
	})
	for _, t := range late {
		if t.awaitsCapacity { // false if this task has started or ended while the loop refused earlier ones
			t.refuse()
		}
	}
}
