package production

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
)

var (
	three = []string{"db1", "10.0.0.2", "fd00::3"}
	usual = Options{Server: "redis-server", MaxMemory: "1gb"}
)

func mustNew(t *testing.T, hosts []string, o Options) *Setup {
	t.Helper()
	s, err := New(hosts, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// written writes a set-up to a new folder, and returns that.
func written(t *testing.T, s *Setup) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "out")
	if err := s.Write(dir + "/"); err != nil {
		t.Fatal(err)
	}
	return dir
}

// configOf parses a machine's file, as if its folder were installed.
func configOf(t *testing.T, dir, host string) *config.Config {
	t.Helper()
	name := filepath.Join(dir, host, ConfigFile)
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Parse(name, []byte(strings.ReplaceAll(string(text), "/etc/ringmain/", "")))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func grow(dir string, hosts []string) (*Setup, error) {
	s, err := Open(dir)
	if err != nil {
		return nil, err
	}
	return s, s.AddHosts(hosts, "")
}

func edit(t *testing.T, name, from, to string) {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil || !strings.Contains(string(text), from) {
		t.Fatalf("%s lacks %q (%v)", name, from, err)
	}
	if err := os.WriteFile(name, []byte(strings.Replace(string(text), from, to, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestEachMachineHasOnePrimaryAndAnothersReplica(t *testing.T) {
	for count, members := range map[int]int{3: 3, 4: 3, 5: 5, 6: 5, 28: 5} {
		hosts := slices.Clone(three)
		for len(hosts) < count {
			hosts = append(hosts, fmt.Sprint("Host-", len(hosts), ".example"))
		}
		s := mustNew(t, hosts, usual)
		dir := written(t, s)
		for i, host := range hosts {
			c := configOf(t, dir, host)
			if isMember := i < members; c.Topology.InRaft() != isMember || s.IsMember(host) != isMember || isMember && len(c.Topology.Raft.Members) != members {
				t.Errorf("%s of %d has the topology %+v", host, count, c.Topology)
			}
			if pool := c.Pools["main"]; len(pool.Nodes) != count || pool.Spread.String() != "[]" {
				t.Errorf("%s of %d has %d nodes, and spreads %v", host, count, len(pool.Nodes), pool.Spread)
			}
			if n := s.Nodes[i]; n.Primary != host || n.Replica == host || strings.Count(s.folders[host][ServersFile].text, "Wants=") != 2 {
				t.Errorf("%s of %d has %+v, and the servers %v", host, count, n, portsOn(host, s.Nodes))
			}
		}
	}
}

func TestSecretsAreNewAndOnlyTheirOwnerCanReadThem(t *testing.T) {
	s, other := mustNew(t, three, usual), mustNew(t, three, usual)
	onDisk, err := read(written(t, s))
	if err != nil {
		t.Fatal(err)
	}
	var seen []string
	for _, name := range []string{"password", "admin-password", "sentinel-password", "server-password", "token", "raft.key"} {
		text := strings.TrimSpace(s.folders["db1"][name].text)
		if len(text) < 26 || slices.Contains(seen, text) || strings.Contains(other.folders["db1"][name].text, text) {
			t.Errorf("%s is short or not new", name)
		}
		seen = append(seen, text)
		for host, files := range onDisk.folders {
			if !strings.Contains(files[name].text, text) {
				t.Errorf("%s has another %s", host, name)
			}
			for holder, f := range files {
				if strings.Contains(f.text, text) && f.mode != 0o600 {
					t.Errorf("%s of %s has %s, and the mode %v", holder, host, name, f.mode)
				}
			}
		}
	}
}

func TestBadHostsAreRefused(t *testing.T) {
	for host, want := range map[string]string{
		"DB1": "same machine", "::ffff:10.0.0.2": "same machine", "fd00:0::3": "same machine",
		"localhost": "does not lead", "127.0.0.2": "does not lead", "::1": "does not lead", "0.0.0.0": "does not lead", "fe80::1%eth0": "does not lead",
		"db4:6379": "leave out ports", "[fd00::4]": "leave out ports",
		"": "neither", "..": "neither", "../db4": "neither", "-db4": "neither", "db4,db5": "neither", "db 4": "neither", "db4\n": "neither",
		"$(id)": "neither", "10.0.0.256": "neither", "dö4": "neither", "\u212a4": "neither", "root@db4": "neither", strings.Repeat("a", 64): "neither",
	} {
		if _, err := New(append(slices.Clone(three), host), usual); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", host, err)
		}
	}
	for _, hosts := range [][]string{nil, three[:2], make([]string, maxHosts+1)} {
		if _, err := New(hosts, usual); err == nil {
			t.Errorf("%d hosts are accepted", len(hosts))
		}
	}
}

func TestOptionsAreCheckedAndStayText(t *testing.T) {
	for _, o := range []Options{
		{Server: "bin/redis-server", MaxMemory: "1gb"}, {Server: "redis-server --port 1", MaxMemory: "1gb"}, {Server: "/%h/r", MaxMemory: "1gb"},
		{Server: "r", MaxMemory: "63mb"}, {Server: "r", MaxMemory: "1024"}, {Server: "r", MaxMemory: "1gb\nport 1"},
		{Server: "r", MaxMemory: "1gb", Spread: []string{"cache:*"}},
	} {
		if _, err := New(three, o); err == nil {
			t.Errorf("%+v is accepted", o)
		}
	}
	odd := []string{":1:", `a"b\`, "${HOME", "x\ny", "@HOST@", "ü # "}
	s := mustNew(t, three, Options{Server: "/opt/valkey-9/valkey-server", MaxMemory: "2GiB", Spread: odd})
	if got := configOf(t, written(t, s), "db1").Pools["main"].Spread; got.String() != config.Prefixes(odd).String() {
		t.Errorf("it spreads %v", got)
	}
	for name, want := range map[string]string{"server.conf": "\nmaxmemory 2048mb\n", "ringmain-server@.service": "=/opt/valkey-9/valkey-server "} {
		if !strings.Contains(s.folders["db1"][name].text, want) {
			t.Errorf("%s lacks %q", name, want)
		}
	}
}

func TestServersFreeLargeKeysInTheBackground(t *testing.T) {
	text := mustNew(t, three, usual).folders["db1"]["server.conf"].text
	for _, cause := range []string{"expire", "server-del", "user-del", "user-flush"} {
		if !strings.Contains(text, "\nlazyfree-lazy-"+cause+" yes\n") {
			t.Errorf("server.conf lacks lazyfree-lazy-%s", cause)
		}
	}
}

func TestWriteOverwritesNothingAndLeavesNothingAfterAnError(t *testing.T) {
	s, dir := mustNew(t, three, usual), t.TempDir()
	if err := s.Write(dir); err == nil || !strings.Contains(err.Error(), "exists") {
		t.Errorf("an existing folder: %v", err)
	}
	s.folders["db1"]["password/is-no-folder"] = file{"", plain}
	if err := s.Write(filepath.Join(dir, "out")); err == nil {
		t.Error("a file that cannot be written is no error")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left (%v)", left, err)
	}
}

func TestGrowingKeepsSecretsServersAndEdits(t *testing.T) {
	s := mustNew(t, three, usual)
	dir := written(t, s)
	for _, host := range three {
		edit(t, filepath.Join(dir, host, ConfigFile), "spread: []", "spread: [edited]")
		edit(t, filepath.Join(dir, host, ConfigFile), "db1:7003\"]}\n", "db1:7003\"]}\nloops: 1\n")
	}
	for _, step := range []struct{ hosts, replicas []string }{
		{[]string{"db4"}, []string{"10.0.0.2"}}, {[]string{"db5"}, []string{"db4"}}, {[]string{"db6", "db7"}, []string{"db7", "db6"}},
	} {
		grown, err := grow(dir, step.hosts)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(grown.Nodes[:len(s.Nodes)], s.Nodes) {
			t.Fatalf("%v has become %v", s.Nodes, grown.Nodes)
		}
		for i, n := range grown.Nodes[len(s.Nodes):] {
			if n.Primary != step.hosts[i] || n.Replica != step.replicas[i] || !strings.Contains(grown.folders[n.Replica][ServersFile].text, fmt.Sprint("@", n.Port)) {
				t.Errorf("%v brings %+v", step.hosts, n)
			}
		}
		dir = written(t, grown)
		for host, files := range grown.folders {
			c, isMember := configOf(t, dir, host), slices.Contains(three, host)
			if pool := c.Pools["main"]; len(pool.Nodes) != len(grown.Hosts) || pool.Spread.String() != `["edited"]` || c.Topology.InRaft() != isMember {
				t.Errorf("%s has this file:\n%s", host, files[ConfigFile].text)
			}
			if files["server-password"] != s.folders["db1"]["server-password"] || grown.IsMember(host) != isMember {
				t.Errorf("%s has other secrets: %v", host, slices.Sorted(maps.Keys(files)))
			}
		}
		s = grown
	}
}

func TestGrowingAddsNoSettingThatTheFirstMachineLacks(t *testing.T) {
	for _, isEarlier := range []bool{false, true} {
		dir := written(t, mustNew(t, three, usual))
		if isEarlier {
			for _, host := range three {
				edit(t, filepath.Join(dir, host, ConfigFile), "strict_keys: true", "")
				edit(t, filepath.Join(dir, host, ConfigFile), "accept_users: true", "")
				edit(t, filepath.Join(dir, host, ConfigFile), `- {address: ":6381"`, `# - {address: ":6381"`)
			}
		}
		grown, err := grow(dir, []string{"db4"})
		if err != nil {
			t.Fatal(err)
		}
		dir = written(t, grown)
		for _, host := range grown.Hosts {
			c := configOf(t, dir, host)
			acceptsUsers := slices.ContainsFunc(c.Listeners, func(l config.Listener) bool { return l.AcceptUsers })
			_, hasReplica := c.SentinelVariants()[0][config.VariantReplica]
			if c.Pools["main"].StrictKeys == isEarlier || acceptsUsers == isEarlier || hasReplica == isEarlier {
				t.Errorf("from an earlier release: %t; %s has this file:\n%s", isEarlier, host, grown.folders[host][ConfigFile].text)
			}
		}
	}
}

func TestGrowingRefusesWhatItCannotExtend(t *testing.T) {
	for _, c := range []struct{ host, from, to, want string }{
		{"db1", "", "", "only the new hosts"},
		{"DB1", "", "", "same machine"},
		{"db4", "db1:7003", "db9:7003", "the same on all machines"},
		{"db4", "db1:7003", "db1:6379", "not as generated"},
		{"db4", sharedLine, "", "lacks the line"},
	} {
		dir := written(t, mustNew(t, three, usual))
		edit(t, filepath.Join(dir, "10.0.0.2", ConfigFile), c.from, c.to)
		if _, err := grow(dir, []string{c.host}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if _, err := grow(t.TempDir(), []string{"db4"}); err == nil {
		t.Error("an empty folder is accepted")
	}
}
