package admin

import (
	"cmp"
	"context"
	"fmt"
	"mime"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/admin/dashboard"
)

const plainText = "text/plain; charset=utf-8"

// livez fails if an event loop is blocked, so that Kubernetes restarts the process. Other problems do not
// make it fail: a restart would not solve them.
func (a *Admin) livez(w http.ResponseWriter, _ *http.Request) {
	for _, l := range a.loops {
		if l.blocked() {
			http.Error(w, fmt.Sprintf("event loop %d has been blocked for %v", l.index, blockedAfter), http.StatusServiceUnavailable)
			return
		}
	}
	answer(w, http.StatusOK, "ok\n")
}

// readyz fails while clients should not connect. It does not fail if servers are down. The reason: if
// Ringmain runs as a sidecar of an application and is not ready, Kubernetes sends no requests to this
// application. But many applications also work without their cache. With ?plan=optional, it does not wait for a follower's first
// plan either, which needs the servers and a member.
func (a *Admin) readyz(w http.ResponseWriter, r *http.Request) {
	awaited := ""
	if a.opt.Awaited != nil && r.URL.Query().Get("plan") != "optional" {
		awaited = a.opt.Awaited()
	}
	if awaited == "" && a.phase.Load() == ready && r.URL.Query().Get("among") == "members" {
		awaited = a.whyStandBy(r.Context())
	}
	switch phase := a.phase.Load(); {
	case phase == draining:
		answer(w, http.StatusServiceUnavailable, "draining\n")
	case awaited != "":
		answer(w, http.StatusServiceUnavailable, awaited+"\n")
	case phase == ready:
		answer(w, http.StatusOK, "ok\n")
	default:
		answer(w, http.StatusServiceUnavailable, "starting\n")
	}
}

// servez is readyz for load balancers in front of several proxies. It also fails while this proxy can serve no keys.
func (a *Admin) servez(w http.ResponseWriter, r *http.Request) {
	if why := a.awaitService(r.Context()); why != "" {
		answer(w, http.StatusServiceUnavailable, why+"\n")
		return
	}
	a.readyz(w, r)
}

// A proxy that serves no keys looks again after each servicePoll, up to servicePolls times. It counts looks, because a further stall
// must not use up the time.
const servicePoll, servicePolls = 10 * time.Millisecond, 25

// awaitService returns why a proxy that is ready serves no keys, or "". A request that arrives during a stall is handled the moment
// the proxy wakes, before that has renewed its permits. So this gives it a moment to do so.
func (a *Admin) awaitService(ctx context.Context) (why string) {
	for polls := 0; a.opt.Unserved != nil && a.phase.Load() == ready; polls++ {
		if why = a.opt.Unserved(); why == "" || polls == servicePolls {
			return why
		}
		select {
		case <-ctx.Done():
			return why
		case <-time.After(servicePoll):
		}
	}
	return ""
}

func (a *Admin) version(w http.ResponseWriter, _ *http.Request) {
	reply(w, http.StatusOK, struct {
		Version string `json:"version"`
		Go      string `json:"go"`
		OS      string `json:"os"`
		Arch    string `json:"arch"`
	}{a.opt.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH})
}

const indexText = `Ringmain (browsers get a dashboard here: they ask for text/html)
/livez      200 if all event loops work, else 503
/readyz     200 if clients can connect, else 503
/servez     200 if clients can connect and keys are served, else 503
/metrics    for Prometheus
/version    as JSON
/api/status  what is wrong and what to do, as JSON
/api/history  load, hit rate, latency, errors and memory of the last hour, in total and for each server, as JSON
/api/where?key=KEY  the server of a key, as JSON
/api/pools  pools and their servers, as JSON
/api/topology  pools that reroute: who decides, and which servers are out, as JSON
/api/config  configuration in force, without secrets, as JSON
/api/quorums  quorums and their servers, as JSON
/api/lacking-locks  how many held locks a quorum's server lacks after it has been away, as JSON
/api/stats  clients, throughput and latency, as JSON
/api/keys  keys with the most traffic, as JSON
/api/clients, /api/slowlog, /api/locks, /api/events  what clients do and what has happened, as JSON
`

// index sends the dashboard to browsers, and a list of all paths to other clients.
func index(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Vary", "Accept")
	if asksForHTML(r.Header.Values("Accept")) {
		dashboard.Page().ServeHTTP(w, r)
		return
	}
	answer(w, http.StatusOK, indexText)
}

// asksForHTML reports whether an Accept header contains text/html. Browsers send text/html, but curl and
// most libraries send */* or no such header.
func asksForHTML(accept []string) bool {
	for _, list := range accept {
		for one := range strings.SplitSeq(list, ",") {
			kind, parameters, err := mime.ParseMediaType(one)
			if weight, _ := strconv.ParseFloat(cmp.Or(parameters["q"], "1"), 64); err == nil && kind == "text/html" && weight > 0 {
				return true
			}
		}
	}
	return false
}

// answer sends a text. If the text cannot be sent, answer ignores the error.
func answer(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", plainText)
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text))
}
