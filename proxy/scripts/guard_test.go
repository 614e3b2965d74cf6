package scripts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"

	"ringmain/internal/command"
	"ringmain/router"
)

// refuser runs the guarded script `return redis.pcall(unpack(ARGV))`, with a server that executes nothing.
func refuser(t *testing.T, rule guardRule) func(declared string, args ...string) (refused bool) {
	l := lua.NewState()
	t.Cleanup(l.Close)
	if err := l.DoString("redis = {pcall = function() return 1 end}"); err != nil {
		t.Fatal(err)
	}
	rule.Refuse = true
	script, err := l.LoadString((&Known{Shared: &Shared{}}).Guarded(unstored([]byte("return redis.pcall(unpack(ARGV))")), rule).Body)
	if err != nil {
		t.Fatal(err)
	}
	return func(declared string, args ...string) bool {
		for name, list := range map[string][]string{"KEYS": {declared}, "ARGV": args} {
			table := l.NewTable()
			for _, text := range list {
				table.Append(lua.LString(text))
			}
			l.SetGlobal(name, table)
		}
		if err := l.CallByParam(lua.P{Fn: script, NRet: 1, Protect: true}); err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		defer l.Pop(1)
		return l.Get(-1).Type() == lua.LTTable
	}
}

// Each argument in turn gets another hash tag. The guard must refuse the command exactly if this argument is a key.
func TestGuardFindsTheKeysThatTheCommandTableFinds(t *testing.T) {
	requests := []string{
		"xread count k streams k k k k", "xreadgroup group streams k streams k k", "sort k limit k k by k get k store k",
		"georadius k k k k k store k storedist k", "georadiusbymember k k k k count k store k",
	}
	for cmd := range command.All() {
		for _, c := range append(slices.Collect(cmd.Subcommands()), cmd) {
			words := strings.Fields(strings.Replace(c.Name, "|", " ", 1))
			for len(words) < max(c.Arity, -c.Arity) || c.Arity < 0 && len(words) < 9 {
				words = append(words, "k")
			}
			for _, spec := range c.Keys {
				if spec.Find == command.FindNumKeys {
					words[spec.Begin+spec.Count] = "2"
				}
			}
			requests = append(requests, strings.Join(words, " "))
		}
	}
	refuses, keys := refuser(t, guardRule{HashTag: "{}"}), 0
	for _, request := range requests {
		for i, word := range strings.Fields(request) {
			words := strings.Fields(request)
			if word != "k" {
				continue
			}
			words[0], words[i] = strings.ToUpper(words[0]), "other"
			var args [][]byte
			for _, w := range words {
				args = append(args, []byte(w))
			}
			want := false
			if cmd := command.Lookup(args); cmd != nil {
				positions := cmd.KeyPositions(args)
				for at, ok := positions.Next(); ok; at, ok = positions.Next() {
					want = want || at == i
					keys++
				}
			}
			if got := refuses("{k}", words...); got != want {
				t.Errorf("%q: refused is %v", words, got)
			}
		}
	}
	if keys < 1000 {
		t.Errorf("only %d keys were tried", keys)
	}
}

func TestGuardAgreesWithTheRouterOnHashTagsAndRoutes(t *testing.T) {
	for _, tag := range []string{"{}", "", "$$", "[]", "%^", "ab", "-'", `\.`} {
		var pools []router.Pool
		for _, name := range []string{"one", "two"} {
			pools = append(pools, router.Pool{Name: name, HashTag: tag, Servers: []router.Server{{Name: "s", Weight: 1}}})
		}
		snapshot, err := router.New(1, pools, []router.Route{{Pool: "one"}, {Prefix: "r\n", Pool: "two"}, {Prefix: "r\nx", Pool: "two"}, {Prefix: "r\n'", Pool: "one"}})
		if err != nil {
			t.Fatal(err)
		}
		ends := tag + "{}"
		keys := strings.Split(strings.NewReplacer("<", ends[:1], ">", ends[1:2]).Replace("|t|<t>|x<t>y|<u>|<>t|<><t>|<<t>>|<t|t>|>t<t>|<t><u>|\x00<t>|r\n<t>|r\nx<t>|r\n'<t>"), "|")
		for _, declared := range keys {
			refuses := refuser(t, guardRule{HashTag: tag, Routes: Routes(snapshot.Borders(router.ByRoutes, []byte(declared)))})
			group := func(key string) string {
				return fmt.Sprint(snapshot.PoolOf(router.ByRoutes, []byte(key)).Name, snapshot.HashedPart(router.ByRoutes, []byte(key)))
			}
			for _, key := range keys {
				if got := refuses(declared, "get", key); got != (group(key) != group(declared)) {
					t.Errorf("hash tag %q: with %q, %q is refused: %v", tag, declared, key, got)
				}
			}
		}
	}
}

func TestGuardedScriptsStayWithinTheLimitsOfTheStore(t *testing.T) {
	k := &Known{Shared: &Shared{}}
	script := k.Keep([]byte("return redis.call('get', ARGV[1])"))
	first := k.Guarded(script, guardRule{})
	if k.Guarded(script, guardRule{}) != first || k.generated(script) {
		t.Error("the guard was built again, or the only script counts as generated")
	}
	for i := range maxScripts {
		k.Guarded(k.Keep(fmt.Appendf(nil, "return redis.call('get', '%d')", i)), guardRule{})
	}
	if again := k.Guarded(script, guardRule{}); again == first || again.Body != first.Body || k.store.recent.Len() > maxScripts {
		t.Errorf("the guard was not dropped and built again: %d scripts", k.store.recent.Len())
	}
	if !k.generated(k.Keep([]byte("return 1"))) || k.generated(k.Keep([]byte("return 1"))) {
		t.Error("a script counts as generated unless it is used again")
	}
}

// A guard only has the parts that its script needs. However the script reaches the server, it must get the guard's refusal.
func TestGuardCoversEveryWayToCallTheServer(t *testing.T) {
	for _, body := range []string{
		"return redis.pcall('get', 'other').err",
		"return server.pcall('get', 'other').err",
		"local r = redis local f = r.pcall return f('get', 'other').err",
		"return redis['p' .. 'call']('get', 'other').err",
		"return select(2, pcall(function() redis.call('get', 'other') end))",
		"return redis.sha1hex('') and redis.pcall('get', 'other').err",
	} {
		l := lua.NewState()
		defer l.Close()
		const globals = "local function one() return 1 end redis = {call = one, pcall = one, sha1hex = one} server = redis KEYS = {'own'}"
		if err := l.DoString(globals); err != nil {
			t.Fatal(err)
		}
		err := l.DoString(guarded(body, analyse(body), guardRule{Refuse: true}, ""))
		if got := l.Get(-1).String(); err != nil || !strings.Contains(got, "non local key") {
			t.Errorf("%q returns %q, %v", body, got, err)
		}
	}
}
