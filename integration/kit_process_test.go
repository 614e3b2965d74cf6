package integration

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/state/advice"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// binaryDir holds the built program during the test run.
var binaryDir string

// parallelTests is the default of -parallel. Tests mostly wait, so one for each processor would bring a small machine close to the time
// limit of go test.
const parallelTests = 5

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "ringmain-")
	if _, isScheduled := os.LookupEnv("RINGMAIN_NEEDS"); err == nil && !isScheduled {
		err = flag.Set("test.parallel", strconv.Itoa(parallelTests)) // m.Run parses the command line afterwards
	}
	if err == nil {
		err = linkValkeyTools(dir)
	}
	if err == nil { // commands must not find a Ringmain that is installed on this machine
		err = os.Setenv("RINGMAIN_INSTALLED_CONFIG", filepath.Join(dir, "not-installed.yaml"))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	for _, name := range advice.SiteVariables() { // advice must not be for a Pod that runs the tests
		_ = os.Unsetenv(name)
	}
	binaryDir = dir
	if signal.Ignored(os.Interrupt) { // true for background jobs of a shell; child processes would ignore Ctrl-C, too
		signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	}
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// linkValkeyTools makes Valkey's tools stand in for those of Redis that are missing, through links in dir.
func linkValkeyTools(dir string) error {
	for _, tool := range []string{"cli", "benchmark", "check-aof"} {
		_, missing := exec.LookPath("redis-" + tool)
		if path, err := exec.LookPath("valkey-" + tool); missing != nil && err == nil {
			if err := os.Symlink(path, filepath.Join(dir, "redis-"+tool)); err != nil {
				return err
			}
		}
	}
	return os.Setenv("PATH", os.Getenv("PATH")+string(os.PathListSeparator)+dir)
}

// binary returns the program in RINGMAIN_PROGRAM, which scripts/integration.sh builds as the test's needs demand. Otherwise, it builds
// the program once, without the race detector, and without the profile, for which Go would compile all packages again.
var binary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("RINGMAIN_PROGRAM"); path != "" {
		return path, nil
	}
	path := filepath.Join(binaryDir, "ringmain")
	const module = "ringmain"
	out, err := exec.Command("go", "build", "-pgo=off", "-o", path, module).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return path, nil
})

// startProcess runs the program as a separate process in front of servers until the end of the test.
func startProcess(t testing.TB, servers []addresser, options ...option) *redistest.Server {
	t.Helper()
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	cfg := configuration(t, servers, options...)
	return redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: path,
		Args: func(port int, dir string) ([]string, error) {
			cfg.Listeners[0].Address = "127.0.0.1:" + strconv.Itoa(port)
			file := filepath.Join(dir, "config.yaml")
			return []string{"--config", file}, os.WriteFile(file, []byte(yamlOf(cfg)), 0o600)
		},
		Ready: redistest.AnswersPing,
	})
}

// startProcessOn runs the program as a separate process with one embedded server. It listens on a Unix socket until
// the end of the test.
func startProcessOn(t testing.TB, socket string) *redistest.Server {
	t.Helper()
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: path,
		Args: func(port int, dir string) ([]string, error) {
			file := filepath.Join(dir, "config.yaml")
			text := fmt.Sprintf("listeners: [{address: 'unix:%s'}, {address: '127.0.0.1:%d'}]\nadmin: {address: ''}\npools: {main: {embedded: 1}}", socket, port)
			return []string{"--config", file}, os.WriteFile(file, []byte(text), 0o600)
		},
		Ready: redistest.AnswersPing,
	})
}

