package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// countersSite is a folder in which an operator follows docs/quorums.md. The servers of its quorums have the account from that page.
type countersSite struct {
	t   *testing.T
	dir string
	// head is the configuration without listeners and quorums.
	head string
}

// siteLockLife is the time after which the locks of a countersSite have ended.
const siteLockLife = 3*time.Second + 1030*time.Millisecond

func newCountersSite(t *testing.T, pools string) *countersSite {
	dir := t.TempDir()
	succeed(t, os.WriteFile(filepath.Join(dir, "token"), []byte("a-token\n"), 0o600))
	return &countersSite{t, dir, pools + "\ndatabases: [0, 1]\n" + fmt.Sprintf("admin: {address: '%s', token_file: '%s/token'}\n", redistest.FreeAddress(t), dir)}
}

// newQuorum starts n empty servers, and lists them in a file.
func (s *countersSite) newQuorum(file string, n int) (list []*redistest.Server) {
	lines, _ := documentedSetup(s.t)
	var addresses []string
	for range n {
		list = append(list, startWithLines(s.t, lines))
		addresses = append(addresses, list[len(list)-1].Addr())
	}
	text := s.head + "quorums: {safe: {nodes: " + yamlList(addresses) + ", node_timeout: 400ms, auth: {username: ringmain, password: secret}}}\n" +
		"locks: [{keys: 'lock:*', quorum: safe, max_ttl: 3s, node_timeout_factor: 0.25}]\ncounters: [{keys: 'counter:*', quorum: safe, deadline: 10s}]\n"
	succeed(s.t, os.WriteFile(filepath.Join(s.dir, file), []byte(text), 0o600))
	return list
}

// serve starts a proxy with a copy of a file. edits are pairs of an old text and a new one.
func (s *countersSite) serve(program, file string, edits ...string) *redistest.Server {
	text, err := os.ReadFile(filepath.Join(s.dir, file))
	succeed(s.t, err)
	return startWithFile(s.t, program, filepath.Join(s.t.TempDir(), file), strings.NewReplacer(edits...).Replace(string(text)))
}

// command returns a command line of the shell, in which ringmain is a program.
func (s *countersSite) command(program, line string) *exec.Cmd {
	c := exec.CommandContext(s.t.Context(), "sh", "-c", "exec '"+program+"'"+strings.TrimPrefix(line, "ringmain"))
	c.Dir = s.dir
	return c
}

func (s *countersSite) run(program, line string, code int, want string) {
	s.t.Helper()
	c := s.command(program, line)
	if out, _ := c.CombinedOutput(); c.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		s.t.Fatalf("%s ends with %d, want %d and %q:\n%s", line, c.ProcessState.ExitCode(), code, want, out)
	}
}

// lastBackup returns the time of the last backup in the status of the running proxy.
func (s *countersSite) lastBackup() string {
	s.t.Helper()
	out, _ := s.command(currentProgram(s.t), "ringmain status --json").Output() // a finding is no failure here
	found := regexp.MustCompile(`"last_success": ?"[^"]+"`).Find(out)
	if found == nil {
		s.t.Fatalf("the status has no backup: %s", out)
	}
	return string(found)
}

// documented returns the command in the manual that has a text.
func (s *countersSite) documented(text string) string {
	s.t.Helper()
	for _, block := range blocksOf(s.t, "../docs/quorums.md", "sh") {
		if strings.Contains(block, text) {
			return strings.TrimSpace(block)
		}
	}
	s.t.Fatalf("the manual has no command with %q", text)
	return ""
}

// firstReply returns the first reply of a proxy that is no error.
func firstReply(t *testing.T, proxy *redistest.Server, args ...any) (reply any) {
	t.Helper()
	var err error
	if !happens(3*testTimeout, func() bool {
		reply, err = proxy.Do(args...)
		return err == nil
	}) {
		t.Fatalf("%q still gives %v", args, err)
	}
	return reply
}

func expectFirstReply(t *testing.T, proxy *redistest.Server, want any, args ...any) {
	t.Helper()
	if got := firstReply(t, proxy, args...); got != want {
		t.Errorf("%q gives %v, want %v", args, got, want)
	}
}

// fenceOf takes a lock that must be free, and returns its fencing number.
func fenceOf(t *testing.T, proxy *redistest.Server, key string) int64 {
	t.Helper()
	reply := firstReply(t, proxy, "RINGMAIN.LOCK", key, "token", "PX", 3000).([]any)
	if reply[0] != int64(1) {
		t.Fatalf("%s is held: %v", key, reply)
	}
	return reply[1].(int64)
}

