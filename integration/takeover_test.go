//go:build linux

package integration

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// upgradable is a Ringmain whose process is replaced by upgrades.
type upgradable struct {
	*redistest.Server        // with the first process
	pid               int    // of the current process
	admin, socket     string // addresses for HTTP and for clients
}

// unhurriedInline is unhurried for a pool that is written on one line.
const unhurriedInline = "timeouts: {request: 10s, connect: 10s}, health: {timeout: 10s}"

// startUpgradable runs the program until the end of the test. pools is the part of the configuration that follows the
// listeners.
func startUpgradable(t *testing.T, pools string) *upgradable {
	t.Helper()
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	u := &upgradable{admin: redistest.FreeAddress(t), socket: filepath.Join(redistest.SocketDir(t), "ringmain.sock")}
	u.Server = redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: path,
		Args: func(port int, dir string) ([]string, error) {
			text := fmt.Sprintf("listeners: [{address: '127.0.0.1:%d', allow_open: true}, {address: 'unix:%s'}]\nadmin: {address: '%s', token_file: token}\nloops: 2\n%s", port, u.socket, u.admin, pools)
			if err := os.WriteFile(filepath.Join(dir, "token"), []byte("token-for-tests\n"), 0o600); err != nil {
				return nil, err
			}
			return []string{"--config", "config.yaml"}, os.WriteFile(filepath.Join(dir, "config.yaml"), []byte(text), 0o600)
		},
		Ready: redistest.AnswersPing,
	})
	u.track(t)
	return u
}

// track ends all processes that upgrades start, at the end of the test.
func (u *upgradable) track(t *testing.T) {
	t.Helper()
	u.pid = u.Pid()
	t.Cleanup(func() {
		for _, pid := range u.started(t) { // these are no children of the test
			u.kill(pid)
		}
	})
}

var newProcess = regexp.MustCompile(`a new process is starting" pid=(\d+)`)

// started returns the processes that upgrades have started.
func (u *upgradable) started(t *testing.T) (pids []int) {
	t.Helper()
	for _, m := range newProcess.FindAllStringSubmatch(u.wholeLog(t), -1) {
		pid, err := strconv.Atoi(m[1])
		succeed(t, err)
		pids = append(pids, pid)
	}
	return pids
}

func (u *upgradable) wholeLog(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(u.Dir(), "output.log"))
	succeed(t, err)
	return string(b)
}

// runs reports whether a process of this Ringmain still runs.
func (u *upgradable) runs(pid int) bool {
	dir, err := os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid)) // fails for processes that have ended
	return err == nil && dir == u.Dir()
}

func (u *upgradable) kill(pid int) {
	if u.runs(pid) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}

// count returns how often the log contains a text.
func (u *upgradable) count(t *testing.T, text string) int {
	t.Helper()
	return strings.Count(u.wholeLog(t), text)
}

// upgrade replaces the process, and waits until the old one has ended.
func (u *upgradable) upgrade(t *testing.T) {
	t.Helper()
	const done = "upgrade: the new process serves"
	before, old := u.count(t, done), u.pid
	succeed(t, syscall.Kill(old, syscall.SIGUSR2))
	eventually(t, "a new process serves", func() bool { return u.count(t, done) > before })
	pids := u.started(t)
	u.pid = pids[len(pids)-1]
	eventually(t, "the old process ends", func() bool { return !u.runs(old) })
}

// visitor connects, sends a pipeline, disconnects, and begins again.
type visitor struct {
	network, address string
	key              string
	count            int // increments
	visits           int
	slowest          time.Duration
}

// visit returns an error unless every reply arrives, in the right order and with the right value.
func (v *visitor) visit() error {
	begin := time.Now()
	c, err := net.DialTimeout(v.network, v.address, testTimeout)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(begin.Add(testTimeout)); err != nil {
		return err
	}
	var sent, want bytes.Buffer
	for range 1 + v.visits%20 {
		v.count++
		sent.WriteString(array("INCR", v.key) + array("SET", "copy:"+v.key, strconv.Itoa(v.count)) + array("GET", "copy:"+v.key))
		n := strconv.Itoa(v.count)
		fmt.Fprintf(&want, ":%s\r\n+OK\r\n$%d\r\n%s\r\n", n, len(n), n)
	}
	if _, err := c.Write(sent.Bytes()); err != nil {
		return err
	}
	got := make([]byte, want.Len())
	if n, err := io.ReadFull(c, got); err != nil {
		return fmt.Errorf("%w after %q, want %q", err, clip(string(got[:n])), clip(want.String()))
	}
	if !bytes.Equal(got, want.Bytes()) {
		return fmt.Errorf("the replies are %q, want %q", clip(string(got)), clip(want.String()))
	}
	v.visits++
	v.slowest = max(v.slowest, time.Since(begin))
	return nil
}

