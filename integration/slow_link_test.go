package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The relay buffers much of a value, like the sidecar of a service mesh. So the kernel's progress alone would end too early.
func TestLargeValuesCrossASlowLink(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Foreign)
	t.Run("plain", func(t *testing.T) { crossSlowLink(t, redistest.Start(t), plainPool) })
	t.Run("TLS", func(t *testing.T) {
		certs := newTestCerts(t)
		crossSlowLink(t, redistest.StartTLS(t, certs.files()), certs.pool)
	})
}

// askable is a server with or without TLS.
type askable interface {
	addresser
	Do(args ...any) (any, error)
}

func crossSlowLink(t *testing.T, server askable, pool func(...addresser) string) {
	const rate, timeout = mebibyte, 2 * time.Second
	value := repeat(5*rate, "v")
	relay := redistest.StartRelay(t, server.Addr())
	relay.Throttle(rate)
	cfg := parse(t, pool(relay))
	requestTimeout(timeout)(cfg)
	mainPool(cfg).Health.Fall = 100 // only the request's own timeout may end it
	r := serve(t, cfg)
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
