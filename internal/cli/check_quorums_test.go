package cli

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// durable are the options of a server that keeps every acknowledged write.
var durable = []string{"appendonly", "yes", "appendfsync", "always"}

// quorumOf returns a configuration with a quorum of these servers.
func quorumOf(persistence string, servers ...string) string {
	return fmt.Sprintf("pools: {main: {nodes: [{name: a, address: '127.0.0.1:1'}]}}\nquorums:\n  safe: {nodes: [%s], persistence: %s, timeouts: {connect: 10s}}\n"+
		"locks:\n  - {keys: 'lock:*', quorum: safe, fencing: \"off\"}\n", strings.Join(servers, ", "), persistence)
}

// checkOutput runs check. It returns the warnings and notes that it prints, and how long it took.
func checkOutput(t *testing.T, text string, args ...string) (lines []string, took time.Duration) {
	t.Helper()
	start := time.Now()
	code, stdout, stderr := call(t, text, append([]string{"check"}, args...)...)
	if code != ExitOK || stderr != "" {
		t.Fatalf("exit code %d, %s", code, stderr)
	}
	for line := range strings.Lines(stdout) {
		if !strings.Contains(line, "is valid: ") && !strings.HasPrefix(line, "quorum: ") {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines, time.Since(start)
}

func TestCheckWarnsOfProblemsWithQuorumServers(t *testing.T) {
	for name, test := range map[string]struct {
		persistence string
		options     [3][]string
		prepare     func(t *testing.T, text string, servers []*redistest.Server)
		want        []string // how the lines begin
	}{
		"as they must be": {options: [3][]string{durable, durable, durable}, want: []string{
			"note: quorums.safe: is not initialised yet: run `ringmain quorum init safe`"}},
		"for locks without fences": {persistence: "none"},
		"no persistence": {options: [3][]string{durable, nil, append(durable, "no-appendfsync-on-rewrite", "yes")}, want: []string{
			`warning: quorums.safe.nodes[1]: may lose acknowledged writes: appendonly is "no", not "yes"`,
			`warning: quorums.safe.nodes[2]: may lose acknowledged writes: no-appendfsync-on-rewrite is "yes", not "no"`,
			"note: quorums.safe: is not initialised yet"}},
		"eviction": {persistence: "none", options: [3][]string{{"maxmemory", "100mb", "maxmemory-policy", "allkeys-lru"}}, want: []string{
			`warning: quorums.safe.nodes[0]: may evict keys: maxmemory-policy is "allkeys-lru"`}},
		"a replica": {persistence: "none", options: [3][]string{nil, {"replicaof", "127.0.0.1 1"}}, want: []string{
			"warning: quorums.safe.nodes[1]: is a replica"}},
		"others' keys": {persistence: "none", prepare: func(t *testing.T, _ string, servers []*redistest.Server) {
			do(t, servers[0], "SET", "lock:a", "x")
			do(t, servers[0], "SET", "__ringmain:f:lock:a", "x")
			do(t, servers[0], "SET", "earlier:a", "x")
			do(t, servers[0], "SET", "__ringmain:f:earlier:a", "x")
			do(t, servers[1], "SET", "session:\n", "x")
			do(t, servers[2], "SET", "lock:a", "x")
			do(t, servers[2], "MOVE", "lock:a", "3")
		}, want: []string{
			`warning: quorums.safe.nodes[1]: has keys of another application, such as "session:\n": use the servers of a quorum for nothing else`,
			"warning: quorums.safe.nodes[2]: has 1 key in other databases",
			`note: quorums.safe.nodes[0]: has a lock that matches no pattern, "earlier:a", `}},
		"one has lost its identity": {options: [3][]string{durable, durable, durable}, prepare: func(t *testing.T, text string, servers []*redistest.Server) {
			for i, s := range servers[:2] {
				identify(t, text, s, i)
			}
		}, want: []string{"warning: quorums.safe: data lost, or never initialised, on "}},
		"other settings": {options: [3][]string{durable, durable, durable}, prepare: func(t *testing.T, text string, servers []*redistest.Server) {
			for i, s := range servers {
				identify(t, text, s, i)
			}
			do(t, servers[1], "SET", "__ringmain:settings", "feed")
			do(t, servers[2], "SET", "__ringmain:quarantine", "1", "PX", "5430000")
		}, want: []string{"warning: quorums.safe.nodes[1]: has the settings of other proxies",
			"note: quorums.safe.nodes[2]: may have lost locks, and does not vote for another 1h30m"}},
		"two at each other's place": {options: [3][]string{durable, durable, durable}, prepare: func(t *testing.T, text string, servers []*redistest.Server) {
			for i, at := range []int{1, 0, 2} {
				identify(t, text, servers[i], at)
			}
		}, want: []string{"warning: quorums.safe.nodes[0]: is server 2 of its quorum, but server 1", "warning: quorums.safe.nodes[1]: is server 1 of its quorum"}},
		"no rights": {persistence: "none", options: [3][]string{{"user", "default on nopass ~* &* +@all -scan"}}, want: []string{
			"note: quorums.safe.nodes[0]: cannot be checked: SCAN: NOPERM"}},
	} {
		t.Run(name, func(t *testing.T) {
			var servers []*redistest.Server
			var addresses []string
			for _, options := range test.options {
				s := redistest.Start(t, options...)
				servers, addresses = append(servers, s), append(addresses, s.Addr())
			}
			if test.persistence == "" {
				test.persistence = "fsync_always"
			}
			text := quorumOf(test.persistence, addresses...)
			if test.prepare != nil {
				test.prepare(t, text, servers)
			}
			lines, _ := checkOutput(t, text)
			if !slices.EqualFunc(lines, test.want, strings.HasPrefix) {
				t.Errorf("it says\n%s\nwant\n%s", strings.Join(lines, "\n"), strings.Join(test.want, "\n"))
			}
		})
	}
}

func do(t *testing.T, s *redistest.Server, args ...any) {
	t.Helper()
	if _, err := s.Do(args...); err != nil {
		t.Fatal(err)
	}
}

// identify gives s the identity of a server of the configured quorum. The parameter at is the index of that server.
func identify(t *testing.T, text string, s *redistest.Server, at int) {
	t.Helper()
	cfg, err := config.Parse("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	do(t, s, "SET", "__ringmain:quorum", fmt.Sprintf("set %d %s g", at, cfg.Quorums["safe"].SetHash()))
	do(t, s, "SET", "__ringmain:settings", cfg.SettingsHash("safe"))
}

func TestCheckFindsAServerWithTwoAddresses(t *testing.T) {
	tier.Linux(t)
	s, other := redistest.Start(t, "bind", "127.0.0.1 127.0.0.2"), redistest.Start(t)
	lines, _ := checkOutput(t, quorumOf("none", other.Addr(), s.Addr(), strings.Replace(s.Addr(), "127.0.0.1", "127.0.0.2", 1)))
	if want := "warning: quorums.safe.nodes[2]: is the same server as quorums.safe.nodes[1]"; len(lines) != 1 || lines[0] != want {
		t.Errorf("it prints %q", lines)
	}
}

func TestCheckDoesNotWaitForSilentServers(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, but nothing responds
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	text := quorumOf("none", silent.Addr().String(), redistest.FreeAddress(t), "127.0.0.1:2")
	lines, took := checkOutput(t, text)
	if len(lines) != 3 || !strings.Contains(lines[0], "nodes[0]: cannot be checked: ") || !strings.Contains(lines[1], "refused") {
		t.Errorf("it prints %q", lines)
	}
	if took > 20*time.Second {
		t.Errorf("it took %v", took)
	}
	if lines, _ := checkOutput(t, text, "--offline"); len(lines) != 0 {
		t.Errorf("it prints %q", lines)
	}
}