func killEach(list ...*redistest.Server) {
	for _, s := range list {
		s.Kill()
	}
}

func TestLostQuorumIsRestoredAsDocumented(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	current := currentProgram(t)
	s := newCountersSite(t, "topology: {sole_proxy: true}\npools: {main: {managed: true, nodes: [{name: a, address: '"+startRedis(t, 1)[0].Addr()+"'}]}}")
	old := s.newQuorum("config.yaml", 3)
	s.run(current, "ringmain quorum init --at-once --record record", 0, "is initialised")
	proxy := s.serve(current, "config.yaml")
	const binaryKey = "counter:\xff\x00 \"\n"
	firstReply(t, proxy, "SET", "plain", "kept")
	firstReply(t, proxy, "SET", "counter:stock:a", 80)
	firstReply(t, proxy, "SET", "counter:gone", 1)

	// Each of the two servers that the backup can read lacks something.
	old[0].Kill()
	firstReply(t, proxy, "SET", binaryKey, 4711)
	firstReply(t, proxy, "DEL", "counter:gone")
	succeed(t, old[0].Restart())
	old[1].Kill()
	firstReply(t, proxy, "SET", "counter:debt", -7)
	w := dial(t, proxy.Addr())
	expectReplies(t, w, [2]string{"SELECT 1", "+OK"}, [2]string{"SET counter:debt 5", "+OK"})
	succeed(t, old[1].Restart())
	old[2].Kill()
	if got, want := fmt.Sprint(firstReply(t, proxy, "RINGMAIN", "COUNTERS", "counter:[dg]*")),
		"[[key counter:debt value -7 quorum safe] [key counter:debt value 5 quorum safe database 1]]"; got != want {
		t.Errorf("the list is %s, want %s", got, want)
	}
	s.run(current, "ringmain backup backups/monday", 0, "with 4 counters")
	s.run(current, "ringmain backup - >monday.tar", 0, "with 4 counters")
	firstReply(t, proxy, "INCRBY", binaryKey, 500)
	lastFence := fenceOf(t, proxy, "lock:a")

	old[1].Kill()
	recorded := s.lastBackup()
	s.run(current, "ringmain backup backups/tuesday", 1, `the counters of quorum "safe" are not saved`)
	expect(t, "the last recorded backup", s.lastBackup(), recorded)
	if _, err := proxy.Do("RINGMAIN", "COUNTERS"); err == nil || !strings.HasPrefix(err.Error(), "NOQUORUM") {
		t.Errorf("without a majority, the list gives %v", err)
	}
	server, _ := redistest.ServerPath()
	for _, input := range []string{"backups/monday", "monday.tar", "backups/tuesday"} {
		firstReply(t, proxy, "DEL", "plain")
		s.run(current, "ringmain restore "+input+" --yes --server "+server, 0, "Restored 1 key")
	}
	s.run(current, "ringmain restore monday.tar --yes --server "+server, 0, "Quorum safe is not touched. If it is new")
	proxy.Kill()

	s.newQuorum("config.yaml", 3)
	restore := s.documented("backups/monday")
	s.run(current, strings.Replace(restore, "monday", "tuesday", 1), 1, "use an earlier backup")
	s.run(current, restore, 1, "still running")
	old[0].Kill()

	// The first attempt is killed when it has written all.
	onlyQuorum := []string{"\ndatabases:", "\n#", "\nadmin:", "\nadmin: {address: ''}\n#", "\npools:", "\npools: {main: {embedded: 1}}\n#"}
	watchers := []*redistest.Server{s.serve(current, "config.yaml", onlyQuorum...), s.serve(current, "config.yaml", onlyQuorum...)}
	attempt, output := s.command(current, strings.Replace(restore, "1000000", "1", 1)), &logBuffer{}
	attempt.Stderr = output
	succeed(t, attempt.Start())
	eventually(t, "the restore waits", func() bool { return output.contains("the end of the old quorum's locks") })
	succeed(t, attempt.Process.Kill())
	_ = attempt.Wait() // it was killed
	for _, p := range watchers {
		for _, command := range [][]any{{"GET", binaryKey}, {"INCR", "counter:new"}, {"SET", "lock:a", "x", "NX", "PX", 1000}} {
			if reply, err := p.Do(command...); err == nil {
				t.Errorf("during the restore, %q gives %v", command, reply)
			}
		}
	}
	s.run(current, "ringmain quorum init", 1, "unfinished restore")

	began := time.Now()
	s.run(current, restore, 0, "created later are missing")
	if took := time.Since(began); took < siteLockLife {
		t.Errorf("after %v, an old lock may be held", took)
	}
	s.run(current, "ringmain quorum init --at-once --record record", 0, "initialised already")
	expectFirstReply(t, watchers[0], int64(1_004_712), "INCR", binaryKey)
	proxy = watchers[1]
	expectFirstReply(t, proxy, "30", "GET", "counter:stock:a")
	expectFirstReply(t, proxy, "-1000007", "GET", "counter:debt")
	expectFirstReply(t, proxy, nil, "GET", "counter:gone")
	if fence := fenceOf(t, proxy, "lock:a"); fence <= lastFence {
		t.Errorf("fencing number %d follows %d", fence, lastFence)
	}
	killEach(watchers...)
	proxy = s.serve(current, "config.yaml")
	expectFirstReply(t, proxy, "kept", "GET", "plain")
	firstReply(t, proxy, "GET", "counter:debt")
	expectReplies(t, dial(t, proxy.Addr()), [2]string{"SELECT 1", "+OK"}, [2]string{"INCR counter:debt", ":1000006"})
}