// yamlOf writes the settings that options may change.
func yamlOf(c *config.Config) string {
	var b strings.Builder
	fmt.Fprintf(&b, "listeners: [{address: '%s'}]\nadmin: {address: '%s'}\nloops: %d\n", c.Listeners[0].Address, c.Admin.Address, c.Loops)
	if len(c.MayForget)+len(c.Accept) > 0 {
		fmt.Fprintf(&b, "may_forget: %s\naccept: %s\n", yamlList(c.MayForget), yamlList(c.Accept))
	}
	l := c.Limits
	fmt.Fprintf(&b, "limits: {clients: %d, request: %v, arguments: %d, client_output: %v, node_queue: %v, memory: %v}\n",
		l.Clients, l.Request, l.Arguments, l.ClientOutput, l.NodeQueue, l.Memory)
	fmt.Fprintf(&b, "timeouts: {client_stall: %v}\ntopology: {store: %s, sole_proxy: %v, %s}\n",
		c.Timeouts.ClientStall, c.Topology.Store, c.Topology.SoleProxy, yamlOfStore(&c.Topology))
	for name, q := range c.Quorums {
		fmt.Fprintf(&b, "quorums: {%s: {nodes: %s, node_timeout: %v}}\n", name, yamlList(q.Nodes), q.NodeTimeout)
	}
	b.WriteString("pools:\n  main:\n")
	p := mainPool(c)
	if p.Embedded > 0 {
		fmt.Fprintf(&b, "    embedded: %d\n", p.Embedded)
	} else {
		b.WriteString("    nodes:\n")
	}
	for _, n := range p.Nodes {
		fmt.Fprintf(&b, "    - {name: %s, address: '%s', weight: %d}\n", n.Name, n.Address, n.Weight)
	}
	fmt.Fprintf(&b, "    timeouts: {connect: %v, request: %v, slow: %v}\n",
		p.Timeouts.Connect, p.Timeouts.Request, p.Timeouts.Slow)
	h := p.Health
	fmt.Fprintf(&b, "    health: {interval: %v, timeout: %v, fall: %d, rise: %d, hold: %v, hold_max: %v}\n",
		h.Interval, h.Timeout, h.Fall, h.Rise, h.Hold, h.HoldMax)
	fmt.Fprintf(&b, "    distribution: %s\n    on_node_down: %s\n", p.Distribution, p.OnNodeDown)
	if p.Reroutes() {
		fmt.Fprintf(&b, "    on_node_return: %s\n    moves: {keys: %s, max_pause: %v}\n", p.OnNodeReturn, p.Moves.Keys, p.Moves.MaxPause)
	}
	return b.String()
}

// yamlOfStore writes the settings for the store of a fleet.
func yamlOfStore(t *config.Topology) string {
	switch t.Store {
	case "etcd":
		return "etcd: {endpoints: " + yamlList(t.Etcd.Endpoints) + "}"
	case "quorum":
		return "quorum: " + t.Quorum
	case "zookeeper":
		return "zookeeper: {servers: " + yamlList(t.ZooKeeper.Servers) + "}"
	case "raft":
		return fmt.Sprintf("raft: {address: '%s', listen: '%s', members: %s, data: '%s'}", t.Raft.Address, t.Raft.Listen, yamlList(t.Raft.Members), t.Raft.Data)
	}
	return ""
}

func yamlList(list []string) string {
	b, _ := json.Marshal(list) // cannot fail
	return string(b)
}

// descriptors counts the open files of a process.
func descriptors(t testing.TB, pid int) int {
	t.Helper()
	tier.Linux(t)
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		t.Fatal(err)
	}
	return len(entries)
}

// used is what the test's own process uses. Tests that compare it must not be parallel.
type used struct{ goroutines, descriptors int }

func usedNow(t testing.TB) used {
	t.Helper()
	return used{runtime.NumGoroutine(), descriptors(t, os.Getpid())}
}

// expectAgain waits until the process uses at most spare more of each, because closed connections take a moment to end.
func (u used) expectAgain(t testing.TB, spare int) {
	t.Helper()
	var now used
	isBack := func() bool {
		now = usedNow(t)
		return now.goroutines <= u.goroutines+spare && now.descriptors <= u.descriptors+spare
	}
	if !happens(testTimeout, isBack) {
		t.Fatalf("the process used %+v, and now uses %+v", u, now)
	}
}
