package integration

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ringmain/internal/testkit/pagetest"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

func pageText(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("..", "docs", name))
	succeed(t, err)
	return string(data)
}

func TestTutorialPrintsWhatItsPageShows(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Shipped)
	t.Parallel()
	_, tutorial, found := strings.Cut(pageText(t, "start.md"), "\n## Try a durable pool\n")
	if !found {
		t.Fatal("docs/start.md has no tutorial")
	}
	newRehearsal(t).follow(tutorial)
}

// incident brings about what a runbook is for.
type incident struct {
	members  int    // of the fleet; 0 for a sole proxy
	spares   string // empty servers that the runbook has the operator start
	hasNodeC bool   // in addition to those of the introduction
	cause    func(s *runbookSite)
	check    func(s *runbookSite) // follows the runbook's own check, unless it is nil
}

// incidents has an entry for each heading of testdata/runbooks_by_hand.md.
var incidents = map[string]incident{
	"A server is down":                {cause: func(s *runbookSite) { s.server("b1").Kill() }},
	"All servers of a node were down": {cause: (*runbookSite).cutPower},
	"Rebuild a replica": {cause: func(s *runbookSite) {
		for _, server := range []string{"redis-b1", "redis-b2"} { // without this right, the node has no write counter
			s.run("redis-cli -h "+server+" ACL SETUSER default -persist", "OK")
		}
		s.run("while redis-cli -h redis-b2 GET __ringmain:marker | grep -q orders; do sleep 0.1; done", "")
		s.cutPower()
	}},
	"An append-only file is damaged": {cause: (*runbookSite).damageFile},
	"Another server has taken over":  {spares: "b3", cause: func(s *runbookSite) { s.server("b1").Kill() }},
	"Only an outdated replica is left": {cause: func(s *runbookSite) {
		s.dropReplica()
		s.server("b1").Kill()
		succeed(s.t, s.server("b2").Restart())
	}},
	"No server of the node is left": {spares: "b3 b4", cause: (*runbookSite).killNode},
	"A server is slow":              {spares: "b3", cause: slowDown("b1")},
	"A replica is slow":             {spares: "b3", cause: slowDown("b2")},
	"A server is full":              {cause: func(s *runbookSite) { s.run("redis-cli -h redis-b1 CONFIG SET maxmemory 500kb", "OK") }},
	"A node has one copy": {cause: func(s *runbookSite) {
		s.dropReplica()
		s.run(`cd redis-b2; rm -r appendonlydir; printf '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n' > appendonly.aof`, "")
		succeed(s.t, s.server("b2").Restart())
	}},
	"Grow a pool": {spares: "c1 c2", cause: func(*runbookSite) {}},
	"Restore a backup": {cause: func(s *runbookSite) {
		s.run("ringmain backup backup", "…")
		s.run("redis-cli -p 6380 FLUSHALL", "OK")
	}},
	"Undo a flush": {hasNodeC: true, cause: (*runbookSite).flushByMistake, check: (*runbookSite).expectWritesAroundFlush},
	"Strays": {cause: func(s *runbookSite) {
		s.run("redis-cli -h redis-a1 MSET session:3 other cart:1 x cart:2 y", "OK")
		s.run("ringmain rehome", "…")
	}},
	"The store is lost": {members: 3, cause: func(s *runbookSite) {
		s.run("for host in proxy-2 proxy-3; do ssh $host systemctl stop ringmain; rm -r $host/ringmain/*; done", "")
		s.run("for host in proxy-2 proxy-3; do ssh $host systemctl start ringmain; done", "")
	}},
	"Change servers in a fleet": {members: 1, spares: "a3 b3 b4 c1 c2", cause: func(s *runbookSite) {
		s.killNode()
		s.run("ringmain status", "CRITICAL: …\n…\nb redis-b1:6379 primary down\n…")
	}},
}

// runbooks returns the steps for a set-up that is made by hand. lab/deploy follows docs/runbooks.md itself, on generated machines.
func runbooks(t *testing.T) (introduction string, sections map[string]string) {
	page, err := os.ReadFile("testdata/runbooks_by_hand.md")
	succeed(t, err)
	return pagetest.Sections(string(page))
}

func TestEveryRunbookHasAnIncident(t *testing.T) {
	_, sections := runbooks(t)
	for heading := range sections {
		if incidents[heading].cause == nil {
			t.Errorf("nothing tests the runbook %q", heading)
		}
	}
	if len(sections) != len(incidents) {
		t.Errorf("there are %d runbooks for %d incidents", len(sections), len(incidents))
	}
}

func TestRunbooksMendTheirIncidents(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Race)
	t.Parallel()
	introduction, sections := runbooks(t)
	for heading, text := range sections {
		t.Run(heading, func(t *testing.T) {
			t.Parallel()
			s := startRunbookSite(t, introduction, incidents[heading])
			s.text = text
			incidents[heading].cause(s)
			s.follow(s.text)
			if check := incidents[heading].check; check != nil {
				check(s)
			}
		})
	}
}

// runbookSite has the hosts of testdata/runbooks_by_hand.md.
type runbookSite struct {
	*rehearsal
	text string // the runbook, in which a cause may replace the figures of an example
}

