package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// envProxy is a process that has its configuration from variables.
type envProxy struct {
	*redistest.Server
	t         *testing.T
	variables map[string]string // for the next start, and for commands
}

// startEnvProxy runs the program with these variables, and with addresses of its own.
func startEnvProxy(t *testing.T, variables map[string]string) *envProxy {
	t.Helper()
	path, err := binary()
	succeed(t, err)
	p := &envProxy{t: t, variables: maps.Clone(variables)}
	p.Server = redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: "env", Ready: redistest.AnswersPing, Within: testTimeout,
		Args: func(port int, _ string) ([]string, error) {
			p.variables["RINGMAIN_LISTEN"] = fmt.Sprint("127.0.0.1:", port)
			p.variables["RINGMAIN_ADMIN"] = redistest.FreeAddress(t)
			return append(p.environment(), path), nil
		},
	})
	return p
}

func startEnvSidecar(t *testing.T, nodes string) *envProxy {
	t.Helper()
	return startEnvProxy(t, map[string]string{"RINGMAIN_NODES": nodes})
}

// startEnvMember starts a single member with a new folder.
func startEnvMember(t *testing.T, nodes string) *envProxy {
	t.Helper()
	tier.Needs(t, tier.Quiet, tier.Starved)
	return startEnvProxy(t, map[string]string{"RINGMAIN_NODES": nodes, "RINGMAIN_DATA": filepath.Join(t.TempDir(), "data")})
}

// urlsOf returns the value of RINGMAIN_NODES for these servers.
func urlsOf(list ...*redistest.Server) string {
	var urls []string
	for _, s := range list {
		urls = append(urls, "redis://"+s.Addr())
	}
	return strings.Join(urls, ",")
}

func (p *envProxy) environment() (list []string) {
	for name, value := range p.variables {
		list = append(list, name+"="+value)
	}
	return list
}

// restartWith stops the process, and starts it with another value of RINGMAIN_NODES.
func (p *envProxy) restartWith(nodes string) {
	p.t.Helper()
	succeed(p.t, p.Terminate(testTimeout))
	p.variables["RINGMAIN_NODES"] = nodes
	succeed(p.t, p.Restart())
}

// command runs ringmain with the variables of the process.
func (p *envProxy) command(args ...string) (string, error) {
	path, _ := binary() // the process has been started with it
	cmd := exec.CommandContext(p.t.Context(), path, args...)
	cmd.Env = append(os.Environ(), p.environment()...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// awaitOutput repeats a command until its output fulfils a condition.
func (p *envProxy) awaitOutput(what string, condition func(out string) bool, args ...string) {
	p.t.Helper()
	for end := time.Now().Add(6 * testTimeout); ; <-time.After(500 * time.Millisecond) {
		out, _ := p.command(args...)
		if condition(out) {
			return
		}
		if time.Now().After(end) {
			p.t.Fatalf("ringmain %s does not print %s, but:\n%s", strings.Join(args, " "), what, out)
		}
	}
}

// awaitText repeats a command until it prints all of these texts. The number of spaces does not matter.
func (p *envProxy) awaitText(command string, texts ...string) {
	p.t.Helper()
	p.awaitOutput(fmt.Sprintf("%q", texts), func(out string) bool {
		out = strings.Join(strings.Fields(out), " ")
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return false
			}
		}
		return true
	}, strings.Fields(command)...)
}

// awaitServers waits until the proxy uses exactly these nodes, and all are up.
func (p *envProxy) awaitServers(list ...*redistest.Server) {
	p.t.Helper()
	p.awaitOutput(fmt.Sprint(len(list), " servers that are up"), func(out string) bool {
		if strings.Contains(out, "the change of the list has stopped") { // a stall can end a move
			_, _ = p.command("reload") // the next round shows the result
		}
		var used api.ServerList
		if json.Unmarshal([]byte(out), &used) != nil || !used.Shared || len(used.Servers) != len(list) {
			return false
		}
		return !slices.ContainsFunc(used.Servers, func(node api.ListedServer) bool {
			isListed := slices.ContainsFunc(list, func(s *redistest.Server) bool { return s.Addr() == node.Name })
			return !isListed || node.Weight == 0 || node.State != "up" || node.Cleaning
		})
	}, "servers", "--json")
}

// add adds a server by command, which is repeated while no coordinator takes it.
func (p *envProxy) add(s *redistest.Server) {
	p.t.Helper()
	p.awaitOutput("the new list", func(out string) bool {
		return strings.Contains(out, "The list has changed") || strings.Contains(out, "is in the list already")
	}, "servers", "add", s.Addr(), "--yes")
}

// sidecarLoad increments counters through each sidecar, and reads them through the next one. It pauses, and so leaves CPU time to others.
type sidecarLoad struct {
	t        *testing.T
	sidecars []*envProxy
	stop     chan struct{}
	running  sync.WaitGroup
	rounds   []atomic.Int64 // by sidecar
	waiting  []*redistest.Conn
	// stalled is set once a process has needed half of timeouts.request for a PING. Commands may then fail.
	stalled atomic.Bool

	mu     sync.Mutex
	failed []error
}

const loadCounters = 40

// beginSidecarLoad also blocks a client on each sidecar, which notices any connection that is closed. The processes must run until end.
func beginSidecarLoad(t *testing.T, sidecars []*envProxy, list []*redistest.Server) *sidecarLoad {
	t.Helper()
	l := &sidecarLoad{t: t, sidecars: sidecars, stop: make(chan struct{}), rounds: make([]atomic.Int64, len(sidecars))}
	t.Cleanup(l.halt)
	for i, s := range sidecars {
		list = append(slices.Clip(list), s.Server)
		l.running.Go(func() { l.count(i) })
		c, err := redistest.Dial(s.Addr(), 0)
		succeed(t, err)
		t.Cleanup(func() { _ = c.Close() })
		succeed(t, errors.Join(c.Send("BLPOP", fmt.Sprint("queue", i), 0), c.Flush()))
		l.waiting = append(l.waiting, c)
	}
	l.running.Go(func() { l.watch(list) })
	l.awaitProgress()
	return l
}

