package findings

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/state"
)

// counterGrace is how long a node may lack its write counter. It outlasts the raising of a format.
const counterGrace = 10 * time.Second

// CounterWatch remembers since when nodes have lacked the write counter that their pool's format gives them.
type CounterWatch struct {
	mu    sync.Mutex
	since map[api.Server]time.Time
}

// Observe sets r.uncounted.
func (w *CounterWatch) Observe(r *Reading) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r.uncounted = map[api.Server]time.Time{}
	for _, p := range r.Pools {
		for _, s := range p.Servers {
			node := s.Replication
			if p.AllowedFormat < state.CountingFormat || s.State != "up" || node == nil || node.Copies < 2 || node.CountsWrites {
				continue
			}
			name := api.Server{Pool: p.Name, Node: s.Node}
			since, known := w.since[name]
			if !known {
				since = r.At
			}
			r.uncounted[name] = since
		}
	}
	w.since = r.uncounted
}

// checkFormat reports a pool that could have a later format, and the nodes that do not get its benefit.
func (d *poolFindings) checkFormat() {
	isEarlier := d.Format == state.ReplicasFormat || d.Format == state.SpreadFormat && d.AllowedFormat == state.ReplicasFormat
	if isEarlier && slices.ContainsFunc(d.Servers, hasReplicas) {
		d.add(LevelNotice, KindEarlierFormat, "Pool "+d.Name+" has format 2, which needs an operator more often than format 3.",
			say("In format 3, "+api.FormatGains+". First upgrade all proxies to "+state.CountingRelease+" or later, including followers. Then run "+
				d.command("format %s 3", d.Name)+"."))
	}
	if d.Rosters == api.RostersOff {
		d.add(LevelNotice, KindEarlierFormat, fmt.Sprintf("Pool %s has format %d, which reroutes more slowly than format 6.", d.Name, d.Format),
			say("In format 6, "+api.RosterGains+". First upgrade all proxies to "+state.RosterRelease+" or later, including followers and sidecars. "+
				"Then run "+d.command("format %s 6", d.Name)+" on a member."))
	}
	var nodes []string
	for _, s := range d.Servers {
		since, lacks := d.reading.uncounted[api.Server{Pool: d.Name, Node: s.Node}]
		if lacks && d.reading.At.Sub(since) >= counterGrace && !slices.Contains(nodes, s.Node) {
			nodes = append(nodes, s.Node)
		}
	}
	if len(nodes) > 0 {
		d.addAbout(nodes, LevelWarning, KindUncounted, "no write counter: a restart of all servers may need an operator",
			say("Let Ringmain's account on the servers run `MULTI`, `EXEC`, `EVAL`, `INCR` and `PERSIST`: "+d.site.Command("check --acl")+" prints its ACL. "+
				"Counting then begins by itself. The log has the refusal."))
	}
}
