package config

import (
	"errors"
	"fmt"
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

func TestHugeFilesGetAShortRefusal(t *testing.T) {
	const pool = "pools: {main: {nodes: ['h:1']}}\n"
	for name, c := range map[string]struct{ text, want string }{
		"a list as long as the file": {pool + "users: [" + strings.Repeat("a,", 400_000) + "]", "too many values"},
		"a long list":                {pool + "users: [" + strings.Repeat("a,", 5000) + "]", "users: must be at most 1000, are 5000"},
		"a long mapping":             {"pools: {" + numbered("p%d: 1, ", 2000) + "}", "pools: must be at most 64, are 2000"},
		"unknown keys":               {pool + numbered("k%d: 1\n", 2000), "and at least 950 more"},
		"repeated errors":            {"x-a: &a [" + strings.Repeat("a,", 1000) + "]\npools:\n" + numbered("  p%d: {nodes: *a }\n", 20), "and at least 950 more"},
		"repeated text":              {"x-a: &a " + strings.Repeat("a", 100_000) + "\n" + pool + "routes:\n" + strings.Repeat("- prefix: *a\n", 50), "repeat more than 4MiB of text"},
		"a long key above a list":    {strings.Repeat("a", 100_000) + ": [" + strings.Repeat("a,", 5000) + "]", "key that is too long"},
		"deep indentation":           {numbered("%[1]*[1]d:\n", 500), "nested too deeply"},
		"tags":                       {pool + "loops: " + strings.Repeat("!!int ", 5000) + "1", "nested too deeply"},
		"documents":                  {strings.Repeat("---\na\n", 5000), "only one YAML document"},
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
