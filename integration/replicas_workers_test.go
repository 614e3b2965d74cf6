package integration

import (
	"context"
	"testing"

	"ringmain/internal/testkit/tier"
)

// The step "failovers" of a framework's program starts one worker, and asks for ten of these while it adds jobs.
var workerFailovers = map[string]nodeFault{
	"kill": primaryKilled, "lag": primaryKilledAhead, "restart": primaryRestarted, "switch": primarySwitched,
}

func TestWorkersRunTheirJobsAcrossTenFailovers(t *testing.T) {
	tier.Variant(t, "further clients")
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		for _, name := range []string{"celery", "bullmq"} {
			t.Run(name, func(t *testing.T) {
				p := startReplicated(t, proxies, []int{2})
				operator := func(_ context.Context, operation string) error {
					p.undergo(p.nodes[0], workerFailovers[operation])
					return nil
				}
				clientTarget{Server: p.last().Server, operator: operator}.try(t, jobQueues[name].program(t), []string{"failovers"})
			})
		}
	})
}
