package integration

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// sharedBy returns the configuration of proxies that share the first n servers of a list.
func sharedBy[S addresser](list []S, n int) string {
	return "listeners: ['127.0.0.1:0']\nadmin: {address: ''}\n" + plainPool(servers(list[:n]...)...)
}

// awaitBadges waits until n proxies show on the servers which configuration they use.
func awaitBadges(t *testing.T, list []*redistest.Server, n int) {
	t.Helper()
	for _, server := range list {
		eventually(t, "the proxies have read which configuration the others use", func() bool {
			proxies := map[string]bool{}
			for _, m := range withBadge.FindAllStringSubmatch(fmt.Sprint(mustDo(t, server, "CLIENT", "LIST")), -1) {
				proxies[m[1]] = true
			}
			return len(proxies) == n
		})
	}
}

var withBadge = regexp.MustCompile(` name=ringmain-(\w+):\w+:\d+`)

// The second proxy finds keys on the new server that clients of the first proxy have written. It sees from the names of the
// connections that the first proxy already uses the new list, so these keys are not old copies.
func TestSecondProxyFollowsTheFirstToANewListOfServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, replica := range map[string]bool{"without replicas": false, "with a replica": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			list := startRedis(t, 4)
			with := func(n int) string {
				text := sharedBy(list, n)
				if replica {
					text = strings.Replace(text, "{name: a,", fmt.Sprintf("{name: a, replicas: ['%s'],", list[3].Addr()), 1)
				}
				return text
			}
			first, second := startReloadable(t, with(2)), startReloadable(t, with(2))
			awaitBadges(t, list[:2], 2)
			first.reload(with(3))
			writer, reader := dial(t, first.addr), dial(t, second.addr)
			const keys = 50
			for i := range keys {
				expect(t, "SET", writer.do("SET", fmt.Sprint("k", i), "new"), "+OK\r\n")
			}
			second.text = with(3)
			_, err := second.app.Clean(t.Context(), "main", true)
			if err == nil || !strings.Contains(err.Error(), "another proxy already uses the new configuration") {
				t.Errorf("clean on the second proxy says: %v", err)
			}
			if _, err := second.app.Reload(t.Context(), false); err != nil {
				t.Fatal(err)
			}
			for i := range keys {
				expect(t, "GET", reader.do("GET", fmt.Sprint("k", i)), bulk("new"))
			}
		})
	}
}

// Without CLIENT LIST, the second proxy cannot see what the first one does. The error must not advise to delete the keys.
func TestSecondProxyNeedsForceIfAServerRefusesClientList(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 3)
	mustDo(t, list[2], "ACL", "SETUSER", "default", "-client|list")
	first, second := startReloadable(t, sharedBy(list, 2)), startReloadable(t, sharedBy(list, 2))
	first.reload(sharedBy(list, 3))
	writer := dial(t, first.addr)
	for i := range 50 {
		expect(t, "SET", writer.do("SET", fmt.Sprint("k", i), "new"), "+OK\r\n")
	}
	second.text = sharedBy(list, 3)
	_, err := second.app.Reload(t.Context(), false)
	for _, want := range []string{
		"Use ringmain reload --force, not ringmain clean, if another proxy already uses the new configuration",
		"because it cannot read the names of the connections on c: NOPERM",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the second proxy says %v, want: %s", err, want)
		}
	}
	if _, err := second.app.Reload(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	expect(t, "GET", dial(t, second.addr).do("GET", "k1"), bulk("new"))
}

func TestCleanAdvisesWhichPoolsToCleanInsteadOfARemovedOne(t *testing.T) {
	t.Parallel()
	list := startRedis(t, 2)
	text := func(more, routes string) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\npools:\n  main: {nodes: ['%s']}\n%sroutes: [{pool: main}%s]\n", list[0].Addr(), more, routes)
	}
	r := startReloadable(t, text(fmt.Sprintf("  sessions: {nodes: ['%s']}\n", list[1].Addr()), ", {prefix: 's:', pool: sessions}"))
	r.text = text("", "")
	for pool, want := range map[string]string{
		"sessions": `pool "sessions" is no longer in the configuration file, so clients will not see its keys after the reload. But other pools take over keys, and may have old copies of them: run ringmain clean main`,
		"other":    `there is no pool "other"`,
	} {
		if _, err := r.app.Clean(t.Context(), pool, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("clean %s: %v, want: %s", pool, err, want)
		}
	}
}

