package config

import (
	"slices"
	"strings"
	"testing"
)

func TestPatternsThatCannotBeMeantAreWarnedOfInFilesAndVariables(t *testing.T) {
	t.Parallel()
	const variable, braces, bar = "has a variable", "braces and commas", "a | only matches itself"
	for typed, want := range map[string]string{
		"$APP:n:*": variable, "n:$app:*": variable, "n_$APP:*": variable, "%APP%:*": variable, "{{app}}:*": variable,
		"{a,b}:*": braces, "n:{a,b,c}:*": braces, "x:*,{a:*,b:*}": braces,
		"a:*|b:*": bar, "a*|b*|c*": bar, "(a|b):*": bar, "{a|b}:*": bar, "a|b:*": bar, "*:a|*:b": bar, "n:*$": "end with $",
		"{redisson}:*": "", "{a}:*,{b}:*": "", "n:{*}": "", "{n:*,*}:n": "", "n:{*,m:{a}": "", "app|n|*": "", "app|*|n": "", "app|*|n|*": "",
		"n:auth0|*": "", "Outer$Inner:*": "", `\$APP:*`: "", "?APP:*": "", "n:$*": "", "n:100%:*": "",
	} {
		patterns := TypedPatterns(typed)
		for _, list := range []string{"locks", "counters"} {
			in := Inline{Nodes: []string{"h:1"}, Quorum: []string{"q:1", "q:2", "q:3"}, Locks: patterns}
			if list == "counters" {
				in.Locks, in.Counters = nil, patterns
			}
			inline, err := in.Load()
			if err != nil {
				t.Fatalf("%s: %v", typed, err)
			}
			file, err := Parse("f", []byte(InlineText(inline)))
			if err != nil {
				t.Fatalf("%s: %v", typed, err)
			}
			for _, c := range []*Config{inline, file} {
				mistakes, others := c.PatternMistakes()
				if list == "counters" {
					mistakes, others = others, mistakes
				}
				if len(others) > 0 || len(mistakes) != min(1, len(want)) || want != "" && !strings.Contains(mistakes[0], want) {
					t.Errorf("%s in %s: the mistakes are %q and %q", typed, list, mistakes, others)
					continue
				}
				warnings := slices.DeleteFunc(slices.Clone(c.Warnings), func(w Problem) bool { return !strings.Contains(w.Path, list) })
				isHint := c == file && want == variable // a file has its own words for variables
				if want != "" && (len(warnings) != 1 || !isHint && warnings[0].Message != mistakes[0]) {
					t.Errorf("%s in %s: the warnings are %v", typed, list, c.Warnings)
				}
			}
		}
	}
}
