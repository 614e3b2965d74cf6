// Package wording formats counts, sizes, lists and sentences for messages to people.
package wording

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/docker/go-units"
)

// Count returns a number with its noun, such as "1 server" or "2 servers". thing is the singular. Its plural must end in s.
func Count(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// Size returns a number of bytes as text, such as 1.5 MiB.
func Size(bytes int64) string {
	return units.CustomSize("%.1f %s", float64(bytes)/units.KiB, units.KiB, []string{"KiB", "MiB", "GiB"})
}

// Enumerate joins names, as in "a, b and c" or "a, b and 7 more". names must not be empty.
func Enumerate(names []string) string {
	const shown = 3
	switch n := len(names); {
	case n == 1:
		return names[0]
	case n > shown:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown-1], ", "), n-shown+1)
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}

// Sentence gives a clause a capital letter and a full stop. It must not begin with a name.
func Sentence(clause string) string {
	if clause == "" {
		return ""
	}
	first, size := utf8.DecodeRuneInString(clause)
	return string(unicode.ToUpper(first)) + strings.TrimRight(clause[size:], ".: ") + "."
}
