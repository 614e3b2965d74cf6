package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The relay buffers much of a value, like the sidecar of a service mesh. So the kernel's progress alone would end too early.
func TestLargeValuesCrossASlowLink(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Foreign)
	const rate, timeout = mebibyte, 2 * time.Second
	value := repeat(5*rate, "v")
	server := startRedis(t, 1)[0]
	relay := redistest.StartRelay(t, server.Addr())
	relay.Throttle(rate)
	r := start(t, servers(relay), loops(1), requestTimeout(timeout), func(c *config.Config) {
		mainPool(c).Health.Fall = 100 // only the request's own timeout may end it
	})
	w := dial(t, r.Addr())
	expect(t, "SET", w.do("SET", "k", value), "+OK\r\n")

	w.send(array("GET", "k") + array("INCR", "n"))
	if got := w.next(); !strings.HasSuffix(got, value+"\r\n") {
		t.Errorf("GET gives %q", clip(got))
	}
	expect(t, "the write behind the GET", w.next(), ":1\r\n")

	w.command("SET", "k", repeat(60*rate, "v")) // would outlast testTimeout
	eventually(t, "the server has a part of the value", func() bool {
		list, _ := server.Do("CLIENT", "LIST")
		for c := range serverinfo.Clients(fmt.Sprint(list)) {
			if c.Input > 3*rate {
				return true
			}
		}
		return false
	})
	relay.HoldNew(redistest.ToServer, true)
	for _, link := range relay.Links() {
		link.Hold(redistest.ToServer)
	}
	if got := w.next(); !strings.HasPrefix(got, "-CLUSTERDOWN") && !strings.HasPrefix(got, "-UNCERTAIN") {
		t.Errorf("an upload that has stopped gives %q", clip(got))
	}
}
