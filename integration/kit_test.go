package integration

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/app"
	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
)

// testTimeout is the limit for things that should take no time: only a failing test waits so long.
const testTimeout = 30 * time.Second

// patience is the timeout for servers that are not made to hang. A busy machine does not reach it.
const patience = config.Duration(testTimeout / 3)

// A test that makes a server hang must wait for a timeout, which also applies to the healthy servers of its pool. Such a pool
// gives a request hangTimeout, and a health check hangProbeTimeout. A server is down after three failed checks.
const (
	hangTimeout      = 3 * time.Second
	hangProbeTimeout = time.Second
)

// eventually waits until a condition holds.
func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	eventuallyWithin(t, testTimeout, what, condition)
}

// eventuallyWithin is eventually with another time limit.
func eventuallyWithin(t testing.TB, within time.Duration, what string, condition func() bool) {
	t.Helper()
	if !happens(within, condition) {
		t.Fatalf("timeout waiting until %s", what)
	}
}

// happens waits until a condition holds, and reports whether it does in time. The longer it has waited, and the longer the
// condition takes, the less often it asks: many conditions start a program, or send hundreds of commands.
func happens(within time.Duration, condition func() bool) bool {
	const shortestPause, longestPause = 2 * time.Millisecond, 250 * time.Millisecond
	began := time.Now()
	for {
		asked := time.Now()
		if condition() {
			return true
		}
		waited := asked.Sub(began)
		if waited > within {
			return false
		}
		time.Sleep(min(max(shortestPause, waited/20, 8*time.Since(asked)), longestPause))
	}
}

// option changes the configuration that a test starts Ringmain with. The result is neither checked nor completed with
// defaults.
type option func(*config.Config)

func loops(n int) option { return func(c *config.Config) { c.Loops = n } }

// requestTimeout sets how long a server may take to reply.
func requestTimeout(d time.Duration) option {
	return func(c *config.Config) { mainPool(c).Timeouts.Request = config.Duration(d) }
}

// connectTimeout sets how long connecting to a server may take.
func connectTimeout(d time.Duration) option {
	return func(c *config.Config) { mainPool(c).Timeouts.Connect = config.Duration(d) }
}

func mainPool(c *config.Config) *config.Pool { return c.Pools["main"] }

// addresser is a redistest.Server or a redistest.Relay.
type addresser interface{ Addr() string }

// configuration returns a configuration with one event loop and the pool main. The servers are its nodes a, b, c and so on.
// Without servers, the pool has three embedded ones.
func configuration(t testing.TB, servers []addresser, options ...option) *config.Config {
	t.Helper()
	var text strings.Builder
	text.WriteString("listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: ''}\nloops: 1\npools:\n  main:\n")
	if len(servers) == 0 {
		text.WriteString("    embedded: 3\n")
	} else {
		text.WriteString("    nodes:\n")
	}
	for i, s := range servers {
		fmt.Fprintf(&text, "    - {name: %s, address: '%s'}\n", nodeName(i), s.Addr())
	}
	cfg := parse(t, text.String())
	for _, o := range options {
		o(cfg)
	}
	return cfg
}

func nodeName(i int) string { return string(rune('a' + i)) }

// servers converts a list of servers for start.
func servers[S addresser](list ...S) []addresser {
	var out []addresser
	for _, s := range list {
		out = append(out, s)
	}
	return out
}

// startRedis starts n servers that run until the end of the test.
func startRedis(t testing.TB, n int, options ...string) []*redistest.Server {
	t.Helper()
	var list []*redistest.Server
	for range n {
		list = append(list, redistest.Start(t, options...))
	}
	return list
}

// ringmain is a Ringmain inside the test's process.
type ringmain struct {
	addr  string   // of the first listener
	addrs []string // of all listeners
	admin []string // of the HTTP listeners
	log   *logBuffer
	drain func() // begins to stop it, and does not wait
	stop  func() // waits until it has stopped; more calls do nothing
}

func (r *ringmain) Addr() string { return r.addr }

// start runs Ringmain in front of servers until the end of the test, or until stop is called. Its log is shown if the
// test fails.
func start(t testing.TB, servers []addresser, options ...option) *ringmain {
	t.Helper()
	return serve(t, configuration(t, servers, options...))
}

// startFrom is like start, with the text of a configuration file.
func startFrom(t testing.TB, text string) *ringmain {
	t.Helper()
	return serve(t, parse(t, text))
}

