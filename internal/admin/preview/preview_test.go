package preview

import (
	"math"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
)

// of returns the preview of the change between two configurations, without the effects that only last until the end of the
// reload.
func of(t *testing.T, running, next string) *Preview {
	t.Helper()
	p, brief := complete(t, running, next)
	p.Effects = p.Effects[:len(p.Effects)-len(brief)]
	return p
}

// complete returns the preview of the change between two configurations, and those of its effects that only last until the end
// of the reload.
func complete(t *testing.T, running, next string) (p *Preview, brief []string) {
	t.Helper()
	both := []*config.Config{parse(t, running), parse(t, next)}
	p, err := Compare(both[0], both[1])
	if err != nil {
		t.Fatal(err)
	}
	if brief = duringReload(both[0], both[1], both[0].Changes(both[1])); slices.Contains(p.Effects, atRestart) {
		brief = nil
	}
	if !slices.Equal(brief, p.Effects[len(p.Effects)-len(brief):]) {
		t.Fatalf("%q do not end with %q", p.Effects, brief)
	}
	return p, brief
}

func parse(t *testing.T, text string) *config.Config {
	t.Helper()
	c, err := config.Parse("config.yaml", []byte(text))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return c
}

// abc returns a configuration whose pool main has the servers a, b and c, and more settings.
func abc(nodes, settings string) string {
	return "pools:\n  main:\n    nodes: [{name: a, address: 'localhost:1'}, {name: b, address: 'h:2'}, {name: c, address: 'h:3'}" + nodes + "]\n    " + settings + "\n"
}

func TestShowsWhichKeysMoveToANewServer(t *testing.T) {
	p := of(t, abc("", ""), abc(", {name: d, address: 'h:4', weight: 2}", ""))
	if len(p.Pools) != 1 || len(p.Pools[0].Moves) != 3 || len(p.Pools[0].Servers) != 4 {
		t.Fatalf("%+v", p)
	}
	if want := []string{p.Effects[0], p.Effects[1], afterReload}; len(p.Refused) > 0 || !slices.Equal(p.Effects, want) || !strings.Contains(want[1], "add managed: true") {
		t.Errorf("refused because of %q; effects are %q", p.Refused, p.Effects)
	}
	pool, sum := p.Pools[0], 0.0
	for _, m := range pool.Moves {
		sum += m.Share
		if m.To != "d" {
			t.Errorf("keys move from %s to %s, although both were there before", m.From, m.To)
		}
	}
	d := pool.Servers[3]
	if d.Name != "d" || d.Address != "h:4" || d.Before != 0 || math.Abs(d.After-0.4) > 0.05 || math.Abs(sum-d.After) > 1e-9 || math.Abs(sum-pool.Moved) > 1e-9 {
		t.Errorf("%+v", pool)
	}
}

// Keys only move if they get another server, not if the server gets another name.
func TestComparesServersByAddress(t *testing.T) {
	for _, test := range []struct {
		nodes string
		moved float64
	}{
		{"{name: a, address: '127.0.0.1:1'}, {name: b, address: 'h:2'}", 0},
		{"{name: b, address: 'h:2'}, {name: a, address: 'localhost:1'}", 0},
		{"{name: a, address: 'h:2'}, {name: b, address: 'localhost:1'}", 1},
		{"{name: a, address: 'localhost:1'}, {name: b, address: 'h:3'}", 0.5},
	} {
		p := of(t, "pools: {main: {nodes: [{name: a, address: 'localhost:1'}, {name: b, address: 'h:2'}]}}", "pools: {main: {nodes: ["+test.nodes+"]}}")
		moved := 0.0
		if len(p.Pools) > 0 {
			moved = p.Pools[0].Moved
		}
		if math.Abs(moved-test.moved) > 0.05 {
			t.Errorf("%s: %v of the keys move", test.nodes, moved)
		}
	}
}

