package terms

import "strings"

// Literal splits a pattern before its first special character. All keys that match the pattern begin with prefix, and
// rest is the second part of the pattern.
func Literal(pattern string) (prefix, rest string) {
	var b strings.Builder
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '*', '?', '[':
			return b.String(), pattern[i:]
		case '\\':
			if i+1 < len(pattern) {
				i++
			}
		}
		b.WriteByte(pattern[i])
	}
	return b.String(), ""
}

// MayOverlap reports whether some keys may match both patterns. It only compares the parts of the patterns before
// their first special characters.
func MayOverlap(a, b string) bool {
	prefixA, restA := Literal(a)
	prefixB, restB := Literal(b)
	switch {
	case restA == "" && restB == "":
		return prefixA == prefixB
	case restA == "":
		return strings.HasPrefix(prefixA, prefixB)
	case restB == "":
		return strings.HasPrefix(prefixB, prefixA)
	}
	return strings.HasPrefix(prefixA, prefixB) || strings.HasPrefix(prefixB, prefixA)
}