// pause reports whether the load goes on after a time.
func (l *sidecarLoad) pause(d time.Duration) bool {
	select {
	case <-l.stop:
		return false
	case <-time.After(d):
		return true
	}
}

func (l *sidecarLoad) watch(processes []*redistest.Server) {
	for last := time.Now(); l.pause(50 * time.Millisecond); last = time.Now() {
		for _, p := range processes {
			_, _ = p.Do("PING") // only the time matters
		}
		if time.Since(last) > 500*time.Millisecond {
			l.stalled.Store(true)
		}
	}
}

func (l *sidecarLoad) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = append(l.failed, err)
}

// count is the client of sidecar i. Only it writes its counters.
func (l *sidecarLoad) count(i int) {
	var conns [2]*redistest.Conn
	do := func(k int, args ...any) (n int64, ok bool) {
		var reply any
		var err error
		if conns[k] == nil {
			conns[k], err = redistest.Dial(l.sidecars[(i+k)%len(l.sidecars)].Addr(), 20*testTimeout)
		}
		if err == nil {
			reply, err = conns[k].Do(args...)
		}
		if err != nil {
			l.fail(fmt.Errorf("%v at %s: %w", args, time.Now().Format(time.StampMilli), err))
			closeConns(conns[k : k+1])
			return 0, false
		}
		n, _ = strconv.ParseInt(fmt.Sprint(reply), 10, 64) // 0 for a missing key
		return n, true
	}
	defer closeConns(conns[:])
	var least, most [loadCounters]int64
	for round := 0; l.pause(5 * time.Millisecond); round++ {
		k := round % loadCounters
		key := fmt.Sprint("counter:", i, ":", k)
		most[k]++
		written, acknowledged := do(0, "INCR", key)
		if acknowledged {
			least[k]++
		}
		read, answered := do(1, "GET", key)
		if acknowledged && (written < least[k] || written > most[k]) || answered && (read < least[k] || read > most[k]) {
			l.t.Errorf("%s: INCR returns %d and GET %d, want %d to %d", key, written, read, least[k], most[k])
			return
		}
		if acknowledged && answered {
			l.rounds[i].Add(1)
		}
	}
}

func closeConns(conns []*redistest.Conn) {
	for i, c := range conns {
		if c != nil {
			_ = c.Close()
			conns[i] = nil
		}
	}
}

// awaitProgress waits until each client has made as many further rounds as it has counters.
func (l *sidecarLoad) awaitProgress() {
	l.t.Helper()
	var goals []int64
	for i := range l.rounds {
		goals = append(goals, l.rounds[i].Load()+loadCounters)
	}
	for i, goal := range goals {
		eventuallyWithin(l.t, 4*testTimeout, "the clients make progress", func() bool { return l.rounds[i].Load() >= goal })
	}
}

func (l *sidecarLoad) halt() {
	select {
	case <-l.stop:
	default:
		close(l.stop)
	}
	l.running.Wait()
}

// end stops the load, and expects that no command has failed.
func (l *sidecarLoad) end() {
	l.t.Helper()
	l.awaitProgress()
	for i, c := range l.waiting {
		_, err := l.sidecars[(i+1)%len(l.sidecars)].Do("RPUSH", fmt.Sprint("queue", i), "job")
		var reply any
		if err = errors.Join(err, c.SetDeadline(time.Now().Add(testTimeout))); err == nil {
			reply, err = c.Receive()
		}
		if err != nil || !strings.Contains(fmt.Sprint(reply), "job") {
			l.fail(fmt.Errorf("the BLPOP on sidecar %d: %v, %v", i, reply, err))
		}
	}
	l.halt()
	rounds := int64(0)
	for i := range l.rounds {
		rounds += l.rounds[i].Load()
	}
	l.t.Logf("%d writes and reads, %d failed commands, stalled: %v", rounds, len(l.failed), l.stalled.Load())
	if len(l.failed) > 0 && (!l.stalled.Load() || tier.IsTorture()) {
		l.t.Errorf("%d commands have failed:\n%v", len(l.failed), errors.Join(l.failed[:min(len(l.failed), 10)]...))
	}
}

// memberKeys is the number of keys that no client uses while they move.
const memberKeys = 300

// storePlainThrough writes these keys through a proxy, which may not serve yet.
func storePlainThrough(t *testing.T, p *envProxy) {
	t.Helper()
	args := []any{"MSET"}
	for i := range memberKeys {
		args = append(args, fmt.Sprint("plain", i), fmt.Sprint("plain", i))
	}
	eventually(t, "the keys can be written", func() bool {
		_, err := p.Do(args...)
		return err == nil
	})
}

// expectPlainThrough checks that each proxy finds all keys of storePlainThrough. It repeats reads that fail, but not those that miss.
func expectPlainThrough(t *testing.T, proxies ...*envProxy) {
	t.Helper()
	args := []any{"MGET"}
	for i := range memberKeys {
		args = append(args, fmt.Sprint("plain", i))
	}
	for _, p := range proxies {
		var reply any
		eventually(t, "the keys can be read", func() bool {
			var err error
			reply, err = p.Do(args...)
			return err == nil
		})
		if found := strings.Count(fmt.Sprint(reply), "plain"); found != memberKeys {
			t.Fatalf("the proxy at %s finds %d keys, want %d", p.Addr(), found, memberKeys)
		}
	}
}
