package session

import "ringmain/internal/ioloop"

// Processing a request with very many keys takes long. So the loop does this work in slices, and serves other clients
// in between.

// maxSlices is how many slices runTasks does in one iteration of the loop.
const maxSlices = 3

// AddTask adds a task. The loop begins with it in the next iteration.
func (l *Loop) AddTask(t Task) {
	l.tasks = append(l.tasks, t)
	l.scheduleNext()
}

// runTasks does one slice of each task, but at most maxSlices slices. It begins with the task that has waited longest.
func (l *Loop) runTasks() {
	for range min(len(l.tasks), maxSlices) {
		t := l.tasks[0]
		l.tasks[0] = nil
		if l.tasks = l.tasks[1:]; !t.Slice() {
			l.tasks = append(l.tasks, t)
		}
	}
	if len(l.tasks) > 0 {
		l.scheduleNext()
	}
}

// schedule has the sessions and tasks that a loop continues in its next iteration.
type schedule struct {
	// backlogs has the sessions that will continue with their backlog in the next iteration. There are two lists, which
	// runNext swaps each time: while it goes through one of them, sessions are added to the other.
	backlogs, otherBacklogs []*Session
	tasks                   []Task
	nextTimer               ioloop.Timer
}

// scheduleNext makes the loop call runNext at the end of the next iteration.
func (l *Loop) scheduleNext() {
	if l.nextTimer == nil {
		l.nextTimer = l.After(1, func() { l.Events.AtEnd(l.runNext) })
	}
}

// runNext continues with the backlogs and tasks that were scheduled for this iteration.
func (l *Loop) runNext() {
	l.nextTimer = nil
	list := l.backlogs
	l.backlogs = l.otherBacklogs[:0]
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
	l.otherBacklogs = list[:0]
	l.runTasks()
}

// Task is work that is done in slices.
type Task interface {
	// Slice does the next part of the work, and reports whether this was the last part.
	Slice() (done bool)
}
