//go:build linux

package integration

import (
	"fmt"
	"testing"

	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// A server that is down when it leaves a cache keeps its keys and its marker.
func TestFormerServerOfACacheJoinsAgainAfterClean(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	relay := redistest.StartRelay(t, list[2].Addr())
	all := []addresser{list[0], list[1], relay}
	file := func(n int) string {
		return "topology: {sole_proxy: true}\n" + sharedBy(all, n) + "    on_node_down: reroute\n    health: {interval: 100ms}\n"
	}
	r := startReloadable(t, file(3))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "old") == 0 })
	relay.Down()
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "new") == 0 })
	r.reload(file(2))
	eventually(t, "all keys are served", func() bool { return setAll(t, r.addr, "new") == 0 })
	succeed(t, relay.Up())
	former := dial(t, list[2].Addr())
	former.do("SELECT", "15")
	expect(t, "the marker", former.do("EXISTS", state.MarkerKey), ":1\r\n")

	r.refuses(file(3))
	r.reload(file(3))
	if old := countValues(t, r.addr, "old"); old > 0 {
		t.Errorf("%d keys have old values", old)
	}
	expect(t, "the server has keys again", fmt.Sprint(storedKeys(t, list[2:], "0") > 0), "true")
}
