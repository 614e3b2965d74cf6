package cli

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"

	"ringmain/internal/config"
)

// This file explains mistyped names of flags and variables.

// misspeltVariables returns a note for each environment variable whose name nearly is one of variables. Such a mistake would
// otherwise go unnoticed, because each of them is optional.
func misspeltVariables() (notes []string) {
	const prefix = "RINGMAIN_"
	letters := func(name string) string {
		name = strings.Map(func(r rune) rune {
			if !unicode.IsLetter(r) {
				return -1
			}
			return unicode.ToUpper(r)
		}, name)
		name = strings.Replace(name, "CLIENT", "", 1)
		return strings.TrimSuffix(strings.TrimPrefix(name, "EXPORT"), "S")
	}
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		i := slices.IndexFunc(variables, func(known string) bool { return letters(known) == letters(name) })
		if rest, isOurs := strings.CutPrefix(name, prefix); i < 0 && isOurs && name != remoteVariable {
			i = slices.IndexFunc(variables, func(known string) bool { return config.Misspells(rest, strings.ToLower(known[len(prefix):])) })
		}
		// A variable is in use if the right one is made from it.
		if i >= 0 && !slices.Contains(variables, name) && !strings.Contains(","+os.Getenv(variables[i])+",", ","+value+",") {
			notes = append(notes, fmt.Sprintf("the variable %+q is not used: write %s", name, variables[i]))
		}
	}
	return notes
}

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
