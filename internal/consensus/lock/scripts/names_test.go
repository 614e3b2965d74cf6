package scripts

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// release returns a known script in which key and token stand for KEYS[1] and ARGV[1].
func release(key, token string) string {
	return fmt.Sprintf(" if redis.call('get', %s) == %s then return redis.call('del', %[1]s) end return 0", key, token)
}

func TestVariablesMayNameKeysAndArguments(t *testing.T) {
	for what, text := range map[string]string{
		"one by one":          "local k = KEYS[1] local t = ARGV[1]" + release("k", "t"),
		"together":            "local t, k = ARGV[1], KEYS[1];" + release("k", "t"),
		"only one":            "local t = ARGV[1]" + release("KEYS[1]", "t"),
		"one that is unused":  "local ttl = ARGV[2]" + release("KEYS[1]", "ARGV[1]"),
		"a second name":       "local a = KEYS[1] local k = a" + release("k", "ARGV[1]"),
		"a hidden one":        "local k = ARGV[1] local k = KEYS[1]" + release("k", "ARGV[1]"),
		"exchanged":           "local k, t = ARGV[1], KEYS[1] local k, t = t, k" + release("k", "t"),
		"named like a field":  "local call = KEYS[1]" + release("call", "ARGV[1]"),
		"named like a global": "local ARGV, KEYS = KEYS[1], ARGV[1]" + release("ARGV", "KEYS"),
		"named like its own":  "local KEYS = KEYS[1]" + release("KEYS", "ARGV[1]"),
		"in a block":          "local k = ARGV[1] if redis.call('get', KEYS[1]) == k then local k = KEYS[1] return redis.call('del', k) end return 0",
	} {
		if e, ok := Recognise(text); !ok || e.id != "release/flat" {
			t.Errorf("%s: not recognised: %s", what, text)
		}
	}
}

func TestVariablesThatChangeTheMeaningAreRefused(t *testing.T) {
	const names = "local k = KEYS[1] local t = ARGV[1] "
	plain := release("KEYS[1]", "ARGV[1]")
	for what, text := range map[string]string{
		"swapped uses":          names + release("t", "k"),
		"swapped values":        "local k, t = ARGV[1], KEYS[1]" + release("k", "t"),
		"another argument":      "local k, t = KEYS[1], ARGV[2]" + release("k", "t"),
		"hidden":                names + "local t = ARGV[2]" + release("k", "t"),
		"assigned":              names + "t = ARGV[2]" + release("k", "t"),
		"a changed table":       names + "ARGV[1] = 'x'" + release("k", "t"),
		"before its scope":      "if redis.call('get', k) == ARGV[1] then local k = KEYS[1] return redis.call('del', k) end return 0",
		"in its own statement":  "local a, k = KEYS[1], a" + release("k", "ARGV[1]"),
		"hides redis":           "local redis = KEYS[1]" + release("redis", "ARGV[1]"),
		"hides server":          "local server = KEYS[1]" + strings.ReplaceAll(plain, "redis", "server"),
		"hides ARGV":            "local ARGV = KEYS[1]" + release("ARGV", "ARGV[1]"),
		"of a hidden table":     "local ARGV = KEYS[1] local t = ARGV[1]" + release("ARGV", "t"),
		"without a value":       "local k, t = KEYS[1]" + release("k", "t"),
		"a value too many":      "local k = KEYS[1], redis.call('flushall')" + plain,
		"a call beside it":      "local k, x = KEYS[1], redis.call('flushall')" + plain,
		"more than an element":  "local x = ARGV[9] .. 'x'" + plain,
		"of another table":      "local x = missing[1]" + plain,
		"a variable index":      "local x = ARGV[missing]" + plain,
		"a malformed index":     "local x = ARGV[1x]" + plain,
		"after the return":      plain + " local k = KEYS[1]",
		"inside a statement":    strings.Replace(plain, "return redis", "return local k = KEYS[1] redis", 1),
		"more than Lua permits": "local a = KEYS[1] local " + strings.Repeat("b, ", 200) + "b = " + strings.Repeat("a, ", 200) + "a" + plain,
	} {
		if e, ok := Recognise(text); ok {
			t.Errorf("%s: recognised as %s: %s", what, e.id, text)
		}
	}
}

