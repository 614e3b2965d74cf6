package scripts

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// The numbers of lines and entries are fixed, so that no line gets lost.
func TestKnownListIsComplete(t *testing.T) {
	lines := 0
	for line := range strings.Lines(known) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		lines++
		if len(fields) < 2 || len(fields[0]) != 40 && len(fields[0]) != 32 || strings.Trim(fields[0], "0123456789abcdef") != "" {
			t.Errorf("known.txt: invalid line %q", line)
		}
		if len(fields[0]) == 40 && len(fields) < 3 {
			t.Errorf("known.txt: %q does not name the clients that send it", line)
		}
	}
	if lines != len(byDigest)+len(byForm) {
		t.Errorf("known.txt has %d lines for %d digests and %d forms: there is a duplicate", lines, len(byDigest), len(byForm))
	}
	if len(byDigest) != 82 || len(byForm) != 56 || len(table) != 47 {
		t.Errorf("%d digests, %d forms, %d entries", len(byDigest), len(byForm), len(table))
	}
	used := map[*Entry]bool{}
	for digest, e := range byDigest {
		if e == nil {
			t.Errorf("known.txt: the entry of %s is not in the table", digest)
		}
		used[e] = true
	}
	for form, e := range byForm {
		if e == nil {
			t.Errorf("known.txt: the entry of %s is not in the table", form)
		}
		used[e] = true
	}
	for i := range table {
		if !used[&table[i]] {
			t.Errorf("known.txt has no digest for %s", table[i].id)
		}
	}
}

// Each line of partition.txt has the digests of equivalent scripts.
func TestEquivalentScriptsShareAnEntry(t *testing.T) {
	groups := 0
	group := map[*Entry]int{}
	for line := range strings.Lines(read(t, "testdata/partition.txt")) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		groups++
		digests := strings.Fields(line)
		first, ok := BySHA(digests[0])
		if !ok {
			t.Errorf("%s is not known", digests[0])
			continue
		}
		for _, d := range digests[1:] {
			if e, _ := BySHA(d); e != first {
				t.Errorf("%s is not %s, but %s is", d, first.id, digests[0])
			}
		}
		if other := group[first]; other != 0 && first.Class != Unsupported {
			t.Errorf("lines %d and %d have the same entry %s", other, groups, first.id)
		}
		group[first] = groups
	}
	if groups != 48 {
		t.Errorf("%d groups", groups)
	}
}

func TestEntriesHaveTheFieldsOfTheirClass(t *testing.T) {
	for _, e := range table {
		var none Reply
		if len(e.Libraries) == 0 {
			t.Errorf("%s: Libraries is empty", e.id)
		}
		if e.Class == Unsupported {
			if !strings.Contains(e.Why, "mode: owner") {
				t.Errorf("%s: Why names no alternative: %q", e.id, e.Why)
			}
			continue
		}
		takes := e.Class == Acquire || e.Class == AcquireOrExtend || e.Class == ExtendOrAcquire
		check := func(ok bool, what string) {
			t.Helper()
			if !ok {
				t.Errorf("%s: %s", e.id, what)
			}
		}
		check(e.Why == "", "Why is for unsupported scripts")
		check(e.OK != none && e.Other != none, "OK or Other is missing")
		check((e.Again != none) == (e.Class == AcquireOrExtend || e.Class == ExtendOrAcquire), "Again does not fit the class")
		check((e.Gone != none) == (e.Class == Release || e.Class == Extend || e.Class == Query || e.New != 0), "Gone does not fit the class")
		check((e.TTL != 0) == (takes || e.Class == Extend) && (e.TTL != 0) == (e.Unit != 0), "TTL or Unit does not fit the class")
		check(e.Token != 0 || e.OK.Shape == Holder, "Token is missing")
		check(e.Args == max(e.Token, e.TTL, e.Prefix, e.Adds, e.New), "Args is not the last position")
		check(e.Keys <= 1 && e.Keys >= 0, "Keys is out of range")
		check(!e.Each || e.Class == Release && e.Keys == 0, "Each does not fit the class")
		check(!e.Selects || !slices.Contains([]int{e.Token, e.TTL, e.Prefix, e.Adds, e.New}, 1), "the database is another argument, too")
		check(e.Prefix == 0 || takes, "Prefix does not fit the class")
		check(e.Adds == 0 || e.Class == Extend, "Adds does not fit the class")
	}
}

