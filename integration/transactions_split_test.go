package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
	"ringmain/proxy/locate"
	"ringmain/proxy/multi"
	"ringmain/resp"
)

func splitTransactions(c *config.Config) { mainPool(c).SplitTransactions = config.True }

// transact sends MULTI, the commands and EXEC in one pipeline, and returns the replies. A space separates arguments.
func (w *wire) transact(commands ...string) []string {
	text := "MULTI\r\n" + strings.Join(commands, "\r\n") + "\r\nEXEC\r\n"
	w.send(text)
	return w.replies(strings.Count(text, "\n"))
}

// forEachKey returns a command for each of 20 keys, which stand in place of @.
func forEachKey(command string) (commands []string) {
	for i := range 20 {
		commands = append(commands, strings.ReplaceAll(command, "@", fmt.Sprint("k", i)))
	}
	return commands
}

func TestSplitTransactionsGetTheRepliesOfOneRedis(t *testing.T) {
	keys, pairs := strings.Join(forEachKey("@"), " "), strings.Join(forEachKey("@ v@"), " ")
	plain := [][]string{
		forEachKey("INCR @"),
		{"MSET " + pairs, "PING", "MGET k3 nosuch " + keys, "EXISTS k1 " + keys, "TOUCH " + keys, "CLIENT SETNAME n", "DEL k1 k2 k3 k4", "UNLINK k4 k5 k6 k7"},
		append(forEachKey("INCR @"), "MSET k1 1 k1", "LPUSH k9 x", "UNWATCH"), // errors in the reply to EXEC
		append(forEachKey("DEL @"), "NOSUCH", "GET k1"),
		append(forEachKey("DEL @"), "GET"),
		append(forEachKey("HSET {@}h f @"), forEachKey("HGETALL {@}h")...),
		append(forEachKey("RENAME {@}h {@}x"), "PUBLISH news x", "WAIT 0 0", "CLIENT GETNAME"),
		append(forEachKey("RPUSH {@}l x"), forEachKey("BLPOP {@}l 0")...), // these replies name their keys
		append(forEachKey("GETDEL @"), forEachKey("DEL {@}x")...),
	}
	scripts := append(forEachKey(`EVAL "return redis.call('incr', ARGV[1])" 1 @ {@}n`), `EVAL "return 7" 0`, "DEL "+strings.Join(forEachKey("{@}n"), " "))
	list, cluster := startRedis(t, 4), startNodes(t, 3, 0)
	const split = "split_transactions: true"
	three := keysConfig(list[:3], split)
	for _, c := range []struct {
		name, config string
		first        []string // sent to Ringmain alone
	}{
		{"three servers", three, nil},
		{"another database", three, []string{"SELECT", "2"}},
		{"strict_keys", keysConfig(list[:3], split+", strict_keys: true"), nil},
		{"near cache", keysConfig(list[:3], split+", near_cache: {keys: ['k*']}"), nil},
		{"key_prefix", three + "users: [{name: shop, password: secret-one, access: write, key_prefix: 'shop:'}]", []string{"AUTH", "shop", "secret-one"}},
		{"two pools", keysConfig(list[:2], split) + "  other: {nodes: ['" + list[2].Addr() + "'], " + split + "}\nroutes: [{prefix: 'k1', pool: other}, {prefix: '{k1', pool: other}, {pool: main}]", nil},
		{"cluster", "listeners: ['127.0.0.1:0']\npools: {main: {discovery: cluster, " + split + ", nodes: ['" + cluster.nodes[0].Addr() + "']}}", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := startFrom(t, c.config)
			w, reference := dial(t, r.Addr()), dial(t, list[3].Addr())
			defer func() { // for the next subtest
				for _, s := range list {
					dial(t, s.Addr()).do("FLUSHALL")
				}
			}()
			if c.first != nil {
				expect(t, c.first[0], w.do(c.first...), "+OK\r\n")
			}
			transactions := plain
			if c.name != "key_prefix" {
				transactions = append(transactions, scripts)
			}
			for range 2 {
				for _, commands := range transactions {
					expect(t, commands[0], strings.Join(w.transact(commands...), ""), inWordsOfRedis7(strings.Join(reference.transact(commands...), "")))
					expect(t, "GET", w.do("GET", "k8"), reference.do("GET", "k8"))
				}
				w.do("HELLO", "3")
				reference.do("HELLO", "3")
			}
			if r.log.contains("keys that are used together") {
				t.Error("the log warns of a transaction that can be split")
			}
		})
	}
}

