package simtest

import (
	"bytes"
	"io"
	"time"

	"ringmain/internal/state"
)

// forceWithinElection forces a failover while an election waits for a restarted primary, whose requests are delayed. If a late
// reply let an election go on after the failover, the node would keep trying to return although it is in use, and never tend its replicas.
var forceWithinElection = failoverScene{play: func(r *failoverRun) {
	g, p := r.victim, r.processes[0]
	former, chosen := g.primary(), g.others()[0]
	r.busily(500 * time.Millisecond)
	r.stall(4*time.Second, func(c *wire, requests []byte) bool {
		return c.kind == forControl && c.to == former && !p.statuses[0].InUse && bytes.Contains(requests, []byte("replication"))
	})
	r.crashTo(former, former.Snapshot(), false)()
	r.until(func() bool { return !p.statuses[0].InUse })
	g.forced = true
	r.forgive(g)
	r.order(g, state.Failover{To: chosen.Address(), Force: true}, nil)
	r.until(func() bool { return g.primary() == chosen })
	r.busily(5 * time.Second)
}}

func runForceWithinElection(seed uint64, trace io.Writer) error {
	return errorOf(runFailover(seed, trace, failoverHunt{scene: forceWithinElection}.runs()))
}
