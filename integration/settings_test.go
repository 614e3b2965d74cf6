package integration

import (
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// pairs returns the reply to CONFIG GET with these names and values, which must be sorted by name.
func pairs(words ...string) string { return array(words...) }

func TestConfigGetReturnsTheSettingsOfTheServers(t *testing.T) {
	list := startRedis(t, 3, "notify-keyspace-events", "Ex", "maxmemory-policy", "allkeys-lru", "maxmemory", "100mb", "databases", "7",
		"save", "900 1", "appendonly", "yes", "masterauth", "hidden-word", "timeout", "77")
	r := start(t, servers(list...))
	w, direct := dial(t, r.Addr()), dial(t, list[0].Addr())
	for _, args := range [][]string{
		{"notify-keyspace-events"}, {"maxmemory-policy"}, {"appendonly"}, {"save"}, {"databases"}, {"MaxMemory-Policy"}, {"maxmemory-p*"}, {"nosuch"}, {"notify-[k]*"},
	} {
		args = append([]string{"CONFIG", "GET"}, args...)
		expect(t, strings.Join(args, " "), w.do(args...), direct.do(args...))
	}
	expect(t, "several", w.do("CONFIG", "GET", "save", "appendonly", "nosuch"), pairs("appendonly", "yes", "save", "900 1"))
	expect(t, "the limits of all servers together", w.do("CONFIG", "GET", "maxmemory"), pairs("maxmemory", "314572800"))
	expect(t, "the proxy's own", w.do("CONFIG", "GET", "timeout"), pairs("timeout", "0"))
	if all := w.do("CONFIG", "GET", "*"); strings.Contains(all, "hidden-word") || strings.Contains(all, "masterauth") || !strings.Contains(all, "maxmemory-samples") {
		t.Errorf("CONFIG GET *: %q", all)
	}
	expect(t, "secrets", w.do("CONFIG", "GET", "masterauth", "requirepass", "tls-key-file-pass", "tls-client-key-file-pass", "primaryauth"), "*0\r\n")

	// Setting the current value is allowed: frameworks do it when they start.
	expect(t, "CONFIG SET of what it is", w.do("CONFIG", "SET", "notify-keyspace-events", "xE"), "+OK\r\n")
	if got := w.do("CONFIG", "SET", "notify-keyspace-events", "KEA"); !strings.Contains(got, "can't set immutable config") {
		t.Errorf("CONFIG SET of something else: %q", got)
	}

	w.send(array("MULTI") + array("CONFIG", "GET", "maxmemory-policy") + array("SET", "k", "v") + array("EXEC") + array("CONFIG", "GET", "save"))
	expect(t, "within MULTI", strings.Join(w.replies(5), ""), "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n"+pairs("maxmemory-policy", "allkeys-lru")+"+OK\r\n"+pairs("save", "900 1"))
	w.do("HELLO", "3")
	expect(t, "in RESP3", w.do("CONFIG", "GET", "appendonly"), "%1\r\n$10\r\nappendonly\r\n$3\r\nyes\r\n")
}

func TestConfigGetCombinesServersThatDiffer(t *testing.T) {
	one := redistest.Start(t, "notify-keyspace-events", "AKE", "maxmemory-policy", "allkeys-lru", "maxmemory", "100mb", "databases", "9")
	two := redistest.Start(t, "notify-keyspace-events", "Exg", "databases", "5")
	r := start(t, servers(one, two))
	w := dial(t, r.Addr())
	expect(t, "events that all have", w.do("CONFIG", "GET", "notify-keyspace-events"), pairs("notify-keyspace-events", "gxE"))
	expect(t, "two policies", w.do("CONFIG", "GET", "maxmemory-policy"), pairs("maxmemory-policy", "mixed"))
	expect(t, "a server without a limit", w.do("CONFIG", "GET", "maxmemory"), pairs("maxmemory", "0"))
	expect(t, "databases that all have", w.do("CONFIG", "GET", "databases"), pairs("databases", "5"))
	one.Kill()
	eventually(t, "the settings of the remaining server", func() bool {
		return w.do("CONFIG", "GET", "maxmemory-policy") == pairs("maxmemory-policy", "noeviction")
	})
	two.Kill()
	eventually(t, "an error without servers", func() bool { return strings.HasPrefix(w.do("CONFIG", "GET", "maxmemory-policy"), "-CLUSTERDOWN ") })
	expect(t, "the proxy's own", w.do("CONFIG", "GET", "timeout"), pairs("timeout", "0"))
}

func TestConfigGetWorksWithEmbeddedServers(t *testing.T) {
	w := dial(t, start(t, nil).Addr())
	expect(t, "CONFIG GET", w.do("CONFIG", "GET", "maxmemory-policy", "notify-keyspace-events"), pairs("maxmemory-policy", "noeviction", "notify-keyspace-events", ""))
}
