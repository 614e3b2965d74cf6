package integration

import (
	"fmt"
	"strings"
	"testing"

	"ringmain/internal/testkit/redistest"
)

// loggedIn returns a connection of the account with this name, whose password is "p".
func loggedIn(t *testing.T, address, name string) *wire {
	t.Helper()
	w := dial(t, address)
	expect(t, "AUTH "+name, w.do("AUTH", name, "p"), "+OK\r\n")
	return w
}

func TestAnAccountCanUseItsFurtherCommandsUntilAReloadTakesThemAway(t *testing.T) {
	t.Parallel()
	pool := keysConfig(startRedis(t, 2), "hash: fnv1a_64")
	with := func(commands string) string {
		return pool + "users: [{name: app, password: p, access: write, allow_commands: [" + commands + "]}, {name: old, password: p, access: write}]\n"
	}
	r := startReloadable(t, with("KEYS, flushdb, client list, monitor"))
	app, old, monitor := loggedIn(t, r.addr, "app"), loggedIn(t, r.addr, "old"), loggedIn(t, r.addr, "app")
	expect(t, "further commands", converse(t, app, "SET k v; KEYS *; FLUSHDB; GET k"), "+OK\r\n*1\r\n$1\r\nk\r\n+OK\r\n$-1\r\n")
	expectBeginning(t, "CLIENT LIST", app.do("CLIENT", "LIST"), "$")
	expect(t, "MONITOR", monitor.do("MONITOR"), "+OK\r\n")
	expect(t, "another subcommand", app.do("CLIENT", "KILL", "ID", "1"),
		"-NOPERM this user has no permissions to run the 'client|kill' command: add 'client kill' to the account's allow_commands, or raise its access\r\n")
	expectBeginning(t, "another account", old.do("KEYS", "*"), "-NOPERM ")

	expect(t, "MULTI", converse(t, app, "MULTI; SET k v"), "+OK\r\n+QUEUED\r\n")
	r.reload(with("keys, client kill"))
	expectBeginning(t, "a transaction from before", app.do("EXEC"), "-EXECABORT ")
	expectBeginning(t, "a command that has gone", app.do("FLUSHDB"), "-NOPERM ")
	expect(t, "one that has come", app.do("CLIENT", "KILL", "ID", "99999"), ":0\r\n")
	monitor.command("ECHO", "end")
	for line := ""; line != "$3\r\nend\r\n"; {
		if line = monitor.next(); strings.Contains(line, "99999") {
			t.Errorf("MONITOR goes on: %q", line)
		}
	}
}

func TestEachFlushIsLoggedWithItsAccountAndAddress(t *testing.T) {
	t.Parallel()
	r := startFrom(t, keysConfig(startRedis(t, 1), "hash: fnv1a_64")+
		"users: [{name: boss, password: p, access: admin}, {name: app, password: p, access: write, allow_commands: [flushdb]}]\n")
	for _, c := range []struct{ user, commands, flush, rest string }{
		{"app", "SELECT 3; FLUSHDB", "flushdb database=3", ""},
		{"boss", "FLUSHALL ASYNC", "flushall database=0", ""},
		{"boss", "SWAPDB 0 1", "swapdb database=0", ""},
		{"app", "MULTI; FLUSHDB; EXEC", "flushdb database=0", " within=multi"},
		{"app", `EVAL "return redis.call('FLUSHDB')" 0`, "flushdb database=0", " within=eval"},
		{"boss", `EVAL "return redis.call(ARGV[1])" 0 FlushAll`, "flushall database=0", " within=eval"},
	} {
		w := loggedIn(t, r.addr, c.user)
		_, address, _ := strings.Cut(w.do("CLIENT", "INFO"), " addr=")
		address, _, _ = strings.Cut(address, " ")
		if replies := converse(t, w, c.commands); strings.Contains(replies, "-") {
			t.Errorf("%s: %q", c.commands, replies)
		}
		line := fmt.Sprintf(`msg="flush requested" command=%s user=%s client=%s%s`+"\n", c.flush, c.user, address, c.rest)
		eventually(t, "the log has "+line, func() bool { return r.log.contains(line) })
	}
	expectBeginning(t, "a refused flush", loggedIn(t, r.addr, "app").do("FLUSHALL"), "-NOPERM ")
	if n := strings.Count(r.log.String(), "flush requested"); n != 6 {
		t.Errorf("the log has %d flushes:\n%s", n, r.log)
	}
}