func TestListsEffectsOfOtherChanges(t *testing.T) {
	const running = `
listeners: ['127.0.0.1:1', '127.0.0.1:2', {address: '127.0.0.1:3', pool: main}]
users:
  - {name: ann, password: p, access: read}
  - {name: bob, password: p, access: write}
  - {name: eve, password: old, access: admin}
  - {name: kim, password: p, access: admin}
  - {name: lea, password: old, access: admin}
  - {name: max, password: new, previous_password: old, access: admin}
  - {name: ned, password: p, access: read, allow_commands: [keys]}
limits: {clients: 100}
`
	const next = `
listeners: ['127.0.0.1:1', {address: '127.0.0.1:3'}]
users:
  - {name: ann, password: p, access: write}
  - {name: eve, password: new, access: admin}
  - {name: lea, password: new, previous_password: old, access: admin}
  - {name: max, password: new, access: admin}
  - {name: ned, password: p, access: read, allow_commands: [flushdb]}
limits: {clients: 50}
locks: [{keys: 'l:*', quorum: q}]
quorums: {q: {embedded: 3}}
`
	p := of(t, running+abc("", ""), next+abc("", "reads: any"))
	want := []string{
		"Ringmain no longer listens on 127.0.0.1:2, and disconnects the clients there.",
		"Clients of 127.0.0.1:3 are disconnected, because they use another pool from now on.",
		"Clients that are logged in as ann and ned have the new permissions at once.",
		"Clients that are logged in as bob and kim are disconnected.",
		"To log in as eve, clients need the new password. Those that are logged in stay connected.",
		"Clients can log in as lea with the new or the previous password.",
		"The previous password of max is no longer valid. Clients that are logged in stay connected.",
		`Locks on keys that match "l:*" get another place, which does not know the locks that clients hold. ` +
			`After a reload, clients cannot use these keys until these locks have ended. After a restart, other clients can take them.`,
		"Ringmain accepts at most 50 clients at a time. Those that are connected now stay connected.",
		"Clients may read older values in pool main, because replicas lag behind.",
	}
	if !slices.Equal(p.Effects, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(p.Effects, "\n"), strings.Join(want, "\n"))
	}
	if len(p.Refused) > 0 {
		t.Errorf("refused because of %q", p.Refused)
	}
	if got := of(t, "loops: 1\n"+abc("", ""), "loops: 2\n"+abc("", "reads: any")).Refused; len(got) != 1 || !strings.HasPrefix(got[0], "restart Ringmain") || !strings.HasSuffix(got[0], ": loops") {
		t.Errorf("refused because of %q", got)
	}
}

func TestSaysThatClientsOfOldListenersMustLogIn(t *testing.T) {
	const mustLogIn = "Clients of 127.0.0.1:1 must log in before they can do anything else."
	const listener = "listeners: ['127.0.0.1:1']\n"
	withUser := listener + "users: [{name: ann, password: p, access: read}]\n" + abc("", "")
	if p := of(t, listener+abc("", ""), withUser); !slices.Contains(p.Effects, mustLogIn) {
		t.Errorf("%q is not in %q", mustLogIn, p.Effects)
	}
	// A new listener has no clients yet.
	if p := of(t, abc("", ""), withUser); slices.Contains(p.Effects, mustLogIn) {
		t.Errorf("%q is in %q", mustLogIn, p.Effects)
	}
}

func TestExplainsWhichKeysGetAnotherPool(t *testing.T) {
	pools := func(names ...string) string {
		text := "pools:\n"
		for _, name := range names {
			text += "  " + name + ": {nodes: ['" + name[:1] + ":1', '" + name[:1] + ":2']}\n"
		}
		return text
	}
	const allMove = " 100% of them move."
	for _, test := range []struct{ before, after, want string }{
		{pools("main"), pools("moved"), "Keys that no route with a prefix matches belong to pool moved instead of main. They stay on the same servers."},
		{pools("a", "b") + "routes: [{pool: a}, {prefix: x, pool: b}]", pools("a", "b") + "routes: [{pool: a}, {prefix: y, pool: b}, {prefix: z, pool: b}, {prefix: x, pool: b}]",
			`Keys with the prefix "y" or "z" belong to pool b instead of a.` + allMove},
		{pools("a", "b") + "routes: [{pool: a}, {prefix: x, pool: b}]", pools("a", "b") + "routes: [{pool: b}, {prefix: x, pool: b}, {prefix: xy, pool: a}]",
			"Keys that no route with a prefix matches belong to pool b instead of a." + allMove + "\n" +
				`Keys with the prefix "xy" belong to pool a instead of b.` + allMove},
	} {
		effects := slices.DeleteFunc(of(t, test.before, test.after).Effects, func(e string) bool { return e == afterRestart || e == afterReload })
		if got := strings.Join(effects, "\n"); got != test.want {
			t.Errorf("got:\n%s\nwant:\n%s", got, test.want)
		}
	}
}

