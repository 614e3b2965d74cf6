package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func allowConfigSet(c *config.Config) { mainPool(c).AllowConfigSet = true }

// expectSetting asks each server itself for a setting.
func expectSetting(t *testing.T, name, want string, list ...*redistest.Server) {
	t.Helper()
	for _, s := range list {
		expect(t, name+" of "+s.Addr(), dial(t, s.Addr()).do("CONFIG", "GET", name), pairs(name, want))
	}
}

func expectBeginning(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.HasPrefix(got, want) {
		t.Errorf("%s: %q, want %q…", what, got, want)
	}
}

var configSetScenes = map[string]string{
	// PEXPIRE would not do: Redis 7.0 announces "del" instead of "expired" if the time runs out during that command.
	"the start of Spring Session": `
		a CONFIG GET notify-keyspace-events
		a CONFIG SET notify-keyspace-events Egx
		a CONFIG GET notify-keyspace-events
		s SUBSCRIBE __keyevent@0__:del __keyevent@0__:expired
		s<
		a MSET one 1 two 2 three 3
		a DEL one
		s<
		a DEL two
		s<
		a SET three 3 PX 1
		s<
		a CONFIG SET notify-keyspace-events ""
		a CONFIG GET notify-keyspace-events`,
	"encodings in a pipeline": `
		A> HSET h~ a 1 b 2 c 3
		A> CONFIG SET Hash-Max-Listpack-Entries 2 zset-max-ziplist-value 1kb
		A> HSET i~ a 1 b 2 c 3
		A> OBJECT ENCODING h~
		A> OBJECT ENCODING i~
		A> CONFIG GET hash-max-ziplist-entries
		A> CONFIG GET zset-max-listpack-value
		A< 7`,
	"with a setting of the proxy": `
		a CONFIG SET maxmemory-policy ALLKEYS-LRU slowlog-max-len 7 busy-reply-threshold 900
		a CONFIG SET slowlog-max-len 8 maxmemory-policy nosuch
		a CONFIG SET maxmemory-policy noeviction slowlog-max-len x
		a CONFIG GET maxmemory-policy
		a CONFIG GET slowlog-max-len
		a CONFIG GET lua-time-limit`,
	"wrong": `
		a CONFIG SET notify-keyspace-events ?
		a CONFIG SET MaxMemory-Samples 0
		a CONFIG SET maxmemory-samples 7 lfu-log-factor x
		a CONFIG SET maxmemory-samples 7 nosuch 1
		a CONFIG SET maxmemory-samples 7 maxmemory-samples 8
		a CONFIG SET maxmemory-samples 7 lfu-log-factor
		a CONFIG GET maxmemory-samples
		a CONFIG SET set-max-listpack-entries 5`,
}

func TestConfigSetRepliesAsRedisDoes(t *testing.T) {
	tier.Needs(t, tier.Newer)
	st := newSceneTest(t, 3, allowConfigSet, loops(2))
	for name, scene := range configSetScenes {
		st.play(t, name, scene)
	}
	expectSetting(t, "maxmemory-policy", "allkeys-lru", st.servers...)
}

func TestConfigSetOnlyChangesSettingsAboutData(t *testing.T) {
	tier.Needs(t, tier.Newer)
	list := startRedis(t, 2)
	w := dial(t, start(t, servers(list...), allowConfigSet, tenants).addr)
	w.do("AUTH", "default", "all")
	for _, pair := range []string{"dir " + t.TempDir(), "dbfilename x", "requirepass x", "masterauth x", "bind 127.0.0.1", "port 1",
		"replica-read-only no", "min-replicas-to-write 1", "appendonly yes", "maxmemory 1", "maxmemory-* 1", "lfu-log-factor " + repeat(2000, "1")} {
		expectBeginning(t, clip(pair), w.do(strings.Fields("CONFIG SET maxmemory-samples 7 "+pair)...), "-ERR ")
	}
	w.do("MULTI")
	expectBeginning(t, "within MULTI", w.do("CONFIG", "SET", "maxmemory-samples", "7"), "-ERR command 'config|set' is not supported")
	expectBeginning(t, "EXEC", w.do("EXEC"), "-EXECABORT ")
	w.do(tenantLogin...)
	expectBeginning(t, "with a key_prefix", w.do("CONFIG", "SET", "maxmemory-samples", "7"), "-NOPERM ")
	expectSetting(t, "maxmemory-samples", "5", list...)
}

func TestConfigSetChangesAllServersOrNone(t *testing.T) {
	tier.Needs(t, tier.Newer)
	list := []*redistest.Server{redistest.Start(t, "maxmemory-samples", "3"), redistest.Start(t), redistest.Start(t)}
	w, last := dial(t, start(t, servers(list...), allowConfigSet).addr), dial(t, list[2].Addr())
	set := func(value string) string { return w.do("CONFIG", "SET", "maxmemory-samples", value) }

	last.do("ACL", "SETUSER", "default", "-config|set")
	if got := set("7"); !strings.HasPrefix(got, "-NOPERM ") || !strings.Contains(got, `node "c"`) {
		t.Errorf("a server refuses: %q", got)
	}
	expectSetting(t, "maxmemory-samples", "3", list[0])
	expectSetting(t, "maxmemory-samples", "5", list[1:]...)

	last.do("ACL", "SETUSER", "default", "+config|set")
	expect(t, "the servers differ", set("7"), "+OK\r\n")
	expectSetting(t, "maxmemory-samples", "7", list...)

	list[2].Kill()
	expectBeginning(t, "a server is down", set("8"), "-CLUSTERDOWN ")
	expectSetting(t, "maxmemory-samples", "7", list[:2]...)

	if err := list[2].Restart(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the restart shows", func() bool { return w.do("CONFIG", "GET", "maxmemory-samples") == pairs("maxmemory-samples", "mixed") })
}

func TestConfigSetFollowsAReloadAndStaysInItsPool(t *testing.T) {
	tier.Needs(t, tier.Race, tier.Newer)
	list := startRedis(t, 2)
	text := func(allow bool) string {
		return fmt.Sprintf(`
listeners: ['127.0.0.1:0']
admin: {address: ''}
pools:
  main: {nodes: ['%s'], allow_config_set: %v}
  other: {nodes: ['%s'], allow_config_set: true}
routes: [{pool: main}, {prefix: 'o:', pool: other}]
`, list[0].Addr(), allow, list[1].Addr())
	}
	r := startReloadable(t, text(false))
	w := dial(t, r.addr)
	expectBeginning(t, "at first", w.do("CONFIG", "SET", "maxmemory-samples", "7"), "-ERR CONFIG SET failed")
	r.reload(text(true))
	expect(t, "allowed", w.do("CONFIG", "SET", "maxmemory-samples", "7"), "+OK\r\n")
	r.reload(text(false))
	expectBeginning(t, "forbidden again", w.do("CONFIG", "SET", "maxmemory-samples", "8"), "-ERR CONFIG SET failed")
	expectSetting(t, "maxmemory-samples", "7", list[0])
	expectSetting(t, "maxmemory-samples", "5", list[1])
}

func TestConfigSetReachesAllPrimariesOfACluster(t *testing.T) {
	tier.Needs(t, tier.Newer)
	c := startNodes(t, 3, 0)
	w := dial(t, start(t, servers(c.nodes[0]), inCluster, allowConfigSet).addr)
	expect(t, "CONFIG SET", w.do("CONFIG", "SET", "maxmemory-samples", "7"), "+OK\r\n")
	expectSetting(t, "maxmemory-samples", "7", c.nodes...)
}
