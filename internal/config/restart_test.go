package config

import (
	"strings"
	"testing"
)

func TestChangesThatNeedARestart(t *testing.T) {
	before := mustParse(t, `
loops: 1
pools: {main: {embedded: 1}, gone: {embedded: 2}, a: {nodes: ['embedded:1', 'h:1']}, b: {nodes: ['h:1']}}
routes: [{pool: main}, {prefix: a, pool: a}, {prefix: b, pool: b}, {prefix: g, pool: gone}]
`)
	after := mustParse(t, `
loops: 2
admin: {address: '127.0.0.1:1', probe_address: '127.0.0.1:2'}
limits: {clients: 1}
pools: {main: {embedded: 3}, a: {nodes: ['h:1'], timeouts: {connect: 1s}}, c: {nodes: ['h:1']}}
routes: [{pool: main}, {prefix: a, pool: a}, {prefix: b, pool: c}]
quorums: {q: {nodes: ['h:7', 'h:8', 'h:9']}}
locks: [{keys: 'l:*', quorum: q}]
topology: {store: follow}
`)
	want := map[string]bool{
		"loops": true, "topology.store": true,
	}
	for _, c := range before.Changes(after) {
		if got := before.NeedsRestart(after, c) != ""; got != want[c.Path] {
			t.Errorf("%+v needs a restart: %v", c, got)
		}
		delete(want, c.Path)
	}
	if len(want) > 0 {
		t.Errorf("not among the changes: %v", want)
	}
}

func TestReloadCanAddRemoveAndReplacePools(t *testing.T) {
	const text = "pools: {main: {embedded: 1}, a: {nodes: ['h:1']}, OTHER}\nroutes: [{pool: main}, {prefix: a, pool: a}ROUTE]\ntopology: {sole_proxy: true}\n"
	with := func(pool string) *Config {
		route := ""
		if pool != "" {
			route = ", {prefix: b, pool: b}"
		}
		return mustParse(t, strings.NewReplacer("OTHER", pool, "ROUTE", route).Replace(text))
	}
	none, listed := with(""), with("b: {nodes: ['h:2']}")
	for pool, replaced := range map[string]bool{
		"b: {nodes: [{name: n, address: 'h:2', replicas: ['h:3']}], reads: any}":                  true,
		"b: {nodes: ['h:2'], near_cache: {keys: ['ab*']}}":                                        false,
		"b: {nodes: ['h:2'], on_node_down: reroute}":                                              true,
		"b: {nodes: ['h:2'], database: 1}":                                                        true,
		"b: {nodes: ['h:2'], discovery: cluster}":                                                 true,
		"b: {nodes: ['h:2'], discovery: dns}":                                                     true,
		"b: {embedded: 1}":                                                                        true,
		"b: {nodes: [{name: a, master: m}], discovery: sentinel, sentinel: {addresses: ['h:2']}}": true,
		"b: {nodes: ['h:3'], timeouts: {request: 2s}}":                                            false,
	} {
		after := with(pool)
		for _, change := range [][2]*Config{{none, after}, {after, none}, {listed, after}, {after, listed}} {
			for _, c := range change[0].Changes(change[1]) {
				if instead := change[0].NeedsRestart(change[1], c); instead != "" {
					t.Errorf("%s: %s: %q", pool, c.Path, instead)
				}
			}
		}
		if got := listed.ReplacedPools(after)["b"]; got != replaced {
			t.Errorf("%s: replaced: %v", pool, got)
		}
	}
	// Without routes, each listener selects its pool.
	if c := (Change{Path: "routes", reload: reloadRule{mode: reloadRoutes}}); none.NeedsRestart(mustParse(t, "pools: {a: {nodes: ['h:1']}, b: {nodes: ['h:2']}}\nlisteners: [{address: 'localhost:1', pool: a}, {address: 'localhost:2', pool: b}]\n"), c) == "" {
		t.Error("the default pool can be removed")
	}
}