func TestSplitTransactionsAreRefusedAfterWatchAndInPoolsWithoutTheSetting(t *testing.T) {
	list := startRedis(t, 3)
	const other = "  other: {embedded: 1}\nroutes: [{prefix: 'other:', pool: other}, {pool: main}]"
	r := startReloadable(t, keysConfig(list, "")+other)
	w := dial(t, r.Addr())
	keys := strings.Join(forEachKey("@"), " ")
	refused := func(text string, commands ...string) {
		t.Helper()
		got := strings.Join(w.transact(commands...), "")
		if !strings.Contains(got, "-"+text+"\r\n") || !strings.HasSuffix(got, "-"+multi.ErrAbort+"\r\n") {
			t.Errorf("%q: %q, want %q", commands, got, text)
		}
		expect(t, "the keys", w.do(strings.Fields("EXISTS other:a "+keys)...), ":0\r\n")
	}
	refused(locate.ErrCrossSlot, forEachKey("INCR @")...)
	refused(locate.ErrCrossSlot, "INCR k0", "DEL "+keys)
	refused(locate.ErrCrossSlot, "INCR k0", "SUNION "+keys)

	r.text = keysConfig(list, "split_transactions: true") + other
	r.apply(false)
	refused(locate.ErrCrossSlot, "INCR k0", "SUNION "+keys)
	refused(resp.TextCrossSlot, "INCR k0", "INCR other:a")
	refused(resp.TextCrossSlot, "INCR other:a", "INCR k0")
	refused(resp.TextCrossSlot, "MSET k0 1 other:a 1")
	w.do("WATCH", "k0")
	refused(locate.ErrCrossSlot, forEachKey("INCR @")...)
	w.do("WATCH", "k0")
	refused(locate.ErrCrossSlot, "INCR k0", "DEL "+keys)
	w.do("WATCH", "k0")
	w.do("UNWATCH")
	expect(t, "after UNWATCH", w.transact(forEachKey("INCR @")...)[21], "*20\r\n"+strings.Repeat(":1\r\n", 20))
}

func TestReloadChangesWhichTransactionsACacheSplits(t *testing.T) {
	list := startRedis(t, 3)
	file := func(setting string) string {
		return keysConfig(list, "on_node_down: reroute"+setting) + "topology: {sole_proxy: true}"
	}
	r := startReloadable(t, file(""))
	w := dial(t, r.Addr())
	splits := func(command string) bool { return strings.HasPrefix(w.transact(forEachKey(command)...)[21], "*20\r\n") }
	for i, c := range []struct {
		setting      string
		plain, other bool
	}{{"", true, false}, {", split_transactions: false", false, false}, {", split_transactions: true", true, true},
		{", split_transactions: plain", true, false}, {"", true, false}} {
		if r.text = file(c.setting); i > 0 {
			r.apply(false)
		}
		if plain, other := splits("SET @ 1"), splits("INCR @"); plain != c.plain || other != c.other {
			t.Errorf("with %q, SET is split: %v, and INCR: %v", c.setting, plain, other)
		}
	}
}

