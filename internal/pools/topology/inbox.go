package topology

import (
	"slices"
	"sync"

	"ringmain/internal/pools/state"
)

// inbox has what other goroutines pass to Run.
type inbox struct {
	mu       sync.Mutex
	reports  []report // by slot
	requests []*request
	stopped  bool // Run has ended
}

// report is what health checks and connections have found out about a server.
type report struct {
	down    state.Condition // why the server is down; zero if the server is up
	changed bool            // a connection has reached a new process, so the server was restarted
}

// request is a request from an operator.
type request struct {
	do   func(*Controller) error
	done chan struct{} // closed when err is set
	err  error
	// early is set if Run also executes the request before the first view is in use.
	early bool
}

func newRequest(do func(*Controller) error, early bool) *request {
	return &request{do: do, done: make(chan struct{}), early: early}
}

func (r *request) finish(err error) {
	r.err = err
	close(r.done)
}

// HealthChanged tells the Controller the result of the health checks: why a server is down, or no condition if it is
// up. After the call, the caller must make World.Wait return.
func (c *Controller) HealthChanged(server int, down state.Condition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if server < len(c.reports) {
		c.reports[server].down = down
	}
}

// ProcessChanged tells the Controller that a server was restarted. Call it when a connection has reached a process with
// a new run id. After the call, the caller must make World.Wait return.
func (c *Controller) ProcessChanged(server int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if server < len(c.reports) {
		c.reports[server].changed = true
	}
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

// down returns why a server is down now.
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
	}
	return !in.stopped
}

// withdraw removes a request, unless Run has begun it.
func (in *inbox) withdraw(r *request) (removed bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	i := slices.Index(in.requests, r)
	if i >= 0 {
		in.requests = slices.Delete(in.requests, i, i+1)
	}
	return i >= 0
}

func (in *inbox) hasRequests() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.requests) > 0
}

// refuseRequests makes enqueue fail from now on.
func (in *inbox) refuseRequests() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.stopped = true
}

// nextRequest removes the oldest request from the queue, and returns it. If onlyEarly is set, it ignores all requests that are not early.
func (in *inbox) nextRequest(onlyEarly bool) *request {
	in.mu.Lock()
	defer in.mu.Unlock()
	i := slices.IndexFunc(in.requests, func(r *request) bool { return r.early || !onlyEarly })
	if i < 0 {
		return nil
	}
	r := in.requests[i]
	in.requests = slices.Delete(in.requests, i, i+1)
	return r
}