// startRunbookSite starts the pool of the page's introduction, fills it, and waits until it is healthy.
func startRunbookSite(t *testing.T, introduction string, in incident) *runbookSite {
	s := &runbookSite{rehearsal: newRehearsal(t)}
	nodes := 2
	if in.hasNodeC {
		nodes++
		in.spares += " c1 c2"
		const endOfB = "[redis-b2:6379]}\n"
		introduction = strings.Replace(introduction, endOfB, endOfB+"      - {name: c, address: redis-c1:6379, replicas: [redis-c2:6379]}\n", 1)
	}
	for name := range strings.FieldsSeq("a1 a2 b1 b2 " + in.spares) {
		host := "redis-" + name
		succeed(t, os.Mkdir(filepath.Join(s.dir, host), 0o700))
		_, port := hostPort(s.address(host + ":6379"))
		s.start(host+":6379", fmt.Sprintf(runbookServer, port, host))
	}
	s.follow(introduction)
	if in.members > 0 {
		s.startMembers(in.members)
	} else {
		s.start(rehearsalProxy, "ringmain")
	}
	healthy := fmt.Sprintf(allIsWell+": all %d nodes are up, with %d servers.\n…", nodes, 2*nodes)
	s.run("ringmain status", healthy)
	s.run("redis-cli -p 6380 MSET $(seq 1000 | sed 's/.*/session:& user-&/')", "OK")
	// A replica's copy is on its disk only after this rewrite.
	s.run("redis-cli -h redis-b2 INFO persistence", "…\naof_rewrite_in_progress:0\naof_rewrite_scheduled:0\n…")
	s.run("ringmain status", healthy)
	return s
}

// runbookServer takes a port and a folder. On a busy machine, any command could count as slow, and "appendfsync everysec" would
// postpone writes to the file.
const runbookServer = "redis-server --port %s --dir %s --bind 127.0.0.1 --appendonly yes --appendfsync always --save '' " +
	"--aof-timestamp-enabled yes --repl-diskless-sync-delay 0 --slowlog-log-slower-than -1"

// startMembers starts up to three Raft members. The operator works on the first.
func (s *runbookSite) startMembers(n int) {
	tier.Needs(s.t, tier.Quiet)
	s.addresses[rehearsalProxy] = s.address("proxy-1:6380")
	s.addresses["admin of "+rehearsalProxy] = s.address("admin of proxy-1:6380")
	hosts := []string{"proxy-1", "proxy-2", "proxy-3"}[:n]
	var members []string
	for _, host := range hosts {
		members = append(members, s.address(host+":7390"))
	}
	for i, host := range hosts {
		succeed(s.t, os.MkdirAll(filepath.Join(s.dir, host, "ringmain"), 0o700))
		raft := fmt.Sprintf("store: raft, raft: {address: '%s', members: %s, data: '%s'}",
			members[i], yamlList(members), filepath.Join(s.dir, host, "ringmain"))
		s.writeFile(host, host+":6380", strings.Replace(s.file, "sole_proxy: true", raft, 1))
		s.start(host+":6380", "ringmain --config "+host+"/config.yaml")
	}
	s.run("cp proxy-1/config.yaml .", "")
}

func (s *runbookSite) server(name string) *redistest.Server { return s.programs["redis-"+name+":6379"] }

// dropReplica kills the replica of node b, and waits until it is out.
func (s *runbookSite) dropReplica() {
	s.server("b2").Kill()
	s.run("ringmain status", "WARNING: …\n…\nb redis-b2:6379 replica out\n…")
}

// killNode kills both servers of node b at once: a frozen primary cannot confirm that its replica is dropped.
func (s *runbookSite) killNode() {
	succeed(s.t, s.server("b1").Stop())
	s.server("b2").Kill()
	s.server("b1").Kill()
}

func (s *runbookSite) cutPower() {
	s.killNode()
	s.run("ringmain status", "CRITICAL: …\n…\nb redis-b1:6379 primary down\n…")
	succeed(s.t, s.server("b1").Restart())
	succeed(s.t, s.server("b2").Restart())
}

// damageFile cuts the power, and overwrites the beginning of the write of all keys in the file of redis-b1, which then does not start.
func (s *runbookSite) damageFile() {
	s.killNode()
	files, _ := filepath.Glob(filepath.Join(s.dir, "redis-b1", "appendonlydir", "*.incr.aof")) // the pattern is valid
	expectEqual(s.t, "the incremental files", len(files), 1)
	data, err := os.ReadFile(files[0])
	succeed(s.t, err)
	at := bytes.LastIndexByte(data[:bytes.Index(data, []byte("session:"))], '*')
	copy(data[at:], "garbage")
	succeed(s.t, os.WriteFile(files[0], data, 0o600))
	if s.server("b1").Restart() == nil {
		s.t.Fatal("the server starts with a damaged file")
	}
	succeed(s.t, s.server("b2").Restart())
}

// slowDown returns a cause that freezes a server of node b during each read of a client. Node a stays idle, because on a busy machine,
// it would not be much faster.
func slowDown(server string) func(*runbookSite) {
	const keyOfB = "session:3"
	return func(s *runbookSite) { freezeDuringReads(s.t, s.server(server), s.address(rehearsalProxy), keyOfB) }
}
