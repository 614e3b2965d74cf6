package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// A server answers again, but still counts as down. Its old copies must not come back when the pool begins to reroute.
func TestServerThatCountsAsDownHasNoOldValues(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	text := func(weights ...int) string {
		return hangTimeouts(reroutingText(list, weights, "health: {interval: 100ms, timeout: 10s, hold: 10s, hold_max: 10s, max_down_percent: 50}"))
	}
	r := startReloadable(t, withoutRerouting.Replace(text(1, 1, 1)))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "old") == 0 })
	r.reload(withoutRerouting.Replace(text(100, 1, 100)))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "new") == 0 })
	succeed(t, list[1].Stop())
	eventually(t, "the server is down", func() bool { return stateOf(r.addr, "b") == "down" })
	succeed(t, list[1].Continue())
	r.reload(text(1, 1, 1))
	if old := countValues(t, r.addr, "old"); old > 0 {
		t.Errorf("%d keys have old values", old)
	}
}

// The account on the servers lacks a permission that only rerouting needs.
func TestPoolDoesNotBeginToRerouteWithoutPermission(t *testing.T) {
	tier.Needs(t, tier.Race)
	t.Parallel()
	r, list, rerouting := startWithoutRerouting(t)
	for _, s := range list {
		executeOn(t, s, []string{"ACL", "SETUSER", "default", "-eval"})
	}
	r.refuses(rerouting)
	r.force(rerouting)
	r.force(withoutRerouting.Replace(rerouting)) // the servers were never in use with rerouting
	if kept := countValues(t, r.addr, "new"); kept != fleetKeys {
		t.Errorf("%d of %d keys are left", kept, fleetKeys)
	}
}

// A server is full when a reload changes a timeout.
func TestFullServerKeepsItsData(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	rerouting := reroutingText(list, []int{1, 1, 1}, fmt.Sprintf(fastChecks, 50))
	r := startReloadable(t, rerouting)
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "new") == 0 })
	executeOn(t, list[2], []string{"CONFIG", "SET", "maxmemory", "1"})
	r.reload(strings.Replace(rerouting, "request: 10s", "request: 11s", 1))
	if kept := countValues(t, r.addr, "new"); kept != fleetKeys {
		t.Errorf("%d of %d keys are left after the reload", kept, fleetKeys)
	}
}

// While a reload waits until old copies are deleted, a server becomes full.
func TestReloadEndsWhileAServerIsFull(t *testing.T) {
	tier.Overload(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	list := startRedis(t, 3)
	text := func(weights ...int) string { return reroutingText(list, weights, fmt.Sprintf(fastChecks, 50)) }
	r := startReloadable(t, text(1, 1, 1))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "x") == 0 })
	load := dial(t, r.addr)
	for i := range 400 { // so that it takes a while to delete the old copies
		args := []string{"MSET"}
		for k := range 500 {
			args = append(args, fmt.Sprint("x", i, "-", k), "")
		}
		load.do(args...)
	}
	r.reload(text(1, 1, 3))
	executeOn(t, list[0], []string{"CONFIG", "SET", "maxmemory", "1"})
	r.reload(text(1, 1, 1)) // fails if the old copies are not deleted in time
}