// parse reads the text of a configuration file. Its defaults are suitable for tests: no fixed port, and long timeouts
// for servers, because the machine may be busy. A test of timeouts sets its own.
func parse(t testing.TB, text string) *config.Config {
	t.Helper()
	cfg, err := tryParse(text)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// tryParse is parse, but returns an error.
func tryParse(text string) (*config.Config, error) {
	if !strings.Contains(text, "\nadmin:") {
		text += "\nadmin: {address: ''}\n"
	}
	cfg, err := config.Parse("test", []byte(text))
	if err != nil {
		return nil, err
	}
	usual := config.DefaultPool().Timeouts
	for _, p := range cfg.Pools {
		if p.Timeouts.Connect == usual.Connect {
			p.Timeouts.Connect = patience
		}
		if p.Timeouts.Request == usual.Request {
			p.Timeouts.Request = patience
		}
		if p.Health.Timeout == config.DefaultPool().Health.Timeout {
			p.Health.Timeout, p.Health.RerouteAfter = patience, 0
		}
		if p.Moves.MaxPause == config.DefaultPool().Moves.MaxPause {
			p.Moves.MaxPause = 3 * config.Second // the maximum
		}
	}
	for _, q := range cfg.Quorums {
		if q.Embedded > 0 && q.NodeTimeout == config.DefaultQuorum().NodeTimeout {
			q.NodeTimeout = 400 * config.Millisecond // the maximum
		}
	}
	return cfg, nil
}

// serve runs Ringmain until the end of the test, or until stop is called.
func serve(t testing.TB, cfg *config.Config) *ringmain {
	t.Helper()
	return serveApp(t, cfg, func(*app.App) {})
}

// serveApp is serve, but calls prepare before Ringmain runs.
func serveApp(t testing.TB, cfg *config.Config, prepare func(*app.App)) *ringmain {
	t.Helper()
	log := &logBuffer{}
	a := app.New(cfg, slog.New(slog.NewTextHandler(log, nil)))
	prepare(a)
	ctx, cancel := context.WithCancel(context.Background())
	immediately, stopNow := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx, immediately) }()
	select {
	case <-a.Ready():
	case err := <-ended:
		cancel()
		stopNow()
		t.Fatalf("Ringmain did not start: %v\n%s", err, log)
	}
	r := &ringmain{addr: a.Addresses()[0], addrs: a.Addresses(), admin: a.AdminAddresses(), log: log, drain: cancel}
	r.stop = sync.OnceFunc(func() {
		cancel()
		if cfg.Drain.Delay > 0 {
			stopNow() // tests do not wait for the delay
		}
		defer stopNow()
		select {
		case err := <-ended:
			if err != nil {
				t.Errorf("Ringmain stopped with an error: %v", err)
			}
		case <-time.After(testTimeout):
			t.Error("Ringmain does not stop")
		}
	})
	t.Cleanup(func() {
		r.stop()
		if t.Failed() {
			t.Logf("log of Ringmain at %s:\n%s", r.addr, log)
		}
	})
	return r
}

// maxLog limits the part of a log that a test keeps, in bytes.
const maxLog = 1 << 20

// logBuffer keeps the beginning of a log.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.buf.Len() < maxLog {
		b.buf.Write(p)
	}
	return len(p), nil
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// contains reports whether one line of the log contains all of the texts.
func (b *logBuffer) contains(texts ...string) bool {
	for line := range strings.Lines(b.String()) {
		found := true
		for _, text := range texts {
			found = found && strings.Contains(line, text)
		}
		if found {
			return true
		}
	}
	return false
}

// startWithSessions runs Ringmain with the first two servers of a list in one pool, and the third in another pool for
// keys that begin with session:.
func startWithSessions(t testing.TB, list []*redistest.Server, loops int) *ringmain {
	t.Helper()
	return startFrom(t, fmt.Sprintf(`
listeners: [{address: '127.0.0.1:0'}]
loops: %d
pools:
  main: {nodes: [{name: a, address: '%s'}, {name: b, address: '%s'}]}
  sessions: {nodes: [{name: s, address: '%s'}]}
routes:
  - {pool: main}
  - {prefix: 'session:', pool: sessions}
`, loops, list[0].Addr(), list[1].Addr(), list[2].Addr()))
}
