package proxy

import (
	"ringmain/internal/ioloop"
	"ringmain/proxy/fanout"
)

// Processing a request with very many keys takes long. So the loop does this work in slices, and serves other clients
// in between.

// maxSlices is how many slices runTasks does in one iteration of the loop.
const maxSlices = 3

// addTask adds a task. The loop begins with it in the next iteration.
func (c *Core) addTask(t fanout.Task) {
	c.tasks = append(c.tasks, t)
	c.scheduleNext()
}

// runTasks does one slice of each task, but at most maxSlices slices. It begins with the task that has waited longest.
func (c *Core) runTasks() {
	for range min(len(c.tasks), maxSlices) {
		t := c.tasks[0]
		c.tasks[0] = nil
		if c.tasks = c.tasks[1:]; !t.Slice() {
			c.tasks = append(c.tasks, t)
		}
	}
	if len(c.tasks) > 0 {
		c.scheduleNext()
	}
}

// schedule has the sessions and tasks that a loop continues in its next iteration.
type schedule struct {
	// backlogs has the sessions that will continue with their backlog in the next iteration. There are two lists, which
	// runNext swaps each time: while it goes through one of them, sessions are added to the other.
	backlogs, otherBacklogs []*Session
	tasks                   []fanout.Task
	nextTimer               ioloop.Timer
}

// scheduleNext makes the loop call runNext at the end of the next iteration.
func (c *Core) scheduleNext() {
	if c.nextTimer == nil {
		c.nextTimer = c.loop.After(1, func() { c.loop.AtEnd(c.runNext) })
	}
}

// runNext continues with the backlogs and tasks that were scheduled for this iteration.
func (c *Core) runNext() {
	c.nextTimer = nil
	list := c.backlogs
	c.backlogs = c.otherBacklogs[:0]
	for i, s := range list {
		list[i] = nil
		if s.backlog == nil || s.gone {
			continue
		}
		s.backlog.listed = false
		if !s.waits.has(inputPaused | forReply) {
			s.serveBacklog()
		}
	}
	c.otherBacklogs = list[:0]
	c.runTasks()
}