// Clients can have selected database 1, so its keys may be in use. Ringmain does not delete them, but shows some of them.
func TestCleanShowsExamplesOfKeysThatMayBeInUse(t *testing.T) {
	t.Parallel()
	server := startRedis(t, 1)[0]
	text := func(database int) string {
		return fmt.Sprintf("listeners: ['127.0.0.1:0']\nadmin: {address: ''}\npools: {main: {database: %d, nodes: ['%s']}}\n", database, server.Addr())
	}
	r := startReloadable(t, text(0))
	c := dial(t, r.addr)
	expect(t, "SELECT", c.do("SELECT", "1"), "+OK\r\n")
	expect(t, "SET", c.do("SET", "mine", "1"), "+OK\r\n")
	r.text = text(1)
	found, err := r.app.Clean(t.Context(), "main", true)
	succeed(t, err)
	if len(found) != 1 || found[0].Keys != 0 || found[0].Unsure != 1 || fmt.Sprint(found[0].Examples, found[0].UnsureExamples) != "[] [mine]" {
		t.Errorf("found %+v, want the key mine, which may be in use", found)
	}
	expect(t, "GET", c.do("GET", "mine"), bulk("1"))
}

// A proxy tries a new list of servers, and returns to the earlier one, which the other proxy has used all the time. The values at the
// earlier places can be old for its clients. After ringmain clean, the reload is accepted, although the clients of the other proxy
// continue to write.
func TestProxyReturnsToTheListOfTheOthers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	first, second := startReloadable(t, sharedBy(list, 2)), startReloadable(t, sharedBy(list, 2))
	awaitBadges(t, list[:2], 2)
	one, other := dial(t, first.addr), dial(t, second.addr)
	const keys = 50
	write := func(c *wire, prefix, value string) {
		for i := range keys {
			expect(t, "SET", c.do("SET", fmt.Sprint(prefix, i), value), "+OK\r\n")
		}
	}
	write(one, "own", "old")
	first.reload(sharedBy(list, 3))
	write(one, "own", "new")
	first.text = sharedBy(list, 2)
	if _, err := first.app.Reload(t.Context(), false); err == nil || !strings.Contains(err.Error(), "This proxy has used this configuration before") {
		t.Errorf("the reload says: %v", err)
	}
	if _, err := first.app.Clean(t.Context(), "main", true); err != nil {
		t.Fatal(err)
	}
	write(other, "other", "value")
	if _, err := first.app.Reload(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	for i := range keys {
		if got := one.do("GET", fmt.Sprint("own", i)); got == bulk("old") {
			t.Errorf("own%d is old", i)
		}
		expect(t, "GET", one.do("GET", fmt.Sprint("other", i)), bulk("value"))
	}
}

// A proxy was started with a new list of servers, so nobody has searched for old copies. The other proxy must not delete the values
// that its clients have written.
func TestCleanKeepsTheKeysOfAnotherProxy(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	second := startReloadable(t, sharedBy(list, 2))
	first := startReloadable(t, "accept: [other_lists]\n"+sharedBy(list, 3))
	writer := dial(t, first.addr)
	const keys = 50
	for i := range keys {
		expect(t, "SET", writer.do("SET", fmt.Sprint("k", i), "value"), "+OK\r\n")
	}
	second.text = sharedBy(list, 3)
	eventually(t, "clean is refused", func() bool {
		_, err := second.app.Clean(t.Context(), "main", false)
		succeed(t, err)
		_, err = second.app.Reload(t.Context(), false)
		return err != nil && strings.Contains(err.Error(), "do not run ringmain clean")
	})
	if _, err := second.app.Clean(t.Context(), "main", true); err == nil {
		t.Error("clean deletes keys")
	}
	for i := range keys {
		expect(t, "GET", writer.do("GET", fmt.Sprint("k", i)), bulk("value"))
	}
}
