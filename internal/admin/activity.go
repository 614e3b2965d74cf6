package admin

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// activityTimeout is how long to wait for the lists of clients and locks.
const activityTimeout = 5 * time.Second

// activity handles requests for /api/slowlog, /api/clients, /api/events and /api/locks. kind is the part of the path
// after /api/, such as slowlog.
func (a *Admin) activity(w http.ResponseWriter, r *http.Request, kind string) {
	if a.opt.Activity == nil {
		notFound(w)
		return
	}
	if !allow(w, r, http.MethodGet, http.MethodHead) || !a.mayWatch(w, r) {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), activityTimeout)
	defer cancel()
	switch kind {
	case "slowlog":
		reply(w, http.StatusOK, map[string]any{"commands": a.opt.Activity.SlowCommands()})
	case "clients":
		reply(w, http.StatusOK, a.opt.Activity.Clients(ctx))
	case "events":
		reply(w, http.StatusOK, map[string]any{"events": withSentences(a.opt.Activity.Events())})
	case "locks":
		list, err := a.opt.Activity.Locks(ctx)
		if err != nil {
			refuse(w, http.StatusServiceUnavailable, err)
			return
		}
		reply(w, http.StatusOK, list)
	}
}

// mayWatch reports whether the request r is allowed to read the activity. If not, mayWatch sends an error. It refuses
// all requests that a web browser sends for a page of another website: such a page could make Ringmain search for locks
// all the time.
func (a *Admin) mayWatch(w http.ResponseWriter, r *http.Request) bool {
	return isOwnOrigin(w, r) && (a.activityIsPublic() || a.authorized(w, r))
}

// isOwnOrigin sends an error and returns false if a browser has sent r for a page of another website.
func isOwnOrigin(w http.ResponseWriter, r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "none", "same-origin":
		return true
	}
	refuse(w, http.StatusForbidden, errors.New("a web page of another origin cannot read this"))
	return false
}

// activityIsPublic reports whether the activity can be read without the token. A token can be required, because the
// activity contains names of keys.
func (a *Admin) activityIsPublic() bool { return a.opt.Activity == nil || a.opt.Activity.Public() }