// flushingScripts are ways to call the command in ARGV, which is also written in place of NAME and REST.
var flushingScripts = map[string]string{
	"plain":        "return redis.call('NAME'REST)",
	"pcall":        "return redis.pcall('NAME'REST)",
	"alias":        "local r = redis.call; r('get', KEYS[1]); return r('NAME'REST)",
	"argument":     "return redis.call(unpack(ARGV))",
	"table":        "local t = {r = redis}; return t.r['call'](ARGV[1]:upper()REST)",
	"globals":      "return _G.redis.call('NAME'REST)",
	"compiled":     `return loadstring("return redis.call('NAME'REST)")()`,
	"unanalysable": "return redis.call('NAME'REST) --" + strings.Repeat("x", 200<<10),
	"unparsable":   "local sixteen = 0x1p4; return redis.call(unpack(ARGV))",
	"unstorable":   "return redis.call('NAME'REST) --" + strings.Repeat("x", 1<<20),
}

// flushLayouts has the number of nodes and the settings of pools whose scripts get different guards.
var flushLayouts = []struct {
	nodes    int
	settings string
}{{1, "hash: fnv1a_64"}, {1, "strict_keys: true"}, {2, "hash: fnv1a_64"}, {2, "spread: []"}, {2, spreadCache}, {2, spreadCache + ", strict_keys: true"}}

const flushAccounts = "users: [{name: boss, password: p, access: admin}, {name: app, password: p, access: write}]\n"

func TestScriptsCannotFlushUnlessTheirAccountMay(t *testing.T) {
	t.Parallel()
	for _, layout := range flushLayouts {
		r := startFrom(t, keysConfig(startRedis(t, layout.nodes), layout.settings)+flushAccounts)
		app, boss := loggedIn(t, r.addr, "app"), loggedIn(t, r.addr, "boss")
		expect(t, "SET", app.do("SET", "k", "v"), "+OK\r\n")
		for _, flush := range [][]string{{"FlushAll"}, {"flushdb"}, {"SWAPDB", "0", "1"}} {
			fill := strings.NewReplacer("NAME", flush[0], "REST", pick(len(flush) > 1, ", 0, 1", ""))
			refuses := func(what string, call ...string) {
				t.Helper()
				what = fmt.Sprintf("%v, %s, %s", layout, flush[0], what)
				want := "NOPERM this user has no permissions to run the '" + strings.ToLower(flush[0]) + "' command: a script can only"
				if got := app.do(append(call, flush...)...); got[0] != '-' || !strings.Contains(got, want) {
					t.Errorf("%s: %.200q", what, got)
				}
				expect(t, what+": the key", app.do("GET", "k"), "$1\r\nv\r\n")
			}
			for name, text := range flushingScripts {
				text = fill.Replace(text)
				refuses(name, "EVAL", text, "1", "k")
				if name != "alias" {
					refuses(name+" without keys", "EVAL", text, "0")
				}
				if len(text) < 1<<20 {
					refuses(name+" by digest", "EVALSHA", strings.Fields(boss.do("SCRIPT", "LOAD", text))[1], "1", "k")
				}
			}
			if got := transact(t, app, fill.Replace(`EVAL "return redis.call('NAME'REST)" 1 k`)); !strings.Contains(got, "NOPERM") {
				t.Errorf("%v, %s in a transaction: %q", layout, flush[0], got)
			}
			for _, name := range []string{"plain", "argument"} {
				library := "#!lua name=l\nredis.register_function('f', function(KEYS, ARGV) " + fill.Replace(flushingScripts[name]) + " end)"
				expectBeginning(t, "FUNCTION LOAD", boss.do("FUNCTION", "LOAD", "REPLACE", library), "$")
				refuses(name+" function", "FCALL", "f", "1", "k")
				refuses(name+" function, again", "FCALL", "f", "1", "k")
			}
		}
		if layout.nodes == 1 && layout.settings != "strict_keys: true" {
			expect(t, "an admin's script", converse(t, boss, `EVAL "return redis.call('flushall')" 1 k; GET k`), "+OK\r\n$-1\r\n")
		}
	}
}

