package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// Embedded servers keep their data while the pool keeps them. Their number can change, and real servers can replace them.
func TestReloadChangesEmbeddedServers(t *testing.T) {
	tier.Needs(t, tier.Race)
	redis := startRedis(t, 2)
	text := func(pools, routes string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\nloops: 2\npools: {main: {%s\nroutes: [{pool: main}%s]\n", pools, routes)
	}
	three := text("embedded: 3}}", "")
	r := startReloadable(t, three)
	w := dial(t, r.addr)
	var before used
	for round := range 3 {
		if got := refusals(t, r.addr); got != 0 {
			t.Errorf("%d commands were refused", got)
		}
		r.reload(text("embedded: 3, preconnect: false}}", ""))
		if kept := keptKeys(t, r.addr); kept != fleetKeys {
			t.Errorf("%d of %d keys are left after a change of another setting", kept, fleetKeys)
		}
		r.reload(text("embedded: 3}, other: {embedded: 1}}", ", {prefix: 'o:', pool: other}"))
		expectReplies(t, w, [2]string{"SET o:a 1", "+OK"}, [2]string{"GET o:a", "$1\r\n1"})
		r.reload(three)
		expectReplies(t, w, [2]string{"GET o:a", "$-1"})
		r.reload(text("embedded: 2}}", ""))
		if kept := keptKeys(t, r.addr); kept != fleetKeys {
			t.Errorf("%d of %d keys are on the new embedded servers", kept, fleetKeys)
		}
		r.reload(text(fmt.Sprintf("nodes: ['%s', '%s'], health: {interval: 100ms}}}", redis[0].Addr(), redis[1].Addr()), ""))
		expectReplies(t, w, [2]string{"SET a 1", "+OK"}, [2]string{"GET a", "$1\r\n1"})
		for _, s := range redis { // the first check of a server comes at a random time
			eventually(t, "both loops, the health check and the test are connected", func() bool {
				return strings.Count(mustDo(t, s, "CLIENT", "LIST").(string), "\n") >= 4
			})
		}
		if round == 0 {
			before = usedNow(t)
		} else {
			before.expectAgain(t, 3)
		}
		r.reload(three)
	}
}

// If the key pattern of a route changes, embedded servers can have old copies of keys, like all servers.
func TestOldCopiesOnEmbeddedServersAreFound(t *testing.T) {
	t.Parallel()
	text := func(prefix string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\npools: {main: {embedded: 2}, other: {embedded: 2}}\nroutes: [{pool: main}, {prefix: '%s', pool: other}]\n", prefix)
	}
	r := startReloadable(t, text("a:"))
	w := dial(t, r.addr)
	expectReplies(t, w, [2]string{"SET b:1 old", "+OK"}, [2]string{"SELECT 3", "+OK"}, [2]string{"SET b:2 old", "+OK"}, [2]string{"SELECT 0", "+OK"})
	r.reload(text("b:"))
	expectReplies(t, w, [2]string{"GET b:1", "$-1"}, [2]string{"SET b:1 new", "+OK"})
	r.refuses(text("a:"))
	r.reload(text("a:"))
	expectReplies(t, w, [2]string{"GET b:1", "$-1"}, [2]string{"SELECT 3", "+OK"}, [2]string{"GET b:2", "$-1"})
}
