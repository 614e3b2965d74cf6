package fleet

import "slices"

// maxCauses limits the lines that one outage of the store adds to the log.
const maxCauses = 8

// outage has the causes for which the store has failed since its last answer. The first is often a mere timeout, while a later one says
// what to do.
type outage struct {
	logged []string
	latest string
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