// A pool that reroutes deletes old copies of its keys itself. If several proxies reroute together, the list in the file only says
// where a proxy finds the others.
func TestServersOfPoolsThatReroute(t *testing.T) {
	const text = "pools: {main: {on_node_down: reroute, SETTING nodes: ['h:1', 'h:2', 'h:3']}}\ntopology: {TOPOLOGY}\n"
	for _, test := range []struct {
		topology, from, to string
		restart, replaced  bool
	}{
		{"sole_proxy: true", "'h:3'", "'h:3', 'h:4'", false, true},
		{"store: follow", "'h:3'", "'h:3', 'h:4'", false, false},
		{"sole_proxy: true", "SETTING", "health: {max_down_percent: 34},", false, true},
		{"sole_proxy: true", "SETTING", "health: {interval: 2s},", false, true},
		{"sole_proxy: true", "SETTING", "refuge_database: 14,", false, true},
		{"store: follow", "SETTING", "refuge_database: 14,", true, true},
	} {
		parsed := func(text string) *Config {
			return mustParse(t, strings.NewReplacer("SETTING", "", "TOPOLOGY", test.topology).Replace(text))
		}
		before, after := parsed(text), parsed(strings.Replace(text, test.from, test.to, 1))
		for _, c := range before.Changes(after) {
			if advice := before.NeedsRestart(after, c); (advice != "") != test.restart {
				t.Errorf("%s, %s: %q", test.topology, test.to, advice)
			}
		}
		if before.ReplacedPools(after)["main"] != test.replaced || len(before.GainingPools(after)) > 0 {
			t.Errorf("%s, %s: replaced: %v, gains keys: %v", test.topology, test.to, !test.replaced, before.GainingPools(after))
		}
	}
}

func TestUpgradeDoesNotChangeWhetherAPoolReroutes(t *testing.T) {
	const text = "pools: {main: {on_node_down: reroute, refuge_database: 14, nodes: ['h:1', 'h:2', 'h:3']}}\ntopology: {TOPOLOGY}\n"
	for _, test := range []struct {
		topology, from, to string
		refused            bool
	}{
		{"sole_proxy: true", "14", "13", true},
		{"sole_proxy: true", "on_node_down: reroute, refuge_database: 14,", "", true},
		{"sole_proxy: true", "'h:3'", "'h:4'", false},
		{"store: follow", "14", "13", false}, // all proxies must be restarted
	} {
		before, after := mustParse(t, strings.Replace(text, "TOPOLOGY", test.topology, 1)), mustParse(t, strings.NewReplacer("TOPOLOGY", test.topology, test.from, test.to).Replace(text))
		if err := before.CheckUpgrade(after); (err != nil) != test.refused {
			t.Errorf("%s: %q instead of %q: %v", test.topology, test.to, test.from, err)
		}
	}
}

func TestPasswordsOfAllServersCanChange(t *testing.T) {
	const text = `
pools: {main: {discovery: sentinel, auth: {password: x1}, sentinel: {addresses: ['h:1'], auth: {password: x2}}, nodes: [{name: a, master: m}]}}
quorums: {q: {nodes: ['h:7', 'h:8', 'h:9'], auth: {password: x3}}}
topology: {store: etcd, etcd: {endpoints: ['h:2379'], auth: {username: u, password: x4}}}
`
	before, after := mustParse(t, text), mustParse(t, strings.ReplaceAll(text, "password: x", "password: y"))
	known, changes := after.ServerPasswords(), before.Changes(after)
	for _, c := range changes {
		if instead := before.NeedsRestart(after, c); instead != "" {
			t.Errorf("%s: %s", c.Path, instead)
		}
		if login := strings.TrimSuffix(c.Path, ".password"); known[login].Reveal() == "" {
			t.Errorf("the password of %s is not among %v", login, known)
		}
	}
	if len(changes) != 4 {
		t.Errorf("changes: %v", changes)
	}
}

func TestReloadCanChangeWhatHappensToLateReads(t *testing.T) {
	const text = "pools: {main: {reads: any, HEDGE, nodes: [{name: a, address: 'h:1', replicas: ['h:2']}]}}"
	parsed := func(hedge string) *Config { return mustParse(t, strings.Replace(text, "HEDGE", hedge, 1)) }
	off, on := parsed("hedge: false"), parsed("hedge: {after: 20ms}")
	changes := off.Changes(on)
	if got, want := changesText(changes), "pools.main.hedge: off -> on\npools.main.hedge.after: p99 -> 20ms\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, c := range changes {
		if instead := off.NeedsRestart(on, c); instead != "" {
			t.Errorf("%s: %s", c.Path, instead)
		}
	}
	shows := func(c *Config) bool {
		_, ok := c.Tree()["pools"].(map[string]any)["main"].(map[string]any)["hedge"]
		return ok
	}
	if shows(off) || !shows(on) {
		t.Error("the configuration in force shows hedge although it is off, or leaves it out")
	}
}