// The pairs need not be known scripts, so these rules also hold for those that are added later.
func TestNormalFormFollowsTheScopesOfLua(t *testing.T) {
	for _, c := range []struct {
		what, a, b string
		same       bool
	}{
		{"an assigned variable", "local n = ARGV[2] n = 1 return n", "local n = ARGV[2] n = 1 return ARGV[2]", false},
		{"the second target", "local n = ARGV[2] x, n = 1, 2 return n", "local n = ARGV[2] x, n = 1, 2 return ARGV[2]", false},
		{"a copy of an assigned variable", "local n = ARGV[2] local m = n n = 1 return m", "local n = ARGV[2] n = 1 return n", false},
		{"a variable without a value", "local k, x = KEYS[1] return k", "return KEYS[1]", false},
		{"two variables", "local a, b = f() return a - b", "local a, b = f() return b - a", false},
		{"the end of a block", "if x then local k = KEYS[1] end return k", "if x then end return KEYS[1]", false},
		{"another branch", "if x then local k = KEYS[1] else return k end", "if x then else return KEYS[1] end", false},
		{"the end of a loop", "for a in f() do end return a", "for b in f() do end return b", false},
		{"the head of a loop", "for a in f(a) do end", "for b in f(b) do end", false},
		{"a variable in its own value", "local a = f(a)", "local b = f(b)", false},
		{"a function in its own body", "local function a() a() end", "local function b() b() end", true},
		{"a parameter", "local k = KEYS[1] local function f(k) return k end", "local function f(p) return p end", true},
		{"a loop variable", "local k = KEYS[1] for k in f() do g(k) end", "for i in f() do g(i) end", true},
		{"two loops", "for a in f() do g(a) end for a in f() do g(a) end", "for a in f() do g(a) end for b in f() do g(b) end", true},
		{"the key of a table", "local ok = f() return {ok = ok}", "local err = f() return {err = err}", false},
		{"the value in a table", "local ok = ARGV[1] return {ok = ok}", "return {ok = ARGV[1]}", true},
		{"a field", "local a = f() return a.a", "local b = f() return b.b", false},
		{"a method", "local a = f() return a:a()", "local b = f() return b:b()", false},
		{"the case of a value", "return ARGV[3] == 'yes'", "return ARGV[3] == 'YES'", false},
		{"a further variable", "local a = f() return a", "local a = f() local b return a", false},
		{"a global for a local", "local a = f() return a", "local a = f() return b", false},
		{"the order of calls", "local a = f() g() return a", "g() return f()", false},
	} {
		a, errA := fingerprint(c.a)
		b, errB := fingerprint(c.b)
		if errA != nil || errB != nil || (a == b) != c.same {
			t.Errorf("%s: same is %t (%v, %v):\n%s\n%s", c.what, a == b, errA, errB, c.a, c.b)
		}
	}
}

func TestTextAfterTheLastStatementIsNoScript(t *testing.T) {
	for _, text := range []string{"return 0 return 1", "f() end", "return 0 local k = KEYS[1]"} {
		if _, err := fingerprint(text); err == nil {
			t.Errorf("%q has a normal form", text)
		}
	}
}

// declaredNames returns the names of a known script's variables. It does without the package's parser.
func declaredNames(tokens []token) (names []string) {
	inList := false
	for i, t := range tokens {
		switch {
		case t.is("local") || t.is("for") || t.is("function"):
			inList = true
		case inList && t.kind == name:
			names = append(names, t.text)
			inList = i+1 < len(tokens) && (tokens[i+1].is(",") || tokens[i-1].is("function"))
		case !t.is(",") && !t.is("("):
			inList = false
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// disguised returns a script whose variables have exchanged their names, and in which new ones name some keys and arguments.
func disguised(tokens []token, rng *rand.Rand) []token {
	names := declaredNames(tokens)
	others := append(slices.Clone(names), "x1", "x2", "x3")
	rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	var head, body []token
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		if at := slices.Index(names, t.text); at >= 0 && t.kind == name && !isField(tokens, i) {
			t.text = others[at]
		} else if (t.is("KEYS") || t.is("ARGV")) && i+3 < len(tokens) && tokens[i+1].is("[") && tokens[i+2].kind == number && rng.IntN(2) == 0 {
			t.text = fmt.Sprint("alias", i)
			head = slices.Concat(head, []token{{name, "local"}, t, {symbol, "="}}, tokens[i:i+4])
			i += 3
		}
		body = append(body, t)
	}
	return append(head, body...)
}

// FuzzVariables disguises a known script, which must stay known. Then it swaps the values of two of the new variables, which must
// make it another script.
func FuzzVariables(f *testing.F) {
	all := samples(f)
	for i := range 10 * len(all) {
		f.Add(uint(i), uint64(i))
	}
	f.Fuzz(func(t *testing.T, which uint, seed uint64) {
		s, rng := all[which%uint(len(all))], rand.New(rand.NewPCG(seed, 0))
		tokens, _ := tokenise(s.text)
		tokens = disguised(tokens, rng)
		if e, ok := Recognise(toText(tokens)); !ok || e.id != s.id {
			t.Fatalf("%s is recognised as %+v: %s", s.id, e, toText(tokens))
		}
		const length = 7 // of "local a = KEYS [ 1 ]"
		var values [][]token
		for i := 0; strings.HasPrefix(tokens[i+1].text, "alias"); i += length {
			values = append(values, tokens[i+3:i+length])
		}
		if len(values) < 2 {
			return
		}
		a, b := values[rng.IntN(len(values))], values[rng.IntN(len(values))]
		if slices.Equal(a, b) {
			return
		}
		for i := range a {
			a[i], b[i] = b[i], a[i]
		}
		if e, ok := Recognise(toText(tokens)); ok && e.id == s.id {
			t.Fatalf("with swapped variables, %s is still recognised: %s", s.id, toText(tokens))
		}
	})
}