func TestDigestMustBeCompleteInAnyCase(t *testing.T) {
	const sha = "e950836ed1e694540c503ef9972b8de518044d3b"
	for _, known := range []string{sha, strings.ToUpper(sha)} {
		if e, ok := BySHA(known); !ok || e.id != "release/redsync" {
			t.Errorf("%s: %v %v", known, e, ok)
		}
	}
	for _, unknown := range []string{"", sha[:39], sha + "0", "f" + sha[1:], sha[:32]} {
		if e, ok := BySHA(unknown); ok {
			t.Errorf("%q: %v", unknown, e)
		}
	}
}

func TestDifferentLayoutsAreRecognised(t *testing.T) {
	for _, text := range []string{
		"if redis.call('get',KEYS[1])==ARGV[1]then return redis.call('del',KEYS[1])else return 0 end",
		"\uFEFFif (server.pcall(\"Get\", KEYS[1]) == ARGV[1]) then;\r\n return server.call('\\100el', KEYS[1]);\r\nelse return 0; end;",
		"--[==[ the lock's\n]] release ]==] if ((redis.call(\"GET\",KEYS[1]) == ARGV[1])) then -- ours\n return redis.call(\"DEL\",KEYS[1]) else return 0 end --[[]]",
	} {
		if e, ok := Recognise(text); !ok || e.id != "release" {
			t.Errorf("%q: %v %v", text, e, ok)
		}
	}
}

func TestSimilarScriptsAreNotRecognised(t *testing.T) {
	for _, text := range []string{
		"",
		"return 1",
		"if redis.call('get',KEYS[2])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end",
		"if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('DEL ',KEYS[1]) else return 0 end",
		// A local variable that hides a global one.
		"local KEYS = {'x'} if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end",
		"local redis = x if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end",
		"if x.redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end",
		"if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end end",
		"#!lua flags=no-writes\nif redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end",
		"if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end\x00",
		"if redis.call([[get]],KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end",
		"if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end --[[",
		"if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end '",
		"if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('pexpıre',KEYS[1],ARGV[2]) else return 0 end",
	} {
		if e, ok := Recognise(text); ok {
			t.Errorf("%q is recognised as %s", text, e.id)
		}
	}
}

// words returns the tokens with which the tests replace others: all tokens of the texts, and some more.
func words(all []sample) []token {
	vocabulary := []token{{name, "nil"}, {name, "false"}, {name, "other"}, {number, "3"}, {text, "SETEX"}, {text, "yes"}, {symbol, "<="}}
	for _, s := range all {
		tokens, _ := tokenise(s.text)
		for _, tk := range tokens {
			if !slices.Contains(vocabulary, tk) {
				vocabulary = append(vocabulary, tk)
			}
		}
	}
	return vocabulary
}

// toText converts tokens to text.
func toText(tokens []token) string {
	var out strings.Builder
	for _, tk := range tokens {
		if tk.kind == text {
			out.WriteByte('\'')
			for _, c := range []byte(tk.text) {
				if c < ' ' || c > '~' || c == '\'' || c == '\\' {
					fmt.Fprintf(&out, "\\%03d", c)
				} else {
					out.WriteByte(c)
				}
			}
			out.WriteByte('\'')
		} else {
			out.WriteString(tk.text)
		}
		out.WriteByte(' ')
	}
	return out.String()
}

// isAnotherKnownScript reports whether the change of a word results in another script of the same library. That is
// the case for rueidislock, whose scripts differ only in PX and PXAT.
func isAnotherKnownScript(from, to *Entry, was, is token) bool {
	word := func(t token) string { return strings.TrimSuffix(strings.ToUpper(t.text), "AT") }
	return strings.Contains(from.id, "rueidis") && strings.Contains(to.id, "rueidis") && word(was) == "PX" && word(is) == "PX"
}

// equivalent reports whether a script still does the same when another token replaces its token i.
func equivalent(tokens []token, i int, is token) bool {
	was := tokens[i]
	if was.kind == text {
		// Redis ignores the case of commands and options.
		return strings.EqualFold(was.text, is.text)
	}
	pair := func(a, b string) bool { return was.text == a && is.text == b || was.text == b && is.text == a }
	if pair("call", "pcall") || pair("redis", "server") {
		return true
	}
	// An unused loop variable may have any name that the loop's body does not use, or that of the second variable, which hides it.
	isFirst := i > 0 && tokens[i-1].is("for") && tokens[i+1].is(",")
	isSecond := i > 2 && tokens[i-3].is("for") && tokens[i+1].is("in")
	if !isFirst && !isSecond {
		return false
	}
	used := namesInLoop(tokens[i:])
	return !used[was.text] && (!used[is.text] || isFirst && is == tokens[i+2])
}