func TestPlainSplitsNoTransactionWithAKeyThatIsNotSpread(t *testing.T) {
	t.Parallel()
	for _, strict := range []bool{false, true} {
		settings := fmt.Sprintf("%s, strict_keys: %v, split_transactions: plain", spreadCache, strict)
		w := dial(t, startFrom(t, keysConfig(startRedis(t, 3), settings)).Addr())
		executes := func(commands ...string) bool {
			replies := w.transact(commands...)
			return strings.HasPrefix(replies[len(replies)-1], "*")
		}
		var batch []string
		for i := range 20 {
			batch = append(batch, fmt.Sprintf("SET cache:%d 1", i))
		}
		if !executes(batch...) || !executes("SET account 1", "INCR total") || !executes("INCR {cache:1}a", "INCR {cache:1}b") {
			t.Errorf("with %s, a batch is refused, or keys that are together", settings)
		}
		for _, other := range []string{"SET account 2", "MSET cache:0 2 account 2", "INCR cache:0"} {
			for at := range len(batch) + 1 { // so that it follows and precedes keys of each node
				if executes(slices.Insert(slices.Clone(batch), at, other)...) {
					t.Errorf("with %s, a transaction with %s as command %d is split", settings, other, at)
				}
			}
		}
	}
}

func TestSplitTransactionIsUncertainIfOneServerIsFull(t *testing.T) {
	list := startRedis(t, 2)
	r := start(t, servers(list...), splitTransactions)
	w, a, b := dial(t, r.Addr()), keyOn(t, r, list[0], "k"), keyOn(t, r, list[1], "k")
	expect(t, "CONFIG SET", dial(t, list[1].Addr()).do("CONFIG", "SET", "maxmemory", "1"), "+OK\r\n")
	if got := w.transact("SET "+a+" new", "SET "+b+" new")[3]; !strings.HasPrefix(got, "-"+multi.ErrInPart+"a: EXECABORT ") || !strings.Contains(got, "OOM") {
		t.Errorf("EXEC: %q", got)
	}
	if gotA, gotB := w.do("GET", a), w.do("GET", b); gotA != "$3\r\nnew\r\n" || gotB == gotA {
		t.Errorf("the keys are %q and %q", gotA, gotB)
	}
}

func TestKeysThatASplitTransactionReadsAreTracked(t *testing.T) {
	r := start(t, servers(startRedis(t, 3)...), splitTransactions)
	w, writer := dial(t, r.Addr()), dial(t, r.Addr())
	w.do("HELLO", "3")
	w.do("CLIENT", "TRACKING", "ON", "OPTIN")
	w.do("CLIENT", "CACHING", "YES")
	w.transact(forEachKey("GET @")...)
	for _, key := range forEachKey("@") {
		writer.do("SET", key, "1")
		expect(t, "the push", w.next(), ">2\r\n$10\r\ninvalidate\r\n"+array(key))
	}
}

func TestClientsThatWrapUnrelatedKeysInMultiWorkWithSplitTransactions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		program func(*testing.T) []string
		steps   []string
		prefix  string // of its keys
	}{
		"redis-py": {interpreted("/usr/bin/python3", "python/steps.py"), []string{"default_pipeline"}, "wrapped"},
		"Django":   {django("defaults"), []string{"many", "work", "sessions"}, ":1:"},
		"Laravel":  {interpreted("/usr/bin/php", "php/laravel.php"), []string{"many"}, "lock:laravel:"},
	} {
		t.Run(name, func(t *testing.T) {
			program, redis := c.program(t), startRedis(t, 3)
			clientTarget{inside: start(t, servers(redis...), splitTransactions), sharded: true}.try(t, program, c.steps)
		})
		t.Run(name+", spread", func(t *testing.T) {
			program, redis := c.program(t), startRedis(t, 3)
			r := startFrom(t, keysConfig(redis, "split_transactions: true, spread: ['"+c.prefix+"']"))
			clientTarget{inside: r, sharded: true}.try(t, program, c.steps)
			for _, server := range redis {
				if calls(t, server, "exec") == 0 {
					t.Errorf("%s has got no part of the transaction", server.Addr())
				}
			}
		})
	}
}