// whileClientsVisit calls f while clients connect all the time, and a load balancer asks whether Ringmain is ready. No
// connection and no reply may fail.
func (u *upgradable) whileClientsVisit(t *testing.T, f func()) {
	t.Helper()
	var stop atomic.Bool
	var work sync.WaitGroup
	var visitors []*visitor
	for i := range 8 {
		v := &visitor{network: "tcp", address: u.Addr(), key: fmt.Sprint("counter:", i)}
		if i%4 == 3 {
			v.network, v.address = "unix", u.socket
		}
		visitors = append(visitors, v)
		work.Go(func() {
			for !stop.Load() {
				tier.Think()
				if err := v.visit(); err != nil {
					t.Errorf("%s, visit %d: %v", v.key, v.visits, err)
					return
				}
			}
		})
	}
	work.Go(func() { u.expectReady(t, &stop) })
	defer func() {
		stop.Store(true)
		work.Wait()
		visits, slowest := 0, time.Duration(0)
		for _, v := range visitors {
			visits, slowest = visits+v.visits, max(slowest, v.slowest)
		}
		t.Logf("%d visits, the slowest took %v", visits, slowest)
	}()
	f()
}

// expectReady asks again and again whether Ringmain is ready, like a load balancer, until stop is set.
func (u *upgradable) expectReady(t *testing.T, stop *atomic.Bool) {
	client := &http.Client{Timeout: testTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	for !stop.Load() {
		tier.Think()
		response, err := client.Get("http://" + u.admin + "/readyz")
		if err != nil {
			t.Errorf("/readyz: %v", err)
			return
		}
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Errorf("/readyz: %s", response.Status)
		}
	}
}

// upgrades is how often the tests replace the process.
func upgrades() int {
	if torture() {
		return 10
	}
	return 2
}

func listNodes(list []*redistest.Server) string {
	var nodes []string
	for i, s := range list {
		nodes = append(nodes, fmt.Sprintf("{name: %s, address: '%s'}", nodeName(i), s.Addr()))
	}
	return "[" + strings.Join(nodes, ", ") + "]"
}

func TestUpgradesLoseNoConnectionAndNoReply(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Shipped)
	for name, settings := range map[string]func(t *testing.T) string{
		"both processes serve":        func(*testing.T) string { return "}}" },
		"the old process ends before": func(*testing.T) string { return ", on_node_down: reroute}}\ntopology: {sole_proxy: true}" },
		"both reroute together": func(t *testing.T) string {
			return fmt.Sprintf(", on_node_down: reroute}}\ntopology: {store: etcd, etcd: {endpoints: ['%s']}}", redistest.StartEtcd(t).Addr())
		},
	} {
		t.Run(name, func(t *testing.T) {
			list := startRedis(t, 3)
			u := startUpgradable(t, fmt.Sprintf("pools: {main: {"+unhurriedInline+", nodes: %s%s\n", listNodes(list), settings(t)))
			eventually(t, "all keys are served", func() bool { return refusals(t, u.Addr()) == 0 })
			u.whileClientsVisit(t, func() {
				for range upgrades() {
					idle := dial(t, u.Addr())
					expect(t, "PING", idle.do("PING"), "+PONG\r\n")
					u.upgrade(t)
					expect(t, "what an idle client gets", idle.rest(), "")
					_ = idle.Close()
				}
			})
			if u.count(t, "level=ERROR") > 0 || u.count(t, "rerouting has ended") > 0 {
				t.Error("there are errors in the log")
			}
			succeed(t, syscall.Kill(u.pid, syscall.SIGTERM))
			eventually(t, "the process ends", func() bool { return !u.runs(u.pid) })
			if _, err := os.Lstat(u.socket); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the Unix socket is left behind: %v", err)
			}
		})
	}
}

// change replaces a part of the configuration file, for the next process.
func (u *upgradable) change(t *testing.T, old, new string) {
	t.Helper()
	file := filepath.Join(u.Dir(), "config.yaml")
	b, err := os.ReadFile(file)
	succeed(t, err)
	if !strings.Contains(string(b), old) {
		t.Fatalf("%q is not in the configuration:\n%s", old, b)
	}
	succeed(t, os.WriteFile(file, []byte(strings.Replace(string(b), old, new, 1)), 0o600))
}

