package preview

import (
	"slices"
	"strings"
	"testing"
)

func TestSaysWhatClientsNoticeDuringAReload(t *testing.T) {
	const d = ", {name: d, address: 'h:4'}"
	two := abc("", "") + "  more: {nodes: [{name: m, address: 'm:1'}]}\n"
	const listeners = "listeners: [{address: '127.0.0.1:1', pool: main}, {address: '127.0.0.1:2', pool: more}]\n"
	quorum := func(more string) string {
		return abc("", "") + "quorums: {safe: {nodes: ['q:1', 'q:2', 'q:3']}}\nlocks: [{keys: 'lock:*', quorum: safe" + more + "}]\n"
	}
	// Each text begins one of the effects.
	missed := func(pool string) string {
		return "Subscribers can miss messages for a few milliseconds, until the servers of " + pool + " have confirmed"
	}
	const emptied, waiting = "All near caches are empty at first", "During the reload, clients that wait for a lock of quorum safe"
	for name, c := range map[string]struct {
		before, after string
		want          []string
	}{
		"another server":    {abc("", ""), abc(d, ""), nil},
		"settings in place": {abc("", ""), abc("", "timeouts: {request: 3s}") + "users: [{name: ann, password: p, access: read}]\n", nil},
		"another route": {two + "routes: [{pool: main}, {prefix: x, pool: more}]", two + "routes: [{pool: main}, {prefix: y, pool: more}]",
			nil},
		"another default pool": {two + "routes: [{pool: main}, {prefix: x, pool: more}]", two + "routes: [{pool: more}, {prefix: x, pool: main}]",
			[]string{missed("pool more")}},
		"the first route": {listeners + two, listeners + two + "routes: [{pool: main}]",
			nil},
		"a new pool":                {abc("", ""), two + "routes: [{pool: main}, {prefix: x, pool: more}]", nil},
		"another database":          {abc("", ""), abc("", "database: 1"), []string{"Clients of 127.0.0.1:6380 are disconnected if they have selected a database"}},
		"a database for a prefix":   {abc("", ""), strings.Replace(two, "more: {", "more: {database: 1, ", 1) + "routes: [{pool: main}, {prefix: x, pool: more}]", []string{"Clients of 127.0.0.1:6380 are disconnected if"}},
		"another near cache":        {abc("", "near_cache: {keys: 'a:*'}"), abc("", "near_cache: {keys: 'b:*'}"), []string{emptied}},
		"the first near cache":      {abc("", ""), abc("", "near_cache: {keys: 'b:*'}"), nil},
		"a server and a near cache": {abc("", "near_cache: {keys: 'a:*'}"), abc(d, "near_cache: {keys: 'a:*'}"), []string{emptied}},
		"the first lock":            {abc("", ""), quorum(""), []string{`Transactions return EXECABORT if they have already queued a command on a key that matches "lock:*".`}},
		"a longer lock":             {quorum(""), quorum(", max_ttl: 2m"), []string{"Before the reload, run `ringmain quorum change` for quorum safe. From then on, this proxy keeps its max_ttl", waiting}},
		"another retry of locks":    {quorum(""), quorum(", split_retries: 5"), nil},
		"no quorum any more":        {quorum(""), abc("", ""), []string{waiting}},
	} {
		p, got := complete(t, c.before, c.after)
		if len(p.Refused) > 0 || !slices.EqualFunc(got, c.want, strings.HasPrefix) {
			t.Errorf("%s: refused because of %q, got:\n%s\nwant:\n%s", name, p.Refused, strings.Join(got, "\n"), strings.Join(c.want, "\n"))
		}
	}
}

func TestSaysThatARestartDisconnectsAllClients(t *testing.T) {
	p, brief := complete(t, abc("", ""), "loops: 3\n"+abc(", {name: d, address: 'h:4'}", ""))
	if len(p.Effects) == 0 || p.Effects[0] != atRestart || brief != nil {
		t.Errorf("%q", p.Effects)
	}
}

func TestKnowsThatAPoolCeasesToRerouteOnlyWithTheSameKeys(t *testing.T) {
	const sole = "topology: {sole_proxy: true}\n"
	rerouting, more := sole+abc("", "on_node_down: reroute"), sole+abc(", {name: d, address: 'h:4'}", "")
	if p := of(t, rerouting, sole+abc("", "")); len(p.Refused) > 0 {
		t.Errorf("%q", p.Refused)
	}
	if p := of(t, rerouting, more); len(p.Refused) != 1 || !strings.HasPrefix(p.Refused[0], "pools.main.on_node_down: ") {
		t.Errorf("%q", p.Refused)
	}
}
