package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// restricted has Ringmain in front of two servers. The tests make the first one refuse some commands.
type restricted struct {
	*sceneTest
	server *redistest.Server
	here   string // a key of that server
	there  string // a key of the other one
}

func newRestricted(t *testing.T, options ...option) *restricted {
	t.Helper()
	list := startRedis(t, 2, "enable-debug-command", "yes", "enable-protected-configs", "yes")
	st := &sceneTest{T: t, servers: list, proxy: start(t, servers(list...), append([]option{healthChecks(50 * time.Millisecond)}, options...)...)}
	return &restricted{st, st.servers[0], st.keyOn(t, 0), st.keyOn(t, 1)}
}

// probedAgain waits until the server has got n more health checks.
func (r *restricted) probedAgain(n int) {
	r.Helper()
	before := calls(r.T, r.server, "role")
	eventually(r.T, "the health checks go on", func() bool { return calls(r.T, r.server, "role") >= before+n })
}

func TestServerThatCannotSaveAnswersReads(t *testing.T) {
	r := newRestricted(t)
	dir := filepath.Join(r.server.Dir(), "gone")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	mustDo(t, r.server, "CONFIG", "SET", "dir", dir)
	mustDo(t, r.server, "CONFIG", "SET", "save", "3600 1")
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	w := dial(t, r.proxy.addr)
	mustDo(t, r.server, "BGSAVE")
	eventually(t, "writes are refused", func() bool { return strings.HasPrefix(w.do("SET", r.here, "v"), "-MISCONF ") })
	r.probedAgain(10)
	expect(t, "GET", w.do("GET", r.here), "$1\r\nv\r\n")
	if reply := w.do("SET", r.here, "x"); !strings.HasPrefix(reply, "-MISCONF ") {
		t.Errorf("SET: %q", reply)
	}
	expect(t, "SET elsewhere", w.do("SET", r.there, "x"), "+OK\r\n")
}

func TestServerWithoutMemoryAnswersReads(t *testing.T) {
	tier.Needs(t, tier.Race)
	r := newRestricted(t)
	mustDo(t, r.server, "CONFIG", "SET", "maxmemory", "1")
	r.probedAgain(10)
	w := dial(t, r.proxy.addr)
	expect(t, "GET", w.do("GET", r.here), "$1\r\nv\r\n")
	if reply := w.do("SET", r.here, "x"); !strings.HasPrefix(reply, "-OOM ") {
		t.Errorf("SET: %q", reply)
	}
	expect(t, "SET elsewhere", w.do("SET", r.there, "x"), "+OK\r\n")
}

func TestServerWithTooManyClientsServesThoseItHas(t *testing.T) {
	r := newRestricted(t)
	admin, err := r.server.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	w := dial(t, r.proxy.addr)
	if _, err := admin.Do("CONFIG", "SET", "maxclients", 1); err != nil {
		t.Fatal(err)
	}
	rejected := regexp.MustCompile(`rejected_connections:(\d+)`)
	eventually(t, "connections of the health checks are refused", func() bool {
		info, err := admin.Do("INFO", "stats")
		found := rejected.FindStringSubmatch(fmt.Sprint(info))
		return err == nil && found != nil && found[1] != "0" && found[1] != "1"
	})
	expect(t, "GET", w.do("GET", r.here), "$1\r\nv\r\n")
	expect(t, "SET", w.do("SET", r.here, "v"), "+OK\r\n")
	expect(t, "a new connection", dial(t, r.proxy.addr).do("GET", r.here), "$1\r\nv\r\n")
	w.do("HELLO", "3") // so the next command needs a connection with RESP3, which does not exist yet
	expect(t, "GET that needs a new connection", w.do("GET", r.here), "-ERR max number of clients reached\r\n")
	expect(t, "GET elsewhere", w.do("GET", r.there), "$1\r\nv\r\n")
	if state, reason := r.state(t, "a"); state != "up" {
		t.Errorf("the server is %s: it %s", state, reason)
	}
	if _, err := admin.Do("CONFIG", "SET", "maxclients", 1000); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the connection is made", func() bool { return w.do("GET", r.here) == "$1\r\nv\r\n" })
}

