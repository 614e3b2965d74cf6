package cli

import (
	"strings"
	"unicode"
)

// This file explains mistyped names of flags.

// flagHint returns the end of an error of package flag, or "".
func flagHint(err error) string {
	flag, undefined := strings.CutPrefix(err.Error(), "flag provided but not defined: ")
	if undefined && strings.ContainsFunc(flag, unicode.IsSpace) {
		return ": give the flag and its value as separate arguments, or join them with ="
	}
	return ""
}

// hasOddDash reports whether an argument is a flag whose hyphens a word processor has replaced, or hidden behind an invisible
// character.
func hasOddDash(argument string) bool {
	rest := strings.TrimLeftFunc(argument, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
	return strings.IndexAny(rest, "‐‑‒–—―−") == 0 || rest != argument && strings.HasPrefix(rest, "-")
}
