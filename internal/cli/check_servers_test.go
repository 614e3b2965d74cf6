package cli

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/testkit/redistest"
)

func TestCheckWarnsOfServersThatCannotBeUsed(t *testing.T) {
	plain := redistest.Start(t)
	cluster := redistest.Start(t, "cluster-enabled", "yes")
	closed := redistest.Start(t, "requirepass", "sesame")
	text := plainPool + fmt.Sprintf("nodes: [{name: s0, address: '%s'}, {name: s1, address: '%s'}, {name: s2, address: '%s'}]}}",
		plain.Addr(), cluster.Addr(), closed.Addr())
	code, stdout, _ := call(t, text, "check", "--servers")
	if code != ExitError {
		t.Errorf("exit code %d", code)
	}
	var lines []string
	for line := range strings.Lines(stdout) {
		if strings.HasPrefix(line, "warning: ") {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	want := []string{
		"warning: pools.main.nodes[1]: the server at " + cluster.Addr() + " is a node of a Redis Cluster, so its pool needs discovery: cluster",
		"warning: pools.main.nodes[2]: the server at " + closed.Addr() + " refuses the proxy's login (it asks for a password)",
	}
	if !slices.Equal(lines, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(lines, "\n"), strings.Join(want, "\n"))
	}
	if lines, _ := checkOutput(t, text); len(lines) != 0 {
		t.Errorf("servers are checked without --servers: %q", lines)
	}
}

func TestCheckWarnsOfReplicas(t *testing.T) {
	primary := redistest.Start(t)
	host, port, _ := strings.Cut(primary.Addr(), ":")
	replica := redistest.Start(t, "replicaof", host+" "+port)
	text := plainPool + fmt.Sprintf("nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}]}}", primary.Addr(), replica.Addr())
	code, stdout, _ := call(t, text, "check", "--servers")
	if want := "warning: pools.main.nodes[1]: the server at " + replica.Addr() + " is a replica: it answers reads, but refuses writes"; code != ExitError || !strings.Contains(stdout, want) {
		t.Errorf("exit code %d\n%s", code, stdout)
	}
}

func TestCheckWarnsOfMissingDatabases(t *testing.T) {
	server := redistest.Start(t, "databases", "4")
	for database, want := range map[int]int{3: ExitOK, 4: ExitError} {
		text := plainPool + fmt.Sprintf("database: %d, nodes: ['%s']}}", database, server.Addr())
		code, stdout, _ := call(t, text, "check", "--servers")
		warning := "warning: pools.main.nodes[0]: the server at " + server.Addr() + " does not let Ringmain select database 4: ERR DB index is out of range\n"
		if code != want || strings.Contains(stdout, warning) != (want == ExitError) {
			t.Errorf("database %d: exit code %d\n%s", database, code, stdout)
		}
	}
}

func TestCheckWarnsOfRefugesWithOtherKeys(t *testing.T) {
	const marker = `{"pool":"main","epoch":1,"incarnation":"x","run_id":"y","servers":["a"]}`
	database := func(keys ...string) map[string]string {
		all := map[string]string{}
		for _, key := range keys {
			all[key] = "1"
		}
		return all
	}
	for name, c := range map[string]struct {
		databases int
		keys      map[string]string // in database 15
		want      string            // in a warning, or "" for no warning
	}{
		"empty":               {16, nil, ""},
		"in use by this pool": {16, map[string]string{"__ringmain:marker": marker, "rerouted": "1"}, ""},
		"only the plan":       {16, database("__ringmain:plan"), ""},
		"another program":     {16, database("k"), "has 1 key in database 15, the refuge_database, but no marker of this pool there: choose a database that no other program uses"},
		"another pool":        {16, map[string]string{"__ringmain:marker": strings.Replace(marker, "main", "rest", 1), "rerouted": "1"}, "has 2 keys in database 15"},
		"missing":             {15, nil, "does not let Ringmain select database 15, the refuge_database: ERR DB index is out of range"},
	} {
		t.Run(name, func(t *testing.T) {
			server := redistest.Start(t, "databases", strconv.Itoa(c.databases))
			client := redis.NewClient(&redis.Options{Addr: server.Addr(), DB: min(15, c.databases-1)})
			defer client.Close()
			for key, value := range c.keys {
				if err := client.Set(t.Context(), key, value, 0).Err(); err != nil {
					t.Fatal(err)
				}
			}
			text := cachePool + "nodes: [{name: a, address: '" + server.Addr() + "'}]}}"
			code, stdout, _ := call(t, text, "check", "--servers")
			if c.want == "" {
				if code != ExitOK || !strings.Contains(stdout, "servers: all of them can be used") {
					t.Errorf("exit code %d\n%s", code, stdout)
				}
			} else if code != ExitError || !strings.Contains(stdout, "warning: pools.main.nodes[0]: the server at "+server.Addr()+" "+c.want) {
				t.Errorf("exit code %d\n%s", code, stdout)
			}
			if n, err := client.DBSize(t.Context()).Result(); err != nil || int(n) != len(c.keys) {
				t.Errorf("the check has changed the keys: there are %d (%v)", n, err)
			}
		})
	}
}

func TestCheckAcceptsNodesOfARedisCluster(t *testing.T) {
	node, plain := redistest.Start(t, "cluster-enabled", "yes"), redistest.Start(t)
	text := clusterPool + "nodes: ['" + node.Addr() + "', '" + plain.Addr() + "']}}"
	_, stdout, _ := call(t, text, "check", "--servers")
	want := "warning: pools.main.nodes[1]: the server at " + plain.Addr() + " is not a node of a Redis Cluster\n"
	if strings.Count(stdout, "warning: ") != 1 || !strings.Contains(stdout, want) {
		t.Errorf("got\n%s\nwant\n%s", stdout, want)
	}
}

func TestCheckSuspectsTLSOnOneSideOnly(t *testing.T) {
	plain := redistest.Start(t)
	encrypted, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	server.Go(func() {
		for {
			conn, err := encrypted.Accept()
			if err != nil {
				return
			}
			_ = conn.Close() // like a server that gets no TLS handshake
		}
	})
	defer server.Wait()
	defer encrypted.Close()
	text := fmt.Sprintf("pools:\n  main: {nodes: [{name: a, address: '%s'}], tls: true}\n  other: {nodes: [{name: a, address: '%s'}]}\n"+
		"routes: [{pool: main}, {prefix: a, pool: other}]\n", plain.Addr(), encrypted.Addr())
	_, stdout, _ := call(t, text, "check", "--servers")
	for _, want := range []string{"does not answer; perhaps it does not use TLS on this port", "perhaps it expects TLS on this port"} {
		if !strings.Contains(stdout, want) {
			t.Errorf("got\n%s\nwant %s", stdout, want)
		}
	}
}

func TestCheckWarnsOfKeysInAFurtherRefuge(t *testing.T) {
	server := redistest.Start(t)
	if _, err := server.Do("EVAL", "redis.call('SELECT', 14) return redis.call('SET', 'k', 1)", 0); err != nil {
		t.Fatal(err)
	}
	text := cachePool + "nodes: [{name: a, address: '" + server.Addr() + "'}]}}"
	if code, stdout, _ := call(t, text, "check", "--servers"); code != ExitError || !strings.Contains(stdout, "database 14, which is not among the cache's") {
		t.Errorf("without further databases: exit code %d\n%s", code, stdout)
	}
	code, stdout, _ := call(t, "databases: [0, 1]\n"+text, "check", "--servers")
	if code != ExitError || !strings.Contains(stdout, "has keys in database 14, which would become the refuge of database 1") {
		t.Errorf("exit code %d\n%s", code, stdout)
	}
}

func TestCheckFailsForACacheThatEvictsAtRandom(t *testing.T) {
	random, lfu := redistest.Start(t, "maxmemory-policy", "allkeys-random"), redistest.Start(t, "maxmemory-policy", "allkeys-lfu")
	const cache = "topology: {sole_proxy: true}\npools: {main: {on_node_down: reroute, "
	nodes := fmt.Sprintf("nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}]}}", lfu.Addr(), random.Addr())
	code, stdout, _ := call(t, cache+nodes, "check", "--servers")
	want := "warning: pools.main.nodes[1]: the server at " + random.Addr() + " has maxmemory-policy allkeys-random"
	if code != ExitError || !strings.Contains(stdout, want) || strings.Contains(stdout, "nodes[0]") {
		t.Errorf("in a cache: exit code %d\n%s", code, stdout)
	}
	if code, stdout, _ := call(t, plainPool+nodes, "check", "--servers"); code != ExitOK {
		t.Errorf("in another pool: exit code %d\n%s", code, stdout)
	}
}
