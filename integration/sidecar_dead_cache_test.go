package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func TestSidecarListensWhileItsCacheIsDead(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dead, hanging := redistest.FreeAddress(t), redistest.Start(t)
	succeed(t, hanging.Stop())
	testNames.Store("unknown-cache.invalid", nxdomain)
	testNames.Store("silent-cache.invalid", noAnswer)
	for _, store := range []string{"follow", "quorum, quorum: safe"} {
		q := startQuorum(t, 3, persistAll, 1)
		q.initialise(t)
		nodes := yamlList([]string{dead, hanging.Addr(), "unknown-cache.invalid:6379", "silent-cache.invalid:6379"})
		text := strings.Replace(q.text(), "embedded: 1", "on_node_down: reroute, timeouts: {connect: 1m, request: 1m, slow: 1m}, nodes: "+nodes, 1)
		began := time.Now()
		r := startFrom(t, text+fmt.Sprintf("topology: {store: %s}\nadmin: {address: '127.0.0.1:0'}\n", store))
		if time.Since(began) >= time.Minute {
			t.Errorf("with store: %s, the start waits for the pool's timeouts", store)
		}
		o := newOperator(t, r)
		o.must("probe", "listening")
		if _, err := o.run("probe", "ready"); (err != nil) != (store == "follow") {
			t.Errorf("with store: %s, probe ready returns %v", store, err)
		}
		if got := askOnce(r.Addr(), "GET", "key"); !strings.Contains(got, "CLUSTERDOWN") {
			t.Errorf("with store: %s, GET returns %s", store, got)
		}
		eventually(t, "the status has the cause", func() bool {
			_, status := r.get(t, "/api/status")
			return strings.Contains(status, "refuses connections")
		})
	}
	sidecar := startEnvSidecar(t, dead+","+hanging.Addr())
	if out, err := sidecar.command("probe", "listening"); err != nil {
		t.Errorf("a sidecar from URLs: %v %s", err, out)
	}
}
