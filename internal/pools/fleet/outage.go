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
	began  time.Duration // by the world's clock
}

// storeLostAfter is for how long the store must have failed before commands stop waiting for decisions. That outlasts an election.
const storeLostAfter = 2 * time.Second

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

// logOutage takes the result of a request to the store, and logs what is new about it. While the store is lost, commands do not
// wait for a reroute.
func (f *Fleet) logOutage(ctx context.Context, o *outage, err error) {
	fails := err != nil && ctx.Err() == nil
	if fails && !o.hasBegun() {
		o.began = f.world.Clock()
	}
	if isLost := fails && f.world.Clock()-o.began >= storeLostAfter; isLost || err == nil {
		for _, opt := range f.options {
			opt.Facts.SetUndecided(isLost)
		}
	}
	switch {
	case fails && o.isNews(err.Error()):
		f.log.Warn("the topology.store does not answer, so no server is taken out of service or put back into service", "pool", f.pool, "cause", err)
	case !fails && o.hasBegun():
		*o = outage{}
		f.log.Info("the topology.store answers again", "pool", f.pool)
	}
}
