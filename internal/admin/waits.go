package admin

import (
	"cmp"
	"slices"
	"time"

	"ringmain/internal/admin/api"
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