// namesInLoop returns the names other than fields between the first "do" and its "end". A name is false if the body declares it
// before it uses it.
func namesInLoop(tokens []token) map[string]bool {
	used := map[string]bool{}
	for i, depth := slices.Index(tokens, token{name, "do"})+1, 1; depth > 0; i++ {
		switch t := tokens[i]; {
		case t.is("do") || t.is("if"):
			depth++
		case t.is("end"):
			depth--
		case t.kind == name && !tokens[i-1].is("."):
			if _, seen := used[t.text]; !seen {
				used[t.text] = depth > 1 || !tokens[i-1].is("local")
			}
		}
	}
	return used
}

func TestAScriptWithOneWordChangedIsRefused(t *testing.T) {
	all := samples(t)
	vocabulary := words(all)
	mutants := 0
	done := map[string]bool{}
	for _, s := range all {
		tokens, _ := tokenise(s.text)
		// Different layouts need not be tested again.
		wording := strings.ToUpper(toText(tokens))
		if done[wording] {
			continue
		}
		done[wording] = true
		from, _ := Recognise(s.text)
		try := func(mutant []token, allowed func(to *Entry) bool) {
			mutants++
			if to, ok := Recognise(toText(mutant)); ok && !allowed(to) {
				t.Errorf("%s: recognised as %s: %s", from.id, to.id, toText(mutant))
			}
		}
		for i, was := range tokens {
			isSemicolon := func(to *Entry) bool { return was.is(";") && to == from } // then the script does the same
			try(slices.Delete(slices.Clone(tokens), i, i+1), isSemicolon)
			try(slices.Insert(slices.Clone(tokens), i, was), isSemicolon)
			if i > 0 && tokens[i-1] != was {
				swapped := slices.Clone(tokens)
				swapped[i-1], swapped[i] = was, tokens[i-1]
				try(swapped, func(to *Entry) bool { return (was.is(";") || tokens[i-1].is(";")) && to == from })
			}
			for _, is := range vocabulary {
				if is == was || is.kind != was.kind {
					continue
				}
				mutant := slices.Clone(tokens)
				mutant[i] = is
				try(mutant, func(to *Entry) bool {
					return to == from && equivalent(tokens, i, is) || isAnotherKnownScript(from, to, was, is)
				})
			}
		}
	}
	if mutants < 10_000 || tier.IsAll() && mutants < 50_000 {
		t.Errorf("only %d mutants", mutants)
	}
}

func TestRecogniseTakesLinearTime(t *testing.T) {
	for _, piece := range []string{"(", "if (", "\\", "'\\", "--[[", "[", "local a ", "for ", "function ", "1.", "-", "redis.", "a,", "if ((a)) then ", "f(", "x={", "local a=KEYS[1] ", "local function f() "} {
		text := strings.Repeat(piece, maxText/len(piece))
		start := time.Now()
		for range 20 {
			Recognise(text)
		}
		if spent := time.Since(start); tier.IsTorture() && spent > 2*time.Second {
			t.Errorf("%q repeated: %v for 20 texts", piece, spent)
		}
	}
	if _, ok := Recognise(strings.Repeat(" ", maxText) + release("KEYS[1]", "ARGV[1]")); ok {
		t.Error("a text over the limit is recognised")
	}
}

// FuzzRecognise looks for scripts that are recognised wrongly. It also checks that the normal form does not depend on
// the layout.
func FuzzRecognise(f *testing.F) {
	for _, s := range samples(f) {
		f.Add(s.text)
	}
	f.Add("--[==[ ]==] x='\\065\\z' .. 0x1e+5 ~= ...")
	f.Fuzz(func(t *testing.T, src string) {
		tokens, err := tokenise(src)
		if err != nil {
			return
		}
		if again, err := tokenise(toText(tokens)); err == nil {
			first, _ := normal(tokens) // "" if it is no script
			if second, _ := normal(again); first != second {
				t.Fatalf("%q\nand\n%q", first, second)
			}
		}
		e, ok := Recognise(src)
		if !ok {
			return
		}
		if e == nil {
			t.Fatal("recognised as nothing")
		}
		if form, _ := fingerprint(src); byForm[form] != e {
			t.Fatalf("recognised as %s by its digest, not by its form", e.id)
		}
	})
}