func TestQuorumContinuesToRunIfOnlySettingsOfThisProxyChange(t *testing.T) {
	const text = "pools: {main: {nodes: ['h:1']}}\nquorums: {q: {nodes: ['h:7', 'h:8', 'h:9'], auth: {password: x1}}, r: {embedded: 1}}\n" +
		"locks: [{keys: 'l:*', quorum: q, max_ttl: 1m}]\ncounters: [{keys: 'c:*', quorum: q}]\n"
	before := mustParse(t, text)
	for _, c := range []struct {
		from, to string
		same     bool
	}{
		{"x1", "x2", true},
		{"max_ttl: 1m", "max_ttl: 1m, default_ttl: 1s, max_hold: 1h, node_timeout_factor: 0.1, split_retries: 1, fencing: off, allow_del: true", true},
		{"'c:*'", "'c:*', max_batch: 2, deadline: 1s, read: identity, max_keys: 5, repair: off", true},
		{"embedded: 1", "embedded: 3", true}, // another quorum
		{"max_ttl: 1m", "max_ttl: 2m", false},
		{"'c:*'", "'d:*'", false},
		{"'h:9']", "'h:9'], node_timeout: 7ms", false},
		{"'h:9'", "'h:6'", false},
		{"q: {", "p: {nodes: ['h:2']}, q: {", true},
	} {
		after := mustParse(t, strings.Replace(text, c.from, c.to, 1))
		changes := before.Changes(after)
		for _, change := range changes {
			if instead := before.NeedsRestart(after, change); instead != "" {
				t.Errorf("%s: %s", change.Path, instead)
			}
		}
		if len(changes) == 0 || before.SameQuorum(after, "q") != c.same {
			t.Errorf("%s: the quorum stays the same: %v; changes:\n%s", c.to, !c.same, changesText(changes))
		}
	}
	if before.SameQuorum(before, "gone") {
		t.Error("a quorum that does not exist stays the same")
	}
}

func TestReloadCannotChangeTheServersOnWhichProxiesAgree(t *testing.T) {
	const text = "pools: {main: {on_node_down: reroute, nodes: ['h:1', 'h:2', 'h:3']}}\ntopology: {store: quorum, quorum: q}\n" +
		"quorums: {q: {nodes: ['h:7', 'h:8', 'h:9']}, r: {nodes: ['h:4']}}\n"
	before := mustParse(t, text)
	for from, restart := range map[string]bool{"'h:9'": true, "'h:4'": false} {
		after := mustParse(t, strings.Replace(text, from, "'h:5'", 1))
		for _, change := range before.Changes(after) {
			if instead := before.NeedsRestart(after, change); (instead != "") != restart {
				t.Errorf("%s: %q", change.Path, instead)
			}
		}
	}
}

func TestReloadChangesBetweenFailAndWaitInPlace(t *testing.T) {
	for name, text := range map[string]string{
		"plain":   "pools: {main: {DOWN, nodes: ['h:1']}}",
		"managed": "topology: {sole_proxy: true}\npools: {main: {DOWN, managed: true, nodes: ['h:1']}}",
		"fleet":   "topology: {store: follow}\npools: {main: {DOWN, managed: true, nodes: ['h:1', 'h:2', 'h:3']}}",
	} {
		fails := mustParse(t, strings.Replace(text, "DOWN", "on_node_down: fail", 1))
		waits := mustParse(t, strings.Replace(text, "DOWN", "on_node_down: wait, timeouts: {wait: 5s}", 1))
		if got := fails.Pools["main"].MaxWait(); got != 0 {
			t.Errorf("%s: commands wait for %v with fail", name, got)
		}
		if got := waits.Pools["main"].MaxWait(); got != 5*Second {
			t.Errorf("%s: commands wait for %v, want 5s", name, got)
		}
		for _, pair := range [][2]*Config{{fails, waits}, {waits, fails}} {
			before, after := pair[0], pair[1]
			for _, c := range before.Changes(after) {
				if instead := before.NeedsRestart(after, c); instead != "" {
					t.Errorf("%s: %s: %s", name, c, instead)
				}
			}
			if replaced := before.ReplacedPools(after); len(replaced) > 0 {
				t.Errorf("%s: the reload replaces %v", name, replaced)
			}
			if err := before.CheckUpgrade(after); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
