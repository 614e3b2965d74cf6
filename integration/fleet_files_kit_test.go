package integration

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/testkit/ledger"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// deployed is a process whose file and program a test can replace, as an operator would.
type deployed struct {
	*redistest.Server
	*operator
	t       *testing.T
	program string    // a link to the program that the next start runs
	http    *ringmain // has only the address of the API
	head    string    // the file, up to the settings of the pool
	// settings has those of the pool, besides its nodes. The next call of edit writes them.
	settings []string
}

// deploy starts a program with the given nodes, each written as "name address weight", followed by any replicas.
// topology is an option such as inFleet.
func deploy(t *testing.T, program string, topology option, nodes []string) *deployed {
	t.Helper()
	return deployWith(t, program, topology, nodes, cachePool)
}

// The settings of the two kinds of managed pools. With unhurried, a busy machine causes no failure.
const (
	cachePool, durablePool = "on_node_down: reroute", "managed: true"
	unhurried              = "timeouts: {request: 10s, connect: 10s}\n    health: {interval: 500ms, timeout: 10s}"
)

// deployWith is deploy with these settings of the pool. Unless they have timeouts, it adds unhurried, except for tier.Starved.
func deployWith(t *testing.T, program string, topology option, nodes []string, settings ...string) *deployed {
	t.Helper()
	dir, cfg := t.TempDir(), &config.Config{}
	topology(cfg)
	d := &deployed{t: t, settings: settings, program: filepath.Join(dir, "ringmain"), operator: &operator{t, filepath.Join(dir, "config.yaml")},
		http: &ringmain{admin: []string{redistest.FreeAddress(t)}}}
	accepted := "" // an earlier release would reject the key
	if program == currentProgram(t) {
		accepted = forgetsQueues
	}
	succeed(t, os.Symlink(program, d.program))
	succeed(t, os.WriteFile(filepath.Join(dir, "token"), []byte("a-token\n"), 0o600))
	d.Server = redistest.StartProgram(t, redistest.Program{
		Name: "ringmain", Path: d.program, Ready: redistest.AnswersPing, Within: testTimeout,
		Args: func(port int, _ string) ([]string, error) {
			if !strings.Contains(d.head, fmt.Sprintf(":%d'", port)) { // not a restart
				d.head = fmt.Sprintf("listeners: [{address: '127.0.0.1:%d', allow_open: true}]\nadmin: {address: '%s', token_file: '%s'}\nloops: 1\n%s%spools:\n  main:\n",
					port, d.http.admin[0], filepath.Join(dir, "token"), accepted, yamlOfTopology(cfg))
				d.edit(nodes)
			}
			return []string{"--config", d.file}, nil
		},
	})
	return d
}

// yamlOfTopology returns the section topology, the quorum that it names, and the accepted risks.
func yamlOfTopology(c *config.Config) string {
	t, limit := &c.Topology, ""
	if t.MaxMembers > 0 {
		limit = fmt.Sprintf("max_members: %d, ", t.MaxMembers)
	}
	text := fmt.Sprintf("topology: {store: %s, sole_proxy: %v, %s%s}\n", cmp.Or(t.Store, "local"), t.SoleProxy, limit, yamlOfStore(t))
	if len(c.Databases) > 0 {
		text += "databases: " + strings.ReplaceAll(fmt.Sprint(c.Databases), " ", ", ") + "\n"
	}
	if len(c.Accept) > 0 {
		text += "accept: " + yamlList(c.Accept) + "\n"
	}
	if q := c.Quorums[t.Quorum]; q != nil {
		text += fmt.Sprintf("quorums: {%s: {nodes: %s, node_timeout: %v}}\n", t.Quorum, yamlList(q.Nodes), q.NodeTimeout)
	}
	return text
}

