package backend

import (
	"sync"
	"time"

	"ringmain/internal/metric"
)

// Applications do not see an outage for which their commands have waited, so operators get a summary of it.

const (
	// An outage is over when no wait has ended for outageGap. One that goes on is summed up after each maxOutage.
	outageGap = 2 * time.Second
	maxOutage = time.Minute
)

// outages has the latest outage of a server, for all loops. Only commands that have waited take its lock.
type outages struct {
	mu     sync.Mutex
	latest metric.Outage
	open   bool // latest is not in the log yet
}

// CountWait counts a command that has waited for the server because it had failed or was silent.
func (s *Server) CountWait(waited time.Duration, end metric.WaitEnd) {
	if waited < metric.NoticedWait && end == metric.WaitServed {
		return
	}
	s.stats.Waited.Ends[end]++
	s.stats.Waited.Duration.Observe(waited)
	if s.opt.Facts.outages.add(s.loop.Now(), waited, end) {
		s.loop.After(outageGap, s.logOutage)
	}
}

// logOutage logs the current outage once it is over.
func (s *Server) logOutage() {
	o, over := s.opt.Facts.outages.close(s.loop.Now())
	if !over {
		s.loop.After(outageGap, s.logOutage)
		return
	}
	s.opt.Log.Warn("commands have waited for a server", "pool", s.opt.Pool, "node", s.name, "commands", o.Commands(),
		"longest", o.Longest.Round(time.Millisecond), "failed", o.Ends[metric.WaitFailed], "forgotten", o.Ends[metric.WaitForgotten])
}

// add adds a wait that ends now, and reports whether it is the first of an outage.
func (l *outages) add(now time.Time, waited time.Duration, end metric.WaitEnd) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := &l.latest
	if first = !l.open; first {
		*o, l.open = metric.Outage{Began: now.Add(-waited)}, true
	}
	if now.After(o.Ended) { // the loops read the clock at different times
		o.Ended = now
	}
	o.Ends[end]++
	o.Longest = max(o.Longest, waited)
	return first
}

// close ends the current outage if it is over or has lasted long.
func (l *outages) close(now time.Time) (o metric.Outage, over bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = now.Sub(l.latest.Ended) < outageGap && now.Sub(l.latest.Began) < maxOutage
	return l.latest, !l.open
}

// get returns a copy of the latest outage, or nil if there was none.
func (l *outages) get() *metric.Outage {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest.Ended.IsZero() {
		return nil
	}
	return new(l.latest)
}