func TestExplainsMovesThatAreNotAboutServers(t *testing.T) {
	for _, test := range []struct{ before, after, want string }{
		{abc("", ""), abc("", "database: 2"), "Pool main: all keys move, because it uses database 2 instead of 0."},
		{"pools: {main: {embedded: 3}}", abc("", ""), "Pool main: the data of its embedded servers is lost."},
		{"pools: {main: {embedded: 3}}", "pools: {main: {embedded: 3, hash: md5}}", "Pool main: 66.7% of the keys move."},
		{abc("", ""), abc("", "hash_tag: ''"), "Pool main: of the keys with text between { and }, 66."},
		{abc("", ""), "pools: {main: {discovery: cluster, nodes: ['h:1']}}", "Pool main: keys may move to other servers. Which ones depends on the addresses that Ringmain finds."},
		{"topology: {sole_proxy: true}\n" + abc("", ""), "topology: {sole_proxy: true}\n" + abc("", "on_node_down: reroute"),
			"Pool main begins to reroute: from then on, no other program may use its servers. If a server is down during the reload, Ringmain deletes its data when it is back."},
	} {
		got := slices.DeleteFunc(of(t, test.before, test.after).Effects, func(text string) bool {
			return text == afterRestart || text == afterReload || text == atRestart
		})
		if len(got) != 1 || !strings.HasPrefix(got[0], test.want) {
			t.Errorf("%s\ngot  %q\nwant %q", test.after, got, test.want)
		}
	}
}

func TestListsOnlyNewWarnings(t *testing.T) {
	before := abc("", "reads: any")
	after := "# a comment\nlocks: [{keys: 'l:', quorum: q}]\nquorums: {q: {nodes: ['q:1', 'q:2', 'q:3']}}\n" + before
	if p := of(t, before, after); len(p.Warnings) != 1 || !strings.HasPrefix(p.Warnings[0], `config.yaml:2: locks[0].keys: "l:" only matches`) {
		t.Errorf("%q", p.Warnings)
	}
}

func TestKnowsThatAReloadCannotReuseAPort(t *testing.T) {
	// 0.0.0.0:1 needs the port of 127.0.0.1:1. But localhost:2 is the same address as 127.0.0.1:2, so that listener stays.
	p := of(t, "listeners: ['127.0.0.1:1', '127.0.0.1:2']\n"+abc("", ""), "listeners: [{address: '0.0.0.0:1', allow_open: true}, 'localhost:2']\n"+abc("", ""))
	want := "listeners[0.0.0.0:1]: 127.0.0.1:1 still uses the port: remove that listener first, reload, and then add the new one"
	if len(p.Refused) != 1 || p.Refused[0] != want {
		t.Errorf("%q", p.Refused)
	}
}

func TestKeysOfAServerWithANewAddressMayStay(t *testing.T) {
	const want = "Pool main: the keys of b count as moved because of a new address. They stay if the server there has the same data."
	if got := of(t, abc("", ""), strings.Replace(abc("", ""), "h:2", "h:9", 1)).Effects; !slices.Contains(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestSaysThatStandaloneModeLocksClusterClientsOut(t *testing.T) {
	const lockedOut = "Cluster clients can no longer use 127.0.0.1:1."
	open, standalone := "listeners: ['127.0.0.1:1']\n"+abc("", ""), "listeners: [{address: '127.0.0.1:1', mode: standalone}]\n"+abc("", "")
	if p := of(t, open, standalone); !slices.Contains(p.Effects, lockedOut) {
		t.Errorf("effects %q", p.Effects)
	}
	if p := of(t, standalone, open); slices.Contains(p.Effects, lockedOut) {
		t.Errorf("on the way back: effects %q", p.Effects)
	}
}
