package admin

import (
	"cmp"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/metric"
)

// waitsOf converts a node's waits for the API, the longest first.
func waitsOf(waits metric.Waits) (list []api.Wait) {
	for _, w := range waits {
		list = append(list, api.Wait{Cause: string(w.Cause), Replica: w.Replica, Commands: w.Commands, Seconds: w.Oldest.Seconds()})
	}
	slices.SortStableFunc(list, func(a, b api.Wait) int { return cmp.Compare(b.Seconds, a.Seconds) })
	return list
}

// waits reports every cause for every node, so that the series exist before anything waits.
func (e emitter) waits(waits metric.Waits, name api.Server) {
	for _, cause := range metric.WaitCauses() {
		var commands int
		var oldest time.Duration
		for _, w := range waits {
			if w.Cause == cause {
				commands += w.Commands
				oldest = max(oldest, w.Oldest)
			}
		}
		e.gauge(descs.waiting, float64(commands), name.Pool, name.Node, string(cause))
		e.gauge(descs.longestWait, oldest.Seconds(), name.Pool, name.Node, string(cause))
	}
}

// outageShown is for how long after its end the status has an outage.
const outageShown = 15 * time.Minute

// outageOf converts a node's latest outage for the API. It returns nil unless that is recent.
func outageOf(o *metric.Outage, now time.Time) *api.Outage {
	if o == nil || now.Sub(o.Ended) > outageShown {
		return nil
	}
	return &api.Outage{Began: o.Began, Ended: o.Ended, Commands: o.Commands(), LongestSeconds: o.Longest.Seconds(),
		Failed: o.Ends[metric.WaitFailed], Forgotten: o.Ends[metric.WaitForgotten]}
}

func (e emitter) waited(w *metric.Waited, name api.Server) {
	for i, n := range w.Ends {
		e.counter(descs.waitEnds, n, name.Pool, name.Node, metric.WaitEnd(i).String())
	}
	e.histogram(descs.waitDuration, &w.Duration, coarse, name.Pool, name.Node)
}
