package integration

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// startProgramFrom runs a program with a text from quorumConfig.
func startProgramFrom(t *testing.T, program, text string) *redistest.Server {
	t.Helper()
	return redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: program,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "config.yaml")
			return []string{"--config", file}, os.WriteFile(file, []byte(strings.Replace(text, "127.0.0.1:0", fmt.Sprint("127.0.0.1:", port), 1)), 0o600)
		},
	})
}

// routineConfig has locks that outlast the stalls of a busy machine.
func routineConfig(servers ...*redistest.Server) string {
	return strings.Replace(quorumConfig(servers, ""), "max_ttl: 1s", "max_ttl: 4s", 1) + quorumCounters
}

func initialiseWith(t *testing.T, program, text string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config.yaml")
	succeed(t, os.WriteFile(file, []byte(strings.Replace(text, "127.0.0.1:0", "127.0.0.1:1", 1)), 0o600))
	if out, err := exec.CommandContext(t.Context(), program, "quorum", "init", "safe", "--at-once", "--config", file).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func changeQuorum(t *testing.T, from, to string) {
	t.Helper()
	if code, said := quorumChange(t, from, to); code != 0 || strings.Contains(said, "granted again") {
		t.Fatalf("quorum change: exit code %d, %s", code, said)
	}
}

func awaitPrefix(t *testing.T, w *wire, want string, command ...string) {
	t.Helper()
	eventually(t, fmt.Sprint(command, " gets ", want), func() bool { return strings.HasPrefix(w.do(command...), want) })
}

// contest has clients that take one lock through the proxies that it is given, and draw a number while they hold it.
type contest struct {
	t       *testing.T
	ctx     context.Context
	clients sync.WaitGroup
	// holders counts those that hold the lock now. highest is the latest number.
	holders, highest atomic.Int64
}

func newContest(t *testing.T) *contest {
	ctx, cancel := context.WithCancel(t.Context())
	c := &contest{t: t, ctx: ctx}
	t.Cleanup(func() {
		cancel()
		c.clients.Wait()
	})
	return c
}

// join adds a client, and returns a function that waits until it has had further turns.
func (c *contest) join(what, address string) (awaitTurns func()) {
	var turns atomic.Int64
	c.clients.Go(func() {
		client := &reconnectingClient{addr: address}
		defer client.close()
		for i := 0; c.ctx.Err() == nil; i++ {
			if c.takeTurn(client, fmt.Sprint(what, i)) {
				turns.Add(1)
			}
			<-time.After(5 * time.Millisecond) // leaves the lock to the others
		}
	})
	return func() {
		c.t.Helper()
		enough := turns.Load() + 5
		eventually(c.t, what+" has the lock", func() bool { return turns.Load() >= enough })
	}
}

func (c *contest) takeTurn(client *reconnectingClient, token string) bool {
	const ttl = 4 * time.Second
	began := time.Now()
	if reply, _ := client.do("SET", "lock:a", token, "NX", "PX", ttl.Milliseconds()); reply != "OK" {
		return false
	}
	if c.holders.Add(1) > 1 && time.Since(began) < ttl/2 {
		c.t.Errorf("%s is the second holder", token)
	}
	before := c.highest.Load()
	_, _ = client.do("RINGMAIN.EXTEND", "lock:a", token, "PX", ttl.Milliseconds()) // makes copies, which may arrive late
	reply, _ := client.do("INCR", "counter:a")
	if n, ok := reply.(int64); ok {
		if c.highest.Store(n); n <= before {
			c.t.Errorf("%s draws %d after %d", token, n, before)
		}
	}
	c.holders.Add(-1)
	_, _ = client.do("RINGMAIN.UNLOCK", "lock:a", token) // otherwise, it expires
	return true
}

func TestProxiesWithOldAndNewFilesShareALockThroughRoutineWork(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	servers := startRedis(t, 4, durable...)
	text := routineConfig(servers[:3]...)
	initialiseWith(t, currentProgram(t), text)
	withPattern := strings.Replace(text, "counters: [", "counters: [{keys: 'serial:*', quorum: safe}, ", 1)
	replaced := strings.Replace(withPattern, servers[2].Addr(), servers[3].Addr(), 1)
	addresses := map[string]string{}
	for _, file := range []string{text, withPattern, replaced} {
		addresses[file] = startFrom(t, file).Addr()
	}
	c, awaitTurns := newContest(t), map[string]func(){}
	for i, file := range []string{text, withPattern, replaced} {
		awaitTurns[file] = c.join(fmt.Sprint("client-", i), addresses[file])
	}
	expectTurns := func(latest string) {
		t.Helper()
		awaitTurns[latest]()
		awaitTurns[text]()
	}

	for _, s := range servers[:3] {
		s.Kill()
		expectTurns(text)
		succeed(t, s.Restart())
	}
	changeQuorum(t, text, withPattern)
	expectTurns(withPattern)
	changeQuorum(t, withPattern, replaced)
	expectTurns(replaced)
	eventually(t, "the new server votes", func() bool {
		return onServer(t, servers[3], "EXISTS", "__ringmain:seats", "__ringmain:quarantine") == int64(1) &&
			onServer(t, servers[3], "EXISTS", "__ringmain:seats") == int64(1)
	})
	servers[0].Kill()
	awaitTurns[replaced]()
	awaitPrefix(t, dial(t, addresses[text]), "-", "GET", "counter:a") // it has one server left, and the replaced one
}