func TestScriptsCannotFlushThroughAProxyThatHasNotSeenThem(t *testing.T) {
	t.Parallel()
	text := keysConfig(startRedis(t, 1), "hash: fnv1a_64") + flushAccounts
	first, second := loggedIn(t, startFrom(t, text).addr, "app"), loggedIn(t, startFrom(t, text).addr, "app")
	expect(t, "SET", first.do("SET", "k", "v"), "+OK\r\n")
	for _, script := range []string{"return redis.call('flushall')", "return redis.call(ARGV[1])"} {
		digest := strings.Fields(first.do("SCRIPT", "LOAD", script))[1]
		expectBeginning(t, script, first.do("EVALSHA", digest, "1", "k", "flushall"), "-NOPERM ")
		expectBeginning(t, script, first.do("EVAL", script, "1", "k", "flushall"), "-NOPERM ")
		if !strings.Contains(script, "ARGV") {
			expectBeginning(t, "in a transaction", transact(t, first, `SCRIPT LOAD "`+script+`"`), "+OK\r\n-NOPERM ")
		}
		argument := pick(strings.Contains(script, "ARGV"), "flushall", "other")
		if got := second.do("EVALSHA", digest, "1", "k", argument); !strings.HasPrefix(got, "-NO") { // NOPERM if the server shows the text
			t.Errorf("%s: %q", script, got)
		}
		expect(t, "the key", second.do("GET", "k"), "$1\r\nv\r\n")
	}

	digest := strings.Fields(first.do("SCRIPT", "LOAD", "if ARGV[1] == 'reset' then redis.call('flushdb') end return 5"))[1]
	expect(t, "a script that need not flush", converse(t, second, "SCRIPT EXISTS "+digest+"; EVALSHA "+digest+" 0 other"), "*1\r\n:1\r\n:5\r\n")
}

func TestOtherScriptsOfAnAccountThatMayNotFlushReplyAsOnRedis(t *testing.T) {
	t.Parallel()
	reference := dial(t, redistest.Start(t).Addr())
	for _, layout := range []struct {
		nodes    int
		settings string
	}{{1, "hash: fnv1a_64"}, {2, "spread: []"}} {
		app := loggedIn(t, startFrom(t, keysConfig(startRedis(t, layout.nodes), layout.settings)+flushAccounts).addr, "app")
		for _, text := range []string{
			"return redis.call(ARGV[1], KEYS[1], 'flushall')",
			"return redis.call(ARGV[1], KEYS[1], 'other')",
			"if ARGV[1] == 'never' then redis.call('flushall') end return redis.call('get', KEYS[1])",
			"local c = 'ke' .. 'ys'; return redis.call(c, '*')",
			"local r = {redis}; return r[1].call('dbsize')",
			"return _G.redis.call('get', KEYS[1]) -- no flushall",
			`return loadstring("return redis.call('get', 'k')")()`,
			"local r = {redis}; return r[1].status_reply('fine')",
			"local r = {redis}\nreturn 1 + r[1].call('incr', KEYS[1])",
			"return redis.pcall(ARGV[2])",
			"redis.call('flushall'",
		} {
			call := []string{"EVAL", text, "1", "k", "set"}
			expect(t, fmt.Sprint(layout, text), app.do(call...), reference.do(call...))
		}
	}
}

