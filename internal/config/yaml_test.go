package config

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
)

// numbered repeats a format with the numbers from 0 to n-1.
func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func TestUnquotedTextsStayAsTheyAreWritten(t *testing.T) {
	for _, text := range []string{"0123", "0x1F", "0o7", "1_000", "1e3", "1.10", "+1", ".inf", ".NaN", "yes", "No", "TRUE", "2001-01-02", "1:30", "=", "<<", "a?b", ":a", "a#b"} {
		for _, auth := range []string{"{password: " + text + "}", "\n      password: " + text} {
			if got := mustParse(t, "pools:\n  main:\n    nodes: [h:1]\n    auth: "+auth+"\n").Pools["main"].Auth.Password.Reveal(); got != text {
				t.Errorf("%q became %q", auth, got)
			}
		}
	}
}

func TestURLsNeedNoQuotesInsideBrackets(t *testing.T) {
	const url = "redis://u:p@h:1/2?protocol=2&dial_timeout=1s"
	got, want := mustParse(t, "pools: {main: {nodes: ["+url+"]}}"), mustParse(t, "pools: {main: {nodes: ['"+url+"']}}")
	if !reflect.DeepEqual(got, want) || got.Pools["main"].Database != 2 {
		t.Errorf("got %+v", got.Pools["main"])
	}
}

func TestPrefixesNeedNoQuotesInsideBrackets(t *testing.T) {
	const pools = "pools: {a: {embedded: 2, spread: [%s], hash_tag:%s}, b: {nodes: [h:1], auth: {password: %s}}}\nroutes: [{prefix: %s, pool: a}, {pool: a, prefix: %s}, {pool: b}]\n"
	got := mustParse(t, fmt.Sprintf(pools, "x:, y:", "", `'p:,:]:}'`, "x:", "y:"))
	want := mustParse(t, fmt.Sprintf(pools, `"x:", "y:"`, " null", `"p\x3a,\x3a]\x3a}"`, `"x:"`, `"y:"`))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestEmptyDocumentsAreIgnored(t *testing.T) {
	if c := mustParse(t, "---\n# x\n---\nlimits: {clients: 5}\npools: {main: {embedded: 1}}\n---\n"); c.Limits.Clients != 5 {
		t.Errorf("got %+v", c.Limits)
	}
}

func TestHugeFilesGetAShortRefusal(t *testing.T) {
	const pool = "pools: {main: {nodes: ['h:1']}}\n"
	for name, c := range map[string]struct{ text, want string }{
		"a list as long as the file":   {pool + "users: [" + strings.Repeat("a,", 400_000) + "]", "too many values"},
		"a long list":                  {pool + "users: [" + strings.Repeat("a,", 5000) + "]", "users: must be at most 1000, are 5000"},
		"a long mapping":               {"pools: {" + numbered("p%d: 1, ", 2000) + "}", "pools: must be at most 64, are 2000"},
		"unknown keys":                 {pool + numbered("k%d: 1\n", 2000), "and at least 950 more"},
		"repeated errors":              {"x-a: &a [" + strings.Repeat("a,", 1000) + "]\npools:\n" + numbered("  p%d: {nodes: *a }\n", 20), "and at least 950 more"},
		"repeated text":                {"x-a: &a " + strings.Repeat("a", 100_000) + "\n" + pool + "routes:\n" + strings.Repeat("- prefix: *a\n", 50), "repeat more than 4MiB"},
		"a long key above a list":      {strings.Repeat("a", 100_000) + ": [" + strings.Repeat("a,", 5000) + "]", "unknown key"},
		"deep indentation":             {numbered("%[1]*[1]d:\n", 500), "nested too deeply"},
		"an alias bomb":                {"x-0: &a [a]\n" + numbered("x-a%d: &b [*a, *a, *a]\nx-b%[1]d: &a [*b, *b, *b]\n", 50) + pool, "repeat more than 4MiB"},
		"a mapping that merges itself": {"pools: &a {<<: *a}", "inside the value of its own anchor"},
		"directives":                   {numbered("%%TAG !a%d! b\n", 50_000) + "---\n" + pool, "f:1: %TAG is not allowed"},
		"documents":                    {strings.Repeat("---\na\n", 5000), "only one YAML document"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Parse("f", []byte(c.text))
		runtime.ReadMemStats(&after)
		var problems Problems
		if !errors.As(err, &problems) || len(problems) > 1000 || !strings.Contains(err.Error(), c.want) || len(err.Error()) > 32<<10 {
			t.Errorf("%s: %d errors: %.200v", name, len(problems), err)
		}
		if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; mib > 150 {
			t.Errorf("%s: %d MiB were allocated", name, mib)
		}
	}
}

func TestRepeatedWarningsAreCountedAndHideNoOthers(t *testing.T) {
	c := mustParse(t, "pools: {main: {nodes: ['h:1']}}\nusers:\n"+numbered("- {name: u%d, password: p, access: read, key_prefix: 'u:'}\n", 200)+
		"routes:\n"+numbered("- {prefix: 'u:%d', pool: main}\n", 200)+"- {prefix: 'a\u200b', pool: main}\n- {pool: main}\n")
	if got := fmt.Sprint(asErrors(c.Warnings)); len(c.Warnings) > 110 || !strings.Contains(got, "(and 150 more like this)") || !strings.Contains(got, "U+200B") {
		t.Errorf("%d warnings: %.200s", len(c.Warnings), got)
	}
}

func TestImportOfHugeFilesSaysLittle(t *testing.T) {
	const pool = "a:\n  listen: 127.0.0.1:1\n  redis: true\n"
	var problems Problems
	if _, err := ImportNutcracker("f", []byte(pool+"  servers:\n"+strings.Repeat("  - a\n", 5000)), false); !errors.As(err, &problems) || len(problems) > 1 {
		t.Errorf("%d errors: %.200v", len(problems), err)
	}
	if imported, err := ImportNutcracker("f", []byte(pool+"  servers: ['h:1:1']\n"+numbered("  k%d: 1\n", 500)), false); err != nil || len(imported.Notes) > 60 {
		t.Errorf("too many notes, or %v", err)
	}
}
