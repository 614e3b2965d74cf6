package integration

import (
	"strings"
	"syscall"
	"testing"

	"ringmain/internal/testkit/tier"
)

func TestSidecarIsNotUpgradedWhileItsURLsDoNotLeadToItsPlan(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	startMemberOf(t, durablePool, nodesAt(list...))
	sidecar := startURLProxy(t, currentProgram(t), list[0].Addr())
	sidecar.awaitPlan()
	list[0].Kill()
	succeed(t, syscall.Kill(sidecar.Pid(), syscall.SIGUSR2))
	eventually(t, "the upgrade is refused", func() bool { return strings.Contains(sidecar.Log(), "the URLs no longer lead to the plan") })
}