// edit writes other nodes into the file.
func (d *deployed) edit(nodes []string) {
	d.t.Helper()
	text := d.head + "    " + strings.Join(d.settings, "\n    ") + "\n"
	switch hasTimeouts := strings.Contains(text, "timeouts:"); {
	case hasTimeouts && tier.IsStarved():
		d.t.Fatal("a test that needs tier.Starved must keep the default timeouts")
	case !hasTimeouts && !tier.IsStarved():
		text += "    " + unhurried + "\n"
	}
	if len(nodes) > 0 {
		text += "    nodes:\n"
	}
	for _, n := range nodes {
		part := strings.Fields(n)
		replicas := ""
		if len(part) > 3 {
			replicas = ", replicas: " + yamlList(part[3:])
		}
		text += fmt.Sprintf("    - {name: %s, address: '%s', weight: %s%s}\n", part[0], part[1], part[2], replicas)
	}
	succeed(d.t, os.WriteFile(d.file, []byte(text), 0o600))
}

// restart stops the process if it runs, starts the current version, and waits until this serves all keys.
func (d *deployed) restart() {
	d.t.Helper()
	if d.Pid() != 0 {
		succeed(d.t, d.Terminate(testTimeout))
	}
	succeed(d.t, os.Remove(d.program))
	succeed(d.t, os.Symlink(currentProgram(d.t), d.program))
	succeed(d.t, d.Restart())
	d.serves()
}

func (d *deployed) serves() {
	d.t.Helper()
	d.await("the proxy serves all keys", func() bool { return refusals(d.t, d.Addr()) == 0 })
}

// expects waits until the outlook of the pool contains a text.
func (d *deployed) expects(text string) {
	d.t.Helper()
	d.await("the outlook is: "+text, func() bool { return strings.Contains(d.http.poolState(d.t).Outlook, text) })
}

// uses waits until the fleet uses the nodes in the file, and has no change left to make.
func (d *deployed) uses(nodes []string) {
	d.t.Helper()
	d.await("the list is that of the file", func() bool {
		state := d.http.poolState(d.t)
		if list, _ := d.serversOf("main"); !slices.Equal(slices.Sorted(slices.Values(list)), nodes) {
			return false
		}
		return (state.View == nil || state.View.Epoch > 0) && state.Differs == "" && state.Outlook == "" && !state.Move.Active()
	})
}

// lists checks the servers that ringmain servers shows.
func (d *deployed) lists(nodes []string) {
	d.t.Helper()
	list, _ := d.serversOf("main")
	list = slices.DeleteFunc(list, func(s string) bool { return strings.HasSuffix(s, " 0") }) // about to leave
	if slices.Sort(list); !slices.Equal(list, nodes) {
		d.t.Fatalf("the servers are %q, want %q", list, nodes)
	}
}

// await is eventually for changes of several steps, which take seconds each.
func (d *deployed) await(what string, condition func() bool) {
	d.t.Helper()
	eventuallyWithin(d.t, 4*testTimeout, what, condition)
}

func currentProgram(t *testing.T) string {
	t.Helper()
	path, err := binary()
	succeed(t, err)
	return path
}

// nodesAt returns nodes of weight 1 for deploy, named a, b and so on.
func nodesAt(list ...*redistest.Server) (nodes []string) {
	for i, s := range list {
		nodes = append(nodes, fmt.Sprint(nodeName(i), " ", s.Addr(), " 1"))
	}
	return nodes
}

// loadThrough fills a ledger whose clients use all the proxies, which may restart.
func loadThrough(t *testing.T, proxies []*deployed) *ledger.Load {
	t.Helper()
	options := ledger.Options{Actors: 2, Pairs: 60, Cold: 60, Seed: 52, Addr: proxies[0].Addr(), MayClose: true, MayDie: true}
	for _, d := range proxies {
		d.serves()
		options.Others = append(options.Others, d.Addr())
	}
	load := ledger.New(options)
	t.Cleanup(load.Close)
	succeed(t, load.Fill(testTimeout))
	return load
}
