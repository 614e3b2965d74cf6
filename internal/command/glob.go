package command

import (
	"bytes"
	"strings"
)

// MatchGlob reports whether s matches a pattern of KEYS, SCAN, CONFIG GET or COMMAND LIST. In a
// pattern, * matches any text, ? matches any byte, and [a-z] and [^a-z] match one byte of a class.
// After \, the next byte has no special meaning. If nocase is set, MatchGlob ignores the case of
// ASCII letters. The time is at most proportional to the length of s multiplied by the length of
// the pattern.
//
// In some special cases, MatchGlob does the same as Redis. If a class has no ], it extends to the
// end of the pattern. An empty class matches nothing. A range such as z-a is the same as a-z. In a
// class, nocase does not apply to a byte after \.
func MatchGlob(pattern, s []byte, nocase bool) bool {
	// If a byte does not match, let the last * match one more byte of s, and compare the rest of the
	// pattern again. Earlier asterisks never have to match more bytes: the pattern before the last *
	// already matches the shortest possible part of s.
	var afterStar, restS []byte
	star := false
	for {
		if len(pattern) > 0 && pattern[0] == '*' {
			pattern = pattern[1:]
			if len(pattern) == 0 {
				return true
			}
			afterStar, restS, star = pattern, s, true
			continue
		}
		if len(s) == 0 {
			// All of s is used up, so only an empty rest of the pattern matches. It would not help if the
			// last * matched more bytes, because then even less of s would remain for the rest of the
			// pattern.
			return len(pattern) == 0
		}
		if len(pattern) > 0 {
			if n := matchOne(pattern, s[0], nocase); n > 0 {
				pattern, s = pattern[n:], s[1:]
				continue
			}
		}
		if !star || len(restS) == 0 {
			return false
		}
		restS = restS[1:]
		pattern, s = afterStar, restS
	}
}

// Glob is a pattern with the same syntax as in MatchGlob. If there are many keys, Glob.Matches is
// faster than MatchGlob: it first compares the prefix, which is the text before the first *, ? or
// [, and then searches for the longest later text. Most keys lack one of them. A Glob is immutable, so
// several goroutines can use it at the same time.
type Glob struct{ prefix, rest, inner []byte }

// NewGlob converts a pattern to a Glob.
func NewGlob(pattern string) Glob {
	var g Glob
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '*', '?', '[':
			g.rest, g.inner = []byte(pattern[i:]), longestText(pattern[i:])
			return g
		case '\\':
			if i+1 < len(pattern) {
				i++
			}
		}
		g.prefix = append(g.prefix, pattern[i])
	}
	return g
}

// longestText returns the longest part of a pattern that only matches itself, before any class or escape. It is nil if there is none.
func longestText(pattern string) (longest []byte) {
	if i := strings.IndexAny(pattern, `[\`); i >= 0 {
		pattern = pattern[:i]
	}
	for text := range strings.FieldsFuncSeq(pattern, func(r rune) bool { return r == '*' || r == '?' }) {
		if len(text) > len(longest) {
			longest = []byte(text)
		}
	}
	return longest
}

// Prefix returns a text with which all matching keys begin.
func (g Glob) Prefix() string { return string(g.prefix) }

// Matches reports whether s matches the pattern. It is case-sensitive.
func (g Glob) Matches(s []byte) bool {
	return bytes.HasPrefix(s, g.prefix) && (g.inner == nil || bytes.Contains(s, g.inner)) && MatchGlob(g.rest, s[len(g.prefix):], false)
}

// matchOne compares the byte b with the first element of a pattern, for example a letter or a
// class. The pattern must not be empty, and must not begin with *. If b matches, matchOne returns
// the length of this element in the pattern. Otherwise, it returns 0.
func matchOne(pattern []byte, b byte, nocase bool) int {
	switch {
	case pattern[0] == '?':
		return 1
	case pattern[0] == '[':
		n, in := matchClass(pattern, b, nocase)
		if !in {
			return 0
		}
		return n
	case pattern[0] == '\\' && len(pattern) > 1:
		if !sameByte(pattern[1], b, nocase) {
			return 0
		}
		return 2
	case sameByte(pattern[0], b, nocase):
		return 1
	}
	return 0
}

// matchClass reports whether b matches the class at the beginning of a pattern, such as [a-z]. The
// result n is the length of the class in the pattern.
func matchClass(pattern []byte, b byte, nocase bool) (n int, in bool) {
	n = 1
	not := len(pattern) > 1 && pattern[1] == '^'
	if not {
		n = 2
	}
	for ; n < len(pattern) && pattern[n] != ']'; n++ {
		remaining := len(pattern) - n
		switch {
		case pattern[n] == '\\' && remaining > 1:
			n++
			in = in || pattern[n] == b
		case remaining > 2 && pattern[n+1] == '-':
			in = in || inRange(b, pattern[n], pattern[n+2], nocase)
			n += 2
		default:
			in = in || sameByte(pattern[n], b, nocase)
		}
	}
	return min(n+1, len(pattern)), in != not
}

// inRange reports whether the byte b is in a range, such as a-z.
func inRange(b, from, to byte, nocase bool) bool {
	if from > to {
		from, to = to, from
	}
	if nocase {
		b, from, to = lower(b), lower(from), lower(to)
	}
	return from <= b && b <= to
}

func sameByte(a, b byte, nocase bool) bool { return a == b || nocase && lower(a) == lower(b) }

func lower(b byte) byte {
	if 'A' <= b && b <= 'Z' {
		b |= caseBit
	}
	return b
}
