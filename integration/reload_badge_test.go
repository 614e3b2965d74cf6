//go:build linux

package integration

import (
	"fmt"
	"regexp"
	"testing"

	"ringmain/internal/testkit/tier"
)

// A process that starts with the configuration of another proxy shows the same badge. So further proxies can follow it, too.
func TestNewProcessTakesOverTheBadgeOfAnotherProxy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	nodes := func(n int) string { return fmt.Sprintf("pools: {main: {nodes: %s}}\n", listNodes(list[:n])) }
	u := startUpgradable(t, nodes(1))
	const listener = "listeners: ['127.0.0.1:0']\nadmin: {address: ''}\n"
	other := startReloadable(t, listener+nodes(1))
	awaitBadges(t, list[:1], 2)
	u.change(t, nodes(1), nodes(2))
	succeed(t, u.operate(t, "reload"))
	badge := regexp.MustCompile(` name=ringmain-(\w+)(:\w+:\d+:\w+:\d+) `)
	shown := func() map[string]string { // by incarnation
		badges := map[string]string{}
		for _, m := range badge.FindAllStringSubmatch(fmt.Sprint(mustDo(t, list[1], "CLIENT", "LIST")), -1) {
			badges[m[1]] = m[2]
		}
		return badges
	}
	first := shown()
	if len(first) != 1 {
		t.Fatalf("after the reload, the badges are %v", first)
	}
	other.text = listener + nodes(2)
	_, err := other.app.Reload(t.Context(), false)
	succeed(t, err)
	u.upgrade(t)
	eventually(t, "the other proxy and the new process show the badge of the old process", func() bool {
		now, same := shown(), 0
		for incarnation, old := range first {
			for other, b := range now {
				if other != incarnation && b == old {
					same++
				}
			}
		}
		return same == 2
	})
}
