package cli

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"ringmain/internal/config"
)

// This file finds the environment variables whose settings would be dropped. Each is optional, so nothing else would show the mistake.

// unusedVariable is a variable that is misspelt, or that a file overrules.
type unusedVariable struct {
	name string
	// text has the cause and the cure.
	text string
}

// ignoredVariable returns the unusedVariable for one that has no effect beside a file.
func ignoredVariable(name, path string) unusedVariable {
	return unusedVariable{name, fmt.Sprintf("%s is not used, because the configuration is in %s: write the setting there, and unset it", name, path)}
}

// ofService matches the variables that Kubernetes makes for a Service.
var ofService = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_\w+)?)$`)

// misspeltVariables returns those whose names nearly are Ringmain's.
func misspeltVariables() (list []unusedVariable) {
	const prefix = "RINGMAIN_"
	known := append([]string{config.AcceptVariable, config.MayForgetVariable}, variables...)
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if slices.Contains(known, name) || ofService.MatchString(name) {
			continue
		}
		i := slices.IndexFunc(known, func(right string) bool { return letters(right) == letters(name) })
		if first, rest, _ := strings.Cut(name, "_"); i < 0 && config.Misspells(first, "ringmain") && name != remoteVariable {
			i = slices.IndexFunc(known, func(right string) bool { return resembles(rest, right[len(prefix):]) })
		}
		if i >= 0 && !isIngredient(value, known[i]) {
			list = append(list, unusedVariable{name, fmt.Sprintf("the variable %+q is not used: write %s", name, known[i])})
		}
	}
	return list
}

// resembles reports whether the end of a variable's name has a slip, or is a long beginning of the right one.
func resembles(typed, right string) bool {
	return config.Misspells(typed, strings.ToLower(right)) || len(typed) > 8 && strings.HasPrefix(right, typed) || typed == "SERVERS" && right == "NODES"
}

// letters returns what is left of a variable's name without the usual slips.
func letters(name string) string {
	name = strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) {
			return -1
		}
		return unicode.ToUpper(r)
	}, name)
	name = strings.Replace(name, "CLIENT", "", 1)
	return strings.TrimSuffix(strings.TrimPrefix(name, "EXPORT"), "S")
}

// isIngredient reports whether the variable with the right name is made from a value, or the servers' URLs have it as their password.
func isIngredient(value, right string) bool {
	return strings.Contains(","+os.Getenv(right)+",", ","+value+",") ||
		right == config.ClientPasswordVariable && strings.Contains(os.Getenv("RINGMAIN_NODES")+os.Getenv("RINGMAIN_QUORUM"), ":"+value+"@")
}

// mentions reports whether the text of a file names a variable outside its comments.
func mentions(text, name string) bool {
	return regexp.MustCompile(`(?m)^([^#\n]|\S#)*?(^|[^\w#\n])` + regexp.QuoteMeta(strings.ToValidUTF8(name, "?")) + `(\W|$)`).MatchString(text)
}

// annotate adds what is not used to a configuration. text is that of its file, which may read some variables itself.
func (s *Source) annotate(cfg *config.Config, text string) {
	cfg.Notes = append(cfg.Notes, s.notes...)
	for _, v := range s.unused {
		switch {
		case mentions(text, v.name):
		case cfg.Accepts(config.UnusedVariables):
			cfg.Notes = append(cfg.Notes, v.text)
		default:
			cfg.Refusals = append(cfg.Refusals, config.Problem{Message: v.text + ", or " + config.HowToAccept(config.UnusedVariables)})
		}
	}
}

// allNotes returns all that is not used, for a command without a configuration.
func (s *Source) allNotes() []string {
	var notes []string
	for _, v := range s.unused {
		notes = append(notes, v.text)
	}
	return append(notes, s.notes...)
}