func TestServerThatLoadsItsDataSaysSoToClients(t *testing.T) {
	r := newRestricted(t)
	mustDo(t, r.server, "DEBUG", "POPULATE", 30_000, "filler", 100)
	mustDo(t, r.server, "CONFIG", "SET", "loading-process-events-interval-bytes", 1024)
	mustDo(t, r.server, "CONFIG", "SET", "key-load-delay", 1000) // µs, so the server loads until the test lets it finish
	reloading := dial(t, r.server.Addr())
	reloading.command("DEBUG", "RELOAD")
	w := dial(t, r.proxy.addr)
	eventually(t, "it is down", func() bool {
		state, reason := r.state(t, "a")
		return state == "down" && reason == "is loading its data"
	})
	expect(t, "GET", strings.Replace(w.do("GET", r.here), "Valkey", "Redis", 1), "-LOADING Redis is loading the dataset in memory\r\n")
	expect(t, "GET elsewhere", w.do("GET", r.there), "$1\r\nv\r\n")
	mustDo(t, r.server, "CONFIG", "SET", "key-load-delay", 0)
	expect(t, "DEBUG RELOAD", reloading.next(), "+OK\r\n")
	expect(t, "GET afterwards", w.do("GET", r.here), "$1\r\nv\r\n")
}

func TestServerThatRunsAScriptForTooLongSaysSoToClients(t *testing.T) {
	r := newRestricted(t)
	mustDo(t, r.server, "CONFIG", "SET", "busy-reply-threshold", 50)
	go func() { _, _ = r.server.Do("EVAL", "while true do end", 0) }()
	w := dial(t, r.proxy.addr)
	eventually(t, "clients get BUSY", func() bool { return strings.HasPrefix(w.do("GET", r.here), "-BUSY ") })
	w.do("HELLO", "3") // so the next command needs a connection with RESP3, which does not exist yet
	if reply := w.do("GET", r.here); !strings.HasPrefix(reply, "-BUSY ") {
		t.Errorf("GET that needs a new connection: %q", reply)
	}
	expect(t, "GET elsewhere", w.do("GET", r.there), "$1\r\nv\r\n")
	mustDo(t, r.server, "SCRIPT", "KILL")
	eventually(t, "it serves", func() bool { return w.do("GET", r.here) == "$1\r\nv\r\n" })
}

func TestReplicasAsServersAnswerReadsAndRefuseWrites(t *testing.T) {
	list := startRedis(t, 2)
	mustDo(t, list[0], "SET", "k", "v")
	awaitReplication(t, list[1], list[0])
	r := start(t, servers(list[1]), healthChecks(50*time.Millisecond))
	st := &sceneTest{T: t, servers: list[1:], proxy: r}
	before := calls(t, list[1], "role")
	eventually(t, "the health checks have asked", func() bool { return calls(t, list[1], "role") >= before+10 })
	if state, reason := st.state(t, "a"); state != "up" {
		t.Errorf("it is %s: it %s", state, reason)
	}
	w := dial(t, r.Addr())
	expect(t, "GET", w.do("GET", "k"), "$1\r\nv\r\n")
	expect(t, "SET", w.do("SET", "k", "x"), "-READONLY You can't write against a read only replica.\r\n")
}

func TestErrorNamesAServerThatBelongsToARedisCluster(t *testing.T) {
	list := startRedis(t, 1, "cluster-enabled", "yes")
	r := start(t, servers(list...), healthChecks(50*time.Millisecond))
	reply := dial(t, r.Addr()).do("GET", "k")
	if !strings.HasPrefix(reply, "-CLUSTERDOWN node \"a\" ") || !strings.Contains(reply, "is a node of a Redis Cluster") {
		t.Errorf("the client reads %q", reply)
	}
	eventually(t, "the log says so", func() bool { return r.log.contains("level=WARN", "is a node of a Redis Cluster", list[0].Addr()) })
}
