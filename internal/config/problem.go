package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/wording"
)

// Problem is an error or a warning about a configuration.
type Problem struct {
	// File is the name passed to Parse. It is empty if the configuration does not come from a file.
	File string
	// Line and Column begin at 1. They are 0 if the place is unknown.
	Line, Column int
	// Path is the path of the wrong value, such as pools.main.nodes[1].weight. It is empty if the
	// problem is about the whole file.
	Path string
	// Message says what is wrong. It usually shows the wrong value.
	Message string
}

// Error returns file:line:column: path: message, without the unknown parts.
func (p Problem) Error() string {
	var b strings.Builder
	b.WriteString(p.File)
	for _, n := range []int{p.Line, p.Column} {
		if n > 0 {
			fmt.Fprintf(&b, ":%d", n)
		}
	}
	if b.Len() > 0 {
		b.WriteString(": ")
	}
	if p.Path != "" {
		b.WriteString(p.Path + ": ")
	}
	b.WriteString(p.Message)
	return b.String()
}

// Problems is the error of Load, Parse and Validate. It has the errors in the order of the file, but at most maxProblems.
type Problems []Problem

// A file that is not a configuration at all can have any number of problems. Ringmain collects maxProblems of them, and
// shows maxProblemsShown.
const (
	maxProblems      = 1000
	maxProblemsShown = 50
)

// Error has one line for each of the first problems.
func (all Problems) Error() string {
	lines := make([]string, 0, min(len(all), maxProblemsShown+1))
	for i, p := range all {
		if i == maxProblemsShown {
			lines = append(lines, fmt.Sprintf("and %s%d more", all.atLeast(), len(all)-i))
			break
		}
		lines = append(lines, p.Error())
	}
	return strings.Join(lines, "\n")
}

// Count returns a text such as "2 errors".
func (all Problems) Count() string { return all.atLeast() + wording.Count(len(all), "error") }

func (all Problems) atLeast() string {
	if len(all) >= maxProblems {
		return "at least "
	}
	return ""
}

// add appends a problem, unless there are enough already.
func (all *Problems) add(p Problem) {
	if len(*all) < maxProblems {
		*all = append(*all, p)
	}
}

// varying matches the parts in which messages of one kind differ.
var varying = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\d+`)

// withoutRepeats sorts warnings, and keeps the first maxProblemsShown of each kind. The last of these counts the others.
func withoutRepeats(warnings []Problem) []Problem {
	sortProblems(warnings)
	var kept []Problem
	counts, last := map[string]int{}, map[string]int{} // by kind; last is an index in kept
	for _, w := range warnings {
		kind := varying.ReplaceAllString(w.Message, "")
		kind = kind[:min(len(kind), 24)]
		if counts[kind]++; counts[kind] <= maxProblemsShown {
			last[kind], kept = len(kept), append(kept, w)
		}
	}
	for kind, n := range counts {
		if n > maxProblemsShown {
			kept[last[kind]].Message += fmt.Sprintf(" (and %d more like this)", n-maxProblemsShown)
		}
	}
	return kept
}

// orNil sorts the problems and returns them as an error, or nil if there are none. Callers must not return an empty
// Problems themselves, because an error with this value is not equal to nil.
func (all Problems) orNil() error {
	if len(all) == 0 {
		return nil
	}
	sortProblems(all)
	return all
}

// sortProblems sorts problems by their lines and columns in the file.
func sortProblems(all []Problem) {
	slices.SortStableFunc(all, func(a, b Problem) int {
		return cmp.Or(a.Line-b.Line, a.Column-b.Column)
	})
}

// lineOf returns the line of the value at path. If this line is unknown, it returns the line of the smallest mapping or list
// that contains the value and has a known line. If there is none, it returns 0.
func (d *decoder) lineOf(path string) int {
	for path != "" {
		if line, ok := d.lines[path]; ok {
			return line
		}
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return 0
}

// pathInText matches the path of a value in a message, such as limits.memory.
var pathInText = regexp.MustCompile(`[a-z_]+(\[\d+\])?\.[a-zA-Z0-9_.\[\]-]+`)

// lineOfProblem returns the line of the value that p is about. If this value is not in the file, for example because it
// is missing, lineOfProblem returns the line of another value that the message mentions.
func (d *decoder) lineOfProblem(p Problem) int {
	line := d.lineOf(p.Path)
	for _, path := range pathInText.FindAllString(p.Message, -1) {
		if line == 0 {
			line = d.lineOf(path)
		}
	}
	return line
}

// gaveUp reports whether the file has so many errors, or such a basic one, that further errors are not reported.
func (d *decoder) gaveUp() bool {
	return len(d.problems) >= maxProblems || len(d.broken) > maxBroken || slices.Contains(d.broken, "")
}

// isUnreadable reports whether the decoder has failed to read the value at path, a part of this value, or a mapping or
// list that contains the value. In this case, further errors about the value could be wrong.
func (d *decoder) isUnreadable(path string) bool {
	if d.gaveUp() {
		return true
	}
	for _, b := range d.broken {
		if within(path, b) || within(b, path) {
			return true
		}
	}
	return false
}

// within reports whether the value at path is the value at outer, or a part of this value.
func within(path, outer string) bool {
	rest, ok := strings.CutPrefix(path, outer)
	return ok && (outer == "" || rest == "" || rest[0] == '.' || rest[0] == '[')
}

// join appends a key to a path. If the key has other characters than letters, digits, hyphens and underscores, join
// puts it in quotes.
func join(path, key string) string {
	if !isName(key) {
		key = strconv.Quote(clip(key))
	}
	if path == "" {
		return key
	}
	return path + "." + key
}
