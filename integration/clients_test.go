package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// The steps of a client library's test. Each step has its own keys.
const (
	stepConnect   = "connect"   // the commands sent on connecting; PING; the default protocol version
	stepMebibytes = "mebibytes" // 1,000 values of 1 MiB in one pipeline, compared byte for byte
	stepValues    = "values"    // bytes of every kind; hashes; missing keys
	stepPipeline  = "pipeline"  // 1,000 commands at once, with the results in order
	stepMany      = "many"      // MSET and MGET of 200 keys
	stepMulti     = "multi"     // MULTI and EXEC
	stepWatch     = "watch"     // WATCH with a conflict caused by another connection, and without one
	stepBlock     = "block"     // a BLPOP that another connection ends, and one that times out
	stepPubsub    = "pubsub"    // each message once, by channel and by pattern; none after unsubscribing
	stepScan      = "scan"      // SCAN finds each of 1,000 keys
	stepScript    = "script"    // EVALSHA, NOSCRIPT, EVAL, EVALSHA
	stepErrors    = "errors"    // errors are errors of the library, and the connection stays open
	stepCache     = "cache"     // a value is cached by the client until another client changes it
	stepKilled    = "killed"    // the connection is killed; the library reconnects
	stepRestarted = "restarted" // the server or proxy restarts; the library reconnects
)

// clientSteps are the steps of every client library.
var clientSteps = []string{stepConnect, stepMebibytes, stepValues, stepPipeline, stepMany, stepMulti, stepWatch, stepBlock,
	stepPubsub, stepScan, stepScript, stepErrors, stepKilled, stepRestarted}

// client is a client library.
type client struct {
	program func(t *testing.T) []string
	cluster bool     // the library needs a Redis Cluster
	more    []string // additional steps, which run right after connecting
}

func (c client) steps() []string { return slices.Concat(clientSteps[:1], c.more, clientSteps[1:]) }

// clients are programs in the folder clients, or in lab/clients for Go. Each uses a client library with its default settings.
var clients = map[string]client{
	"redis-py": {program: interpreted("/usr/bin/python3", "python/steps.py")},
	"redis-rb": {program: interpreted("/usr/bin/ruby", "ruby/steps.rb")},
	"phpredis": {program: interpreted("/usr/bin/php", "php/steps.php")},
	"hiredis":  {program: hiredis},

	"ioredis":            {program: node("ioredis.js", "single")},
	"ioredis cluster":    {program: node("ioredis.js", "cluster"), cluster: true},
	"node-redis":         {program: node("node-redis.js", "single")},
	"node-redis cluster": {program: node("node-redis.js", "cluster"), cluster: true},

	"go-redis":         {program: golang("go-redis")},
	"go-redis cluster": {program: golang("go-redis-cluster"), cluster: true},
	"redigo":           {program: golang("redigo")},
	"rueidis":          {program: golang("rueidis"), more: []string{stepCache}},
}

// interpreted runs a program with Debian's own interpreter, because only that one finds the libraries in Debian's
// packages.
func interpreted(interpreter, file string, words ...string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		tier.All(t, "needs "+interpreter)
		return append([]string{interpreter, clientFile(file)}, words...)
	}
}

// node runs a program with Node. If the system's version is too old, `make deps` has fetched a newer one, which is then
// used.
func node(words ...string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		tier.All(t, "needs Node")
		binary := redistest.Fetched("node-20/node")
		if _, err := os.Stat(binary); err != nil {
			binary = "node"
		}
		return append([]string{binary, clientFile("node/" + words[0])}, words[1:]...)
	}
}

func golang(library string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		tier.All(t, "needs "+library)
		path, err := golangProgram()
		if err != nil {
			t.Fatal(err)
		}
		return []string{path, library}
	}
}

// golangProgram builds the program for Go libraries, once, and returns its path. Like the other programs, it does
// not use the race detector. RINGMAIN_CLIENTS names one that is already built.
var golangProgram = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("RINGMAIN_CLIENTS"); path != "" {
		return path, nil
	}
	path := filepath.Join(binaryDir, "golang")
	return path, compile("go", "build", "-C", "../lab", "-o", path, "./clients")
})

func hiredis(t *testing.T) []string {
	tier.All(t, "needs gcc and hiredis")
	path := filepath.Join(t.TempDir(), "steps")
	if err := compile("gcc", "-std=c11", "-O1", "-Wall", "-Wextra", "-Werror", "-o", path, clientFile("c/steps.c"), "-lhiredis"); err != nil {
		t.Fatal(err)
	}
	return []string{path}
}

func compile(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: run `make deps`\n%s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

// This shows that the programs are right. The slowest step, stepMebibytes, proves little on a plain Redis, so it only runs
// under torture.
func TestClientProgramsPassOnRedis(t *testing.T) {
	tier.Variant(t, "further clients")
	for name, c := range clients {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var redis *redistest.Server
			if c.cluster {
				redis = startCluster(t)
			} else {
				redis = redistest.Start(t)
			}
			steps := c.steps()
			if !torture() {
				steps = slices.DeleteFunc(steps, func(step string) bool { return step == stepMebibytes })
			}
			clientTarget{Server: redis, nodes: []*redistest.Server{redis}, sharded: c.cluster}.try(t, c.program(t), steps)
		})
	}
}

// Not parallel: each client keeps a small machine busy.
func TestEveryClientWorksUnchangedWithItsDefaults(t *testing.T) {
	tier.All(t, "needs other languages")
	for name, c := range clients {
		t.Run(name, func(t *testing.T) {
			redis := startRedis(t, 3)
			proxy := startProcess(t, servers(redis...), loops(0))
			steps := c.steps()
			// For stepMebibytes, it matters only whether a client reads while it sends. ioredis does, and redis-py does not.
			if name != "ioredis" && name != "redis-py" && !torture() {
				steps = slices.DeleteFunc(steps, func(step string) bool { return step == stepMebibytes })
			}
			clientTarget{Server: proxy, nodes: redis, sharded: true}.try(t, c.program(t), steps)
		})
	}
}

// startCluster starts a Redis Cluster of one server.
func startCluster(t *testing.T) *redistest.Server {
	t.Helper()
	s := redistest.Start(t, "cluster-enabled", "yes", "cluster-announce-ip", "127.0.0.1")
	if _, err := s.Do("CLUSTER", "ADDSLOTSRANGE", 0, 16383); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the cluster serves", func() bool {
		info, err := s.Do("CLUSTER", "INFO")
		return err == nil && strings.Contains(info.(string), "cluster_state:ok")
	})
	return s
}
