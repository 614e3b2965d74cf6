package proxy

// Processing a request with very many keys takes long. So the loop does this work in slices, and serves other clients
// in between.

const (
	// sliceUnits is roughly the number of keys that are processed in one slice. This takes a few tenths of a
	// millisecond.
	sliceUnits = 2048
	// maxSlices is how many slices runTasks does in one iteration of the loop.
	maxSlices = 3
)

// task is work that is done in slices.
type task interface {
	// slice does the next part of the work, and reports whether this was the last part.
	slice() (done bool)
}

// addTask adds a task. The loop begins with it in the next iteration.
func (c *Core) addTask(t task) {
	c.tasks = append(c.tasks, t)
	c.scheduleNext()
}

// runTasks does one slice of each task, but at most maxSlices slices. It begins with the task that has waited longest.
func (c *Core) runTasks() {
	for range min(len(c.tasks), maxSlices) {
		t := c.tasks[0]
		c.tasks[0] = nil
		if c.tasks = c.tasks[1:]; !t.slice() {
			c.tasks = append(c.tasks, t)
		}
	}
	if len(c.tasks) > 0 {
		c.scheduleNext()
	}
}
