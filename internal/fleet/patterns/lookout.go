package patterns

import (
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/state"
)

// Lookout finds the proxies that ignore the patterns for the status of one that may have no coordinator. No decision depends on it.
// The zero value is ready, and any goroutine may call its methods.
type Lookout struct {
	mu     sync.Mutex // is held during a look
	census census
	due    time.Duration
	found  atomic.Pointer[sighting]
}

// sighting has the ignorers that were found under the plan with an epoch.
type sighting struct {
	epoch uint64
	hosts []string
}

// Look takes a census if one is due at the time now. clientList asks one server, because each proxy connects to all. The pause grows with
// the number of proxies, so that all together repeat it no more often than a coordinator does.
func (l *Lookout) Look(plan *state.Plan, now time.Duration, clientList func() (string, error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(plan.Patterns.All()) == 0 || len(plan.Patterns.Ignorers) > 0 || now < l.due {
		return
	}
	if list, err := clientList(); err == nil {
		next := takeCensus([]string{list})
		next.confirm(l.census)
		l.census = next
		l.found.Store(&sighting{plan.Epoch, someHosts(next.ignorers)})
	}
	l.due = now + time.Duration(max(1, l.census.proxies))*l.census.pause()
}

// Ignorers returns some hosts, for a plan with patterns. A plan from after the latest look shows a coordinator, which knows better.
func (l *Lookout) Ignorers(plan *state.Plan) []string {
	if found := l.found.Load(); found != nil && found.epoch == plan.Epoch {
		return found.hosts
	}
	return plan.Patterns.Ignorers
}
