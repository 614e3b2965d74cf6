package findings

import (
	"slices"
	"sync"
	"time"

	"ringmain/internal/api"
)

// counterGrace is how long a node may lack its write counter. It outlasts the beginning of a new one.
const counterGrace = 10 * time.Second

// CounterWatch remembers since when nodes have lacked their write counter.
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
			if s.State != "up" || node == nil || node.Copies < 2 || node.CountsWrites {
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

// checkWriteCounters reports the nodes that lack one.
func (d *poolFindings) checkWriteCounters() {
	var nodes []string
	for _, s := range d.Servers {
		since, lacks := d.reading.uncounted[api.Server{Pool: d.Name, Node: s.Node}]
		if lacks && d.reading.At.Sub(since) >= counterGrace && !slices.Contains(nodes, s.Node) {
			nodes = append(nodes, s.Node)
		}
	}
	if len(nodes) > 0 {
		d.addAbout(nodes, LevelWarning, KindUncounted, "no write counter: a restart of all servers may need an operator",
			say("If members are being upgraded, complete that. Otherwise, let Ringmain's account on the servers run `MULTI`, `EXEC`, `EVAL`, `INCR` and `PERSIST`: "+d.site.Command("check --acl")+" prints its ACL. "+
				"Counting then begins by itself. The log has the refusal."))
	}
}