// failToUpgrade expects that an upgrade fails, and that the metrics, the log and the service manager say so.
func (u *upgradable) failToUpgrade(t *testing.T, cause string) {
	t.Helper()
	const failed = "the upgrade has failed, and this process still serves"
	before := u.count(t, failed)
	succeed(t, syscall.Kill(u.pid, syscall.SIGUSR2))
	eventually(t, "the upgrade fails", func() bool { return u.count(t, failed) > before })
	if u.count(t, cause) == 0 {
		t.Errorf("%q is not in the log", cause)
	}
	for _, pid := range u.started(t) {
		if pid != u.pid && u.runs(pid) {
			t.Errorf("the new process %d still runs", pid)
		}
	}
	want := fmt.Sprintf("ringmain_upgrades_failed_total %d", before+1)
	eventually(t, want, func() bool { return strings.Contains(u.get(t, "/metrics"), want) })
}

// get returns the response to an HTTP request, "" if there is none.
func (u *upgradable) get(t *testing.T, path string) string {
	t.Helper()
	response, err := http.Get("http://" + u.admin + path)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	succeed(t, err)
	return string(b)
}

func TestFailedUpgradesDisturbNobody(t *testing.T) {
	u := startUpgradable(t, fmt.Sprintf("pools: {main: {"+unhurriedInline+", nodes: %s}}\n", listNodes(startRedis(t, 1))))
	idle, busy := dial(t, u.Addr()), redistest.FreeAddress(t)
	expect(t, "PING", idle.do("PING"), "+PONG\r\n")
	taken, err := net.Listen("tcp", busy)
	succeed(t, err)
	defer taken.Close()
	u.whileClientsVisit(t, func() {
		u.change(t, "loops: 2", "lopps: 2")
		u.failToUpgrade(t, "lopps")
		u.change(t, "lopps: 2", "loops: 2")
		u.change(t, "listeners: [", "listeners: ['"+busy+"', ")
		u.failToUpgrade(t, "address already in use")
	})
	expect(t, "PING after the failures", idle.do("PING"), "+PONG\r\n")
	u.change(t, "'"+busy+"', ", "")
	u.upgrade(t)
	expect(t, "PING by a new client", dial(t, u.Addr()).do("PING"), "+PONG\r\n")
}

// With sole_proxy, only one process may use the servers. So the old process has already disconnected its clients when the
// new one fails, and must accept clients again.
func TestOldProcessServesAgainIfTheNewOneFailsLate(t *testing.T) {
	u := startUpgradable(t, fmt.Sprintf("pools: {main: {"+unhurriedInline+", nodes: %s, on_node_down: reroute}}\ntopology: {sole_proxy: true}\n", listNodes(startRedis(t, 3))))
	address := redistest.FreeAddress(t)
	raft := fmt.Sprintf("store: raft, raft: {address: '%s', members: ['%s', '127.0.0.1:1', '127.0.0.1:2'], data: /nonexistent/folder/raft}", address, address)
	u.change(t, "sole_proxy: true", raft)
	u.whileClientsVisit(t, func() {
		u.failToUpgrade(t, "cannot create the folder")
		u.change(t, raft, "sole_proxy: true")
		u.upgrade(t)
	})
}

