package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// Another pool becomes the one for keys that match no prefix. Clients stay connected, get no old values, and keep their
// subscriptions.
func TestDefaultPoolChangesWhileClientsWork(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	redis := startRedis(t, 3)
	text := func(pools ...int) string {
		var list strings.Builder
		for _, n := range pools {
			fmt.Fprintf(&list, "  pool%d: {nodes: ['%s']}\n", n, redis[n].Addr())
		}
		routes := ""
		if len(pools) > 1 {
			routes = fmt.Sprintf("routes: [{pool: pool%d}, {prefix: 'p1:', pool: pool%d}]\n", pools[0], pools[1])
		}
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\nusers: [{name: app, password: p, access: write}, {name: part, password: p, access: write, key_prefix: 'p1:'}]\npools:\n%s%s", &list, routes)
	}
	r := startReloadable(t, text(0))
	connect := func(user string) *wire {
		w := dial(t, r.addr)
		expect(t, "the login", w.do("AUTH", user, "p"), "+OK\r\n")
		return w
	}
	load := startPrefixedLoad(t, 8, func(id int) *wire { return connect([]string{"app", "part"}[id%2]) })
	subscriber, publisher := connect("app"), connect("app")
	subscriber.do("SUBSCRIBE", "news")
	for i, step := range [][]int{{1}, {2, 1}, {1, 2}, {0, 2}, {2}, {0, 1}, {0}} {
		before := load.rounds.Load()
		r.reload(text(step...))
		eventually(t, "pipelines continue", func() bool { return load.rounds.Load() > before+10 || t.Failed() })
		message := fmt.Sprint("message", i)
		eventually(t, "the subscriber is subscribed again", func() bool { return publisher.do("PUBLISH", "news", message) == ":1\r\n" })
		for got := ""; !strings.Contains(got, message); {
			if got = subscriber.next(); !strings.Contains(got, "message") {
				t.Fatalf("the subscriber got %q", got)
			}
		}
		if !strings.Contains(fmt.Sprint(mustDo(t, redis[step[0]], "PUBSUB", "CHANNELS")), "news") {
			t.Errorf("no subscription on the server of pool%d", step[0])
		}
	}
	load.stop()
}
