package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestGuessesLeadToTheRightCommand(t *testing.T) {
	for word, want := range map[string]string{
		"add": "ringmain servers add", "rebalance": "ringmain move", "snapshot": "ringmain backup", "validate": "ringmain check", "INFO": "ringmain status",
		"relaod": "Did you mean `ringmain reload`?", "Status": "`ringmain status`?", "fail": "`ringmain failover`?",
	} {
		if got := guess(word, Commands()); !strings.Contains(got, want) {
			t.Errorf("%s: %q", word, got)
		}
	}
	for _, word := range []string{"", "x", "nosuch", strings.Repeat("a", 1<<20)} {
		if got := guess(word, Commands()); got != "" {
			t.Errorf("%.20s: %q", word, got)
		}
	}
}

func TestGuessesNameCommandsAndAreNone(t *testing.T) {
	var names []string
	for _, g := range groups {
		names = append(names, strings.Fields(g.names)...)
	}
	taken := slices.Clone(names)
	for _, g := range guesses {
		for word := range strings.FieldsSeq(g.words) {
			if slices.Contains(taken, word) {
				t.Errorf("%s already has a meaning", word)
			}
			taken = append(taken, word)
		}
		for _, match := range regexp.MustCompile("`ringmain ([a-z]+)").FindAllStringSubmatch(g.advice, -1) {
			if !slices.Contains(names, match[1]) {
				t.Errorf("%s: there is no command %s", g.words, match[1])
			}
		}
	}
}
