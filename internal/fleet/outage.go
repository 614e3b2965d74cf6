package fleet

import (
	"context"
	"slices"
	"time"
)

// maxCauses limits the lines that one outage of the store adds to the log.
const maxCauses = 8

// outage has the causes for which the store has failed since its last answer. The first is often a mere timeout, while a later one says
// what to do.
type outage struct {
	logged []string
	latest string
}

// storeLostAfter is for how long the store must have failed before commands stop waiting for decisions. That outlasts an election.
const storeLostAfter = 2 * time.Second

// noteStoreLoss takes the result of a request to the store, which was sent at the time asked. While the store is lost, commands do not
// wait for a reroute. Any goroutine may call it.
func (f *Fleet) noteStoreLoss(asked time.Duration, err error) {
	if err == nil {
		f.storeFailsSince.Store(0)
	} else {
		f.storeFailsSince.CompareAndSwap(0, int64(asked))
	}
	since := time.Duration(f.storeFailsSince.Load())
	if isLost := since != 0 && f.world.Clock()-since >= storeLostAfter; isLost || err == nil {
		for _, opt := range f.options {
			opt.Facts.SetUndecided(isLost)
		}
	}
}

func (o *outage) hasBegun() bool { return len(o.logged) > 0 }

// isNews notes the cause of a failure, and reports whether to log it: it is the first, or another one that has come twice in a row.
func (o *outage) isNews(cause string) bool {
	lasts := cause == o.latest
	o.latest = cause
	if o.hasBegun() && (!lasts || slices.Contains(o.logged, cause) || len(o.logged) == maxCauses) {
		return false
	}
	o.logged = append(o.logged, cause)
	return true
}

// logOutage takes the result of a request to the store, and logs what is new about it.
func (f *Fleet) logOutage(ctx context.Context, o *outage, err error) {
	switch fails := err != nil && ctx.Err() == nil; {
	case fails && o.isNews(err.Error()):
		f.log.Warn("the topology.store does not answer, so no server is taken out of service or put back into service", "pool", f.pool, "cause", err)
	case !fails && o.hasBegun():
		*o = outage{}
		f.log.Info("the topology.store answers again", "pool", f.pool)
	}
}