func TestServiceManagerFollowsTheNewProcess(t *testing.T) {
	socket := filepath.Join(redistest.SocketDir(t), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	succeed(t, err)
	defer manager.Close()
	succeed(t, manager.SetReadDeadline(time.Now().Add(testTimeout)))
	t.Setenv("NOTIFY_SOCKET", socket)
	t.Setenv("WATCHDOG_USEC", "10000000")
	u := startUpgradable(t, fmt.Sprintf("pools: {main: {"+unhurriedInline+", nodes: %s}}\n", listNodes(startRedis(t, 1))))
	t.Setenv("NOTIFY_SOCKET", "")
	told := func() string {
		b := make([]byte, 200)
		n, err := manager.Read(b)
		succeed(t, err)
		return string(b[:n])
	}
	await := func(want string) {
		t.Helper()
		for got := told(); got != want; got = told() {
			if got != "WATCHDOG=1" {
				t.Errorf("the service manager is told %q, want %q", got, want)
			}
		}
	}
	await("READY=1")
	u.upgrade(t)
	await(fmt.Sprintf("STATUS=\nMAINPID=%d", u.pid))
	await("READY=1")
	u.change(t, "loops: 2", "lopps: 2")
	u.failToUpgrade(t, "lopps")
	await("STATUS=The upgrade has failed: see the log")
}

// A client that stays connected gets replies to the first part of its commands, and then the end of the stream. Exactly
// these commands are executed.
func TestPipelinesEndInAnOrderlyWayWhenANewProcessTakesOver(t *testing.T) {
	tier.Long(t)
	list := startRedis(t, 3)
	u := startUpgradable(t, fmt.Sprintf("pools: {main: {"+unhurriedInline+", nodes: %s}}\n", listNodes(list)))
	clients := make([]*loadedClient, 10)
	var replies atomic.Int64
	var work sync.WaitGroup
	failures := make(chan error, len(clients))
	for i := range clients {
		c := &loadedClient{w: dial(t, u.Addr()), key: fmt.Sprint("loaded:", i), ahead: make(chan struct{}, ahead)}
		clients[i] = c
		work.Go(c.send)
		work.Go(func() { failures <- c.receive(&replies) })
	}
	blocked := dial(t, u.Addr())
	blocked.command("BLPOP", "list", "0")
	eventually(t, "replies come", func() bool { return replies.Load() > 1000 })
	u.upgrade(t)
	expect(t, "BLPOP", blocked.rest(), "*-1\r\n")
	work.Wait()
	for _, c := range clients {
		if err := <-failures; err != nil {
			t.Error(err)
		}
		if stored := storedCount(t, list, c.key); stored != c.acknowledged {
			t.Errorf("%s: %d increments are stored, %d were acknowledged", c.key, stored, c.acknowledged)
		}
	}
}

// Both processes use the quorum at the same time.
func TestLocksAndCountersKeepTheirPromisesDuringUpgrades(t *testing.T) {
	q := startQuorum(t, 3, persistAll, 0)
	q.relaxedTimeouts = true
	q.initialise(t)
	_, settings, _ := strings.Cut(q.text(), "\nquorums:")
	u := startUpgradable(t, fmt.Sprintf("pools: {main: {"+unhurriedInline+", nodes: %s}}\nquorums:%s", listNodes(startRedis(t, 1)), settings))
	probe := dial(t, u.Addr())
	eventually(t, "the quorum works", func() bool { return probe.do("SET", "lock:probe", "x", "NX", "PX", "1000") == "+OK\r\n" })
	eventually(t, "the quorum counts", func() bool { return strings.HasPrefix(probe.do("INCR", "counter:probe"), ":") })
	_ = probe.Close()
	var lock sharedLock
	var stop atomic.Bool
	var work sync.WaitGroup
	for i := range 3 {
		work.Go(func() {
			for !stop.Load() && lock.try(t, u.Addr(), i) {
				tier.Think()
			}
		})
	}
	u.whileClientsVisit(t, func() {
		for range upgrades() {
			u.upgrade(t)
		}
	})
	stop.Store(true)
	work.Wait()
	t.Logf("the lock was taken %d times", lock.taken.Load())
}

// sharedLock is a lock for which several clients compete.
type sharedLock struct {
	holders atomic.Int64 // clients that have it at the moment
	taken   atomic.Int64 // how many times it was taken
}

// try tries to take the lock on a new connection, and releases it at once. It returns false if it cannot connect.
func (l *sharedLock) try(t *testing.T, addr string, token int) bool {
	begin := time.Now()
	c, err := redistest.Dial(addr, testTimeout)
	if err != nil {
		t.Error(err)
		return false
	}
	defer c.Close()
	reply, err := c.Do("SET", "lock:shared", token, "NX", "PX", maxLockTTL.Milliseconds())
	if err != nil {
		t.Errorf("taking the lock: %v", err)
	}
	if reply != "OK" {
		return true
	}
	n := l.holders.Add(1)
	if time.Since(begin) < maxLockTTL/2 && n > 1 {
		t.Errorf("%d clients have the lock", n)
	}
	l.taken.Add(1)
	l.holders.Add(-1)
	if _, err := c.Do("DELIFEQ", "lock:shared", token); err != nil {
		t.Errorf("releasing the lock: %v", err)
	}
	return true
}

// A member of the store releases its folder and its address before the new process opens them.
func TestMembersOfTheStoreAreUpgradedOneAfterTheOther(t *testing.T) {
	tier.Long(t)
	f := startRaftFleet(t)
	client := dial(t, f.follower.Addr())
	for i, m := range f.members {
		u := &upgradable{Server: m}
		u.track(t)
		u.upgrade(t)
		expect(t, "SET through the follower", client.do("SET", "k", strconv.Itoa(i)), "+OK\r\n")
		f.serves(t, "all keys are served by all proxies")
	}
	f.reroutes(t, 0, "after the upgrades")
}
