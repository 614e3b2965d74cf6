package topology

import (
	"slices"
	"sync"

	"ringmain/internal/state"
)

// inbox has what other goroutines pass to Run. It has a lock of its own, so that an event loop never waits for the Controller.
type inbox struct {
	// wake is called after each change that a task may wait for.
	wake func()

	mu       sync.Mutex
	reports  []report // by slot
	requests []*request
	stopped  bool // Run has ended
	// news is set if the next step is due at once, and nodeNews if a report has changed since the nodes have been told.
	news, nodeNews bool
}

// report is what health checks and connections have found out about a server.
type report struct {
	down    state.Condition // why the server is down; zero if the server is up
	changed bool            // a connection has reached a new process, so the server was restarted
}

// request is a request from an operator, or anything else whose end somebody waits for.
type request struct {
	do   func(*Controller) error
	done chan struct{} // closed when err is set
	err  error
	// early is set if it is also executed before the first view is in use, and during a move.
	early bool
	// node is the name of the node if it asks for a failover, and otherwise "".
	node string
}

func newRequest(do func(*Controller) error, early bool) *request {
	return &request{do: do, done: make(chan struct{}), early: early}
}

func (r *request) finish(err error) {
	r.err = err
	close(r.done)
}

func (r *request) isFinished() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

func anyRequest(*request) bool { return true }

// HealthChanged tells the Controller the result of the health checks: why a server is down, or no condition if it is up. It does not wait.
func (in *inbox) HealthChanged(server int, down state.Condition) {
	in.editReport(server, func(r *report) { r.down = down })
}

// ProcessChanged tells the Controller that a server was restarted. Call it when a connection has reached a process with
// a new run id. It does not wait.
func (in *inbox) ProcessChanged(server int) {
	in.editReport(server, func(r *report) { r.changed = true })
}

func (in *inbox) editReport(slot int, edit func(*report)) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if slot >= len(in.reports) {
		return
	}
	before := in.reports[slot]
	if edit(&in.reports[slot]); in.reports[slot] != before {
		in.news, in.nodeNews = true, true
		in.wake()
	}
}

// addNews makes the next step due at once.
func (in *inbox) addNews() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.news = true
	in.wake()
}

// takeNews reports whether anything has happened since the previous call that needs a step.
func (in *inbox) takeNews() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	news := in.news
	in.news = false
	return news
}

func (in *inbox) hasNodeNews() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.nodeNews
}

func (in *inbox) takeNodeNews() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.nodeNews = false
}

// takeReports adds the reports to those in latest, which has an element for each slot.
func (in *inbox) takeReports(latest []report) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for i, found := range in.reports {
		latest[i].down = found.down
		latest[i].changed = latest[i].changed || found.changed
		in.reports[i].changed = false
	}
}

// takeChanged reports whether a server has been restarted since this was last asked.
func (in *inbox) takeChanged(slot int) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	changed := in.reports[slot].changed
	in.reports[slot].changed = false
	return changed
}

// down returns the present reason why a server is down, or zero.
func (in *inbox) down(slot int) state.Condition {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.reports[slot].down
}

// addSlot makes room for the reports about one more server.
func (in *inbox) addSlot() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.reports = append(in.reports, report{})
}

// clearSlot forgets the reports about a server.
func (in *inbox) clearSlot(slot int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.reports[slot] = report{}
}

// enqueue adds a request, unless Run has ended.
func (in *inbox) enqueue(r *request) (added bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.stopped {
		in.requests = append(in.requests, r)
		in.news = in.news || r.early
		in.wake()
	}
	return !in.stopped
}

// withdraw removes a request, unless it has begun. r may be nil.
func (in *inbox) withdraw(r *request) (removed bool) {
	return in.nextRequest(func(other *request) bool { return other == r }) != nil
}

// hasRequest reports whether a request in the queue meets a condition.
func (in *inbox) hasRequest(meets func(*request) bool) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.ContainsFunc(in.requests, meets)
}

// refuseRequests makes enqueue fail from now on.
func (in *inbox) refuseRequests() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.stopped = true
}

// nextRequest removes the oldest request that meets a condition from the queue, and returns it. It returns nil if there is none.
func (in *inbox) nextRequest(meets func(*request) bool) *request {
	in.mu.Lock()
	defer in.mu.Unlock()
	i := slices.IndexFunc(in.requests, meets)
	if i < 0 {
		return nil
	}
	r := in.requests[i]
	in.requests = slices.Delete(in.requests, i, i+1)
	return r
}
