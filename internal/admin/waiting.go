package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
)

const (
	// maxObstacles is how many obstacles a report names, and maxReport is its length in bytes.
	maxObstacles = 3
	maxReport    = 1000
)

// reportProgress tells the client what its request costs and waits for, if it has asked for that (progress.Header). The work must use the
// returned context, and must call done before it writes to w. The context ends when no keys have moved, and no server has got
// further with a copy or a save, for changeTimeout.
func (a *Admin) reportProgress(w http.ResponseWriter, r *http.Request) (_ context.Context, done func()) {
	pool, first := "", "the change to be applied"
	if path, _ := segments(r.URL.EscapedPath()); len(path) > 2 { // pools/POOL/…
		pool, first = path[1], "the servers of pool "+path[1]
		if path[2] == "restore" {
			first = "the restore to begin in pool " + pool
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	timeout := time.AfterFunc(changeTimeout, cancel)
	var informing sync.Mutex
	inform := func(header, text string) {
		if r.Header.Get(progress.Header) == "" {
			return
		}
		informing.Lock()
		defer informing.Unlock()
		w.Header().Set(header, url.QueryEscape(text))
		w.WriteHeader(http.StatusProcessing)
		w.Header().Del(header)
	}
	ctx = api.WatchCosts(ctx, func(c api.Cost) {
		text, _ := json.Marshal(c) // cannot fail: it has only strings
		inform(api.CostHeader, string(text))
	})
	reached := ""
	ctx, stop := progress.Watch(ctx, first, func(what string) {
		pools := a.opt.Operator.Pools()
		if now := api.ProgressOfCopies(pools); now != reached {
			reached = now
			timeout.Reset(changeTimeout)
		}
		if moving := activeMove(pools, pool); moving != nil {
			what = progress.Bar(moving.Name, moving.Move)
			timeout.Reset(changeTimeout)
		} else if list := obstacles(pools, pool, a.opt.unwritableDisks()...); list != "" {
			what += " (" + list + ")"
		}
		// A search for old copies can take longer than changeTimeout.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(changeTimeout))
		inform(progress.Header, what[:min(len(what), maxReport)])
	})
	return ctx, func() {
		stop()
		timeout.Stop()
		cancel()
	}
}

// obstacles describes what can delay a change of one pool, or of any pool if only is "". It returns "" if all is well.
func obstacles(pools []api.PoolState, only string, unwritable ...api.UnwritableDisk) string {
	var list []string
	for _, d := range unwritable {
		list = append(list, "the store cannot write to its disk on "+cmp.Or(d.Member, "this member"))
	}
	for _, p := range pools {
		prefix := ""
		if only == "" {
			prefix = p.Name + "/"
		} else if p.Name != only {
			continue
		}
		if p.View != nil && p.View.PermitSeconds <= 0 {
			list = append(list, fmt.Sprintf("pool %s has no contact with the coordinator of its fleet", p.Name))
		}
		for _, s := range p.Servers {
			if s.State != "up" {
				list = append(list, fmt.Sprintf("node %s%s %s", prefix, s.Node, cmp.Or(s.Reason, "is "+s.State)))
			}
		}
	}
	if more := len(list) - maxObstacles; more > 0 {
		list = append(list[:maxObstacles], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(list, "; ")
}
