package pools

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/pools/follow"
	"ringmain/internal/testkit/redistest"
)

// Event loops may use the new list when Use returns, so other proxies must then be able to see this.
func TestServersShowTheNewPlacementWhenAReloadIsComplete(t *testing.T) {
	list := []*redistest.Server{redistest.Start(t), redistest.Start(t)}
	text := func(n int) string {
		text := "pools:\n  main:\n    health: {interval: 10m, timeout: 30s}\n    nodes:\n"
		for i, server := range list[:n] {
			text += fmt.Sprintf("    - {name: s%d, address: '%s'}\n", i, server.Addr())
		}
		return text
	}
	all := runPools(t, text(1))
	for _, n := range []int{2, 1, 2} {
		reload(t, all, text(n))
		for i, server := range list[:n] {
			if _, err := server.Do("PING"); err != nil { // after this, the server has noticed which connections are closed
				t.Fatal(err)
			}
			reply, err := server.Do("CLIENT", "LIST")
			if err != nil {
				t.Fatal(err)
			}
			badges := follow.BadgesIn(reply.(string), "")
			if b := badges["test"]; b.Placement != follow.PlacementOf(parsed(t, text(n))) || time.Since(time.UnixMilli(b.Since)) > time.Minute {
				t.Errorf("with %d servers, server %d shows %v", n, i, badges)
			}
			if strings.Count(reply.(string), "name=ringmain-test:") != 1 {
				t.Errorf("with %d servers, server %d has several connections with a badge:\n%s", n, i, reply)
			}
		}
	}
}