func TestAccountsWithAKeyPrefixUseLockScriptsButNoOthers(t *testing.T) {
	t.Parallel()
	const release = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end`
	r := startFrom(t, keysConfig(startRedis(t, 2), "hash: fnv1a_64")+`users:
  - {name: a, password: p, access: write, key_prefix: 'a:'}
  - {name: b, password: p, access: write, key_prefix: 'b:'}
  - {name: boss, password: p, access: admin}
`)
	a, b, boss := loggedIn(t, r.addr, "a"), loggedIn(t, r.addr, "b"), loggedIn(t, r.addr, "boss")
	expect(t, "b's lock", b.do("SET", "lock", "me"), "+OK\r\n")
	reworded := "-- ours\n" + strings.ReplaceAll(release, "'", `"`)
	digest := strings.Fields(dial(t, redistest.Start(t).Addr()).do("SCRIPT", "LOAD", reworded))[1]
	expectBeginning(t, "an unknown digest", a.do("EVALSHA", digest, "1", "lock", "me"), "-NOSCRIPT ")
	expect(t, "SCRIPT LOAD", a.do("SCRIPT", "LOAD", reworded), "$40\r\n"+digest+"\r\n")
	for _, call := range [][]string{{"EVAL", release}, {"EVAL", reworded}, {"EVALSHA", digest}} {
		expect(t, "a's lock", a.do("SET", "lock", "me"), "+OK\r\n")
		expect(t, "another token", a.do(append(call, "1", "lock", "you")...), ":0\r\n")
		expect(t, "the release", a.do(append(call, "1", "lock", "me")...), ":1\r\n")
		expect(t, "both locks", converse(t, boss, "EXISTS a:lock; EXISTS b:lock"), ":0\r\n:1\r\n")
	}

	const thief = `if redis.call("get", KEYS[1]) ~= ARGV[1] then return redis.call("del", "b:lock") else return 0 end`
	stolen := strings.Fields(boss.do("SCRIPT", "LOAD", thief))[1]
	for _, call := range [][]string{
		{"EVAL", thief, "1", "lock", "me"}, {"EVALSHA", stolen, "1", "lock", "me"}, {"SCRIPT", "LOAD", thief}, {"FCALL", "f", "1", "lock"},
		{"EVAL", "return redis.call('get', KEYS[1])", "1", "lock"}, {"EVAL", release, "0", "b:lock", "me"},
	} {
		if got := a.do(call...); !strings.HasPrefix(got, "-NOPERM ") || !strings.Contains(got, "could reach the keys of other accounts") {
			t.Errorf("%q: %q", call, got)
		}
	}
	expect(t, "SCRIPT EXISTS", a.do("SCRIPT", "EXISTS", digest, stolen), "*2\r\n:1\r\n:0\r\n")
	expect(t, "b's lock at the end", b.do("GET", "lock"), "$2\r\nme\r\n")

	c := lockClients["redis-py"]
	program := append([]string{"env", "LOCKS_USER=a", "LOCKS_PASSWORD=p"}, c.program(t)...)
	clientTarget{inside: r}.try(t, program, c.steps())
}

func TestSentinelListenerAcceptsTheApplicationsPasswordOnRequest(t *testing.T) {
	t.Parallel()
	rest := strings.Replace(keysConfig(startRedis(t, 1), "hash: fnv1a_64"), "listeners: ['127.0.0.1:0']\n", "", 1) +
		"users: [{name: default, password: app, access: write}, {name: shop, password: p, access: read, key_prefix: 'shop:'}]\n"
	with := func(settings string) string {
		return "listeners: ['127.0.0.1:0', {address: '127.0.0.1:0', mode: sentinel, " + settings + "}]\n" + rest
	}
	r := startReloadable(t, with("auth: {password: own}"))
	logins := func(want string) {
		t.Helper()
		got := ""
		for _, login := range []string{"PING", "AUTH own", "AUTH app", "AUTH shop p", "AUTH shop own"} {
			got += converse(t, dial(t, r.addrs[1]), login)[:1]
		}
		expect(t, r.text, got, want)
	}
	logins("-+---")
	r.reload(with("auth: {password: own}, accept_users: true"))
	logins("-+++-")
	expectBeginning(t, "the Sentinel's password for keys", dial(t, r.addr).do("AUTH", "own"), "-WRONGPASS ")
	own, app := dial(t, r.addrs[1]), dial(t, r.addrs[1])
	expect(t, "two logins", own.do("AUTH", "own")+app.do("AUTH", "app"), "+OK\r\n+OK\r\n")
	r.reload(with("accept_users: true"))
	logins("--++-")
	expect(t, "a login that has gone", own.rest(), "")
	expect(t, "one that stays", app.do("PING"), "+PONG\r\n")
}