// The quorum is also the fleet's store, and the plan on the cache's servers names the old addresses.
func TestFleetGoesFromThreeQuorumServersToFiveAsDocumented(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	current := currentProgram(t)
	var nodes []string
	for i, server := range startRedis(t, 3) {
		nodes = append(nodes, fmt.Sprintf("{name: %s, address: '%s'}", nodeName(i), server.Addr()))
	}
	s := newCountersSite(t, "topology: {store: quorum, quorum: safe}\npools: {main: {on_node_down: reroute, nodes: ["+strings.Join(nodes, ", ")+"]}}")
	startFleet := func(file string) (fleet []*redistest.Server) {
		for range 2 {
			fleet = append(fleet, s.serve(current, file, "\nadmin:", "\nadmin: {address: ''}\n#"))
		}
		return fleet
	}
	three := s.newQuorum("three.yaml", 3)
	s.run(current, "ringmain quorum init --at-once --config three.yaml", 0, "is initialised")
	fleet := startFleet("three.yaml")
	const counters = 2500 // several pages
	firstReply(t, fleet[1], "SET", "cached", "kept")
	firstReply(t, fleet[0], "GET", "counter:0")
	w := dial(t, fleet[0].Addr())
	for i := range counters {
		w.command("SET", fmt.Sprint("counter:", i), fmt.Sprint(i))
	}
	expect(t, "the counters are set", strings.Join(w.replies(counters), ""), repeat(counters, "+OK\r\n"))
	lastFence := fenceOf(t, fleet[1], "lock:a")
	for _, p := range fleet {
		succeed(t, p.Terminate(testTimeout))
	}

	s.run(current, s.documented("three.yaml"), 0, "with 2500 counters")
	killEach(three...)
	five := s.newQuorum("five.yaml", 5)
	s.run(current, s.documented("five.yaml"), 0, "is restored")
	fleet = startFleet("five.yaml")
	expectFirstReply(t, fleet[0], "kept", "GET", "cached")
	expectFirstReply(t, fleet[0], int64(42), "INCR", "counter:41")
	killEach(five[:2]...)
	expectFirstReply(t, fleet[1], int64(43), "INCR", "counter:41")
	if listed := firstReply(t, fleet[1], "RINGMAIN", "COUNTERS").([]any); len(listed) != counters {
		t.Errorf("%d counters are listed", len(listed))
	}
	if fence := fenceOf(t, fleet[1], "lock:a"); fence != lastFence+1 {
		t.Errorf("fencing number %d follows %d", fence, lastFence)
	}
}

func TestCountersOfAnEmbeddedQuorumAreListed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	p := startFrom(t, "listeners: ['127.0.0.1:0']\nloops: 2\npools: {main: {embedded: 1}}\nquorums: {toy: {embedded: 1, node_timeout: 400ms}}\n"+
		"counters: [{keys: 'counter:*', quorum: toy, deadline: 1m}]\n")
	w := dial(t, p.Addr())
	eventually(t, "the quorum votes", func() bool { return w.do("SET", "counter:a", "7") == "+OK\r\n" })
	expect(t, "the list", w.do("RINGMAIN", "COUNTERS"), "*1\r\n*6\r\n$3\r\nkey\r\n$9\r\ncounter:a\r\n$5\r\nvalue\r\n:7\r\n$6\r\nquorum\r\n$3\r\ntoy\r\n")
}
