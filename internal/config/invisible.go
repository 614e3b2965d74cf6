package config

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// lineSeparators end a line for some programs only.
const lineSeparators = "\v\f\u0085\u2028\u2029"

// unseenKind returns what r is if a reader cannot see it, or takes it for a space. Otherwise, it returns "". previous and
// next are its neighbours, or 0.
func unseenKind(previous, r, next rune) string {
	// Joiners and variation selectors are part of emoji, and of words in some scripts.
	shapes := func(r rune) bool { return r >= utf8.RuneSelf && unicode.In(r, unicode.L, unicode.M, unicode.S) }
	switch {
	case r >= ' ' && r <= '~', r == '\n':
		return ""
	case strings.ContainsRune(lineSeparators, r):
		return "an invisible line separator"
	case unicode.IsControl(r):
		return "a control character"
	case r == '\u00a0' || r == '\u202f':
		return "a no-break space"
	case unicode.Is(unicode.Zs, r) || r == '\u2800': // the blank of Braille
		return "an unusual space"
	case r == '\u200c' || r == '\u200d':
		if shapes(previous) && shapes(next) {
			return ""
		}
	case unicode.Is(unicode.Variation_Selector, r):
		if shapes(previous) || next == '\u20e3' { // a key cap
			return ""
		}
	case unicode.Is(unicode.Bidi_Control, r):
		return "an invisible direction mark"
	case r == '\ufffc' || r == '\U0001d159': // a placeholder for a picture, and a note without a head
	case !unicode.In(r, unicode.Cf, unicode.Co, unicode.Other_Default_Ignorable_Code_Point, unicode.Noncharacter_Code_Point):
		return ""
	}
	return "an invisible character"
}

// unseen describes the first character of text that a reader cannot see, as in "contains a no-break space (U+00A0) at the
// end". It returns "" if there is none. The result shows no other part of the text, which may be a password.
func unseen(text string) string {
	if c, found := firstUnseen(text); found {
		return c.clause + " " + c.place
	}
	return ""
}

// unseenCharacter describes a character that a reader cannot see.
type unseenCharacter struct {
	clause    string // such as "contains a no-break space (U+00A0)"
	place     string // such as "at the end"
	isControl bool   // a control character that separates no lines
}

// firstUnseen returns the first character of text that a reader cannot see.
func firstUnseen(text string) (_ unseenCharacter, found bool) {
	previous, position := rune(0), 0
	for i, r := range text {
		position++
		rest := text[i:]
		_, size := utf8.DecodeRuneInString(rest)
		next := rune(0)
		if rest = rest[size:]; rest != "" {
			next, _ = utf8.DecodeRuneInString(rest)
		}
		if kind := unseenKind(previous, r, next); kind != "" {
			place := fmt.Sprint("at position ", position)
			if rest == "" {
				place = "at the end"
			}
			isControl := unicode.IsControl(r) && !strings.ContainsRune(lineSeparators, r)
			return unseenCharacter{fmt.Sprintf("contains %s (%U)", kind, r), place, isControl}, true
		}
		previous = r
	}
	return unseenCharacter{}, false
}

// Unseen describes the first invisible character in the secret, as in "contains a no-break space (U+00A0) at the end". It
// returns "" if there is none.
func (s Secret) Unseen() string { return unseen(s.Reveal()) }

// noteUnseen returns the end of an error about a secret that has an invisible character, or "".
func noteUnseen(s Secret) string {
	if why := s.Unseen(); why != "" {
		return "; note that it " + why
	}
	return ""
}

// unseenInLine is like unseen for a line of YAML, in which tabs are nothing special.
func unseenInLine(line string) string { return unseen(strings.ReplaceAll(line, "\t", " ")) }

// explainUnseen adds the invisible character in the line of each problem to its message, if this names none yet. It can be
// anywhere: in a key, in the name of a variable, or between the parts of the syntax. s may be nil.
func (s *fileText) explainUnseen(problems Problems) {
	if s == nil || len(problems) == 0 {
		return
	}
	byLine, first := map[int]string{}, 0
	for i, line := range s.lines {
		if why := unseenInLine(line); why != "" && len(byLine) < maxProblems {
			byLine[i+1], first = why, cmp.Or(first, i+1)
		}
	}
	for i := range problems {
		p := &problems[i]
		n := p.Line
		if byLine[n] == "" && p.Path == "" && first < n { // the parser can notice a mistake much later
			n = first
		}
		if byLine[n] != "" && !strings.Contains(p.Message, "(U+") {
			p.Message += fmt.Sprintf("; note that line %d %s", n, byLine[n])
		}
	}
}

// blankAtEdge matches a text with an unusual space or an invisible character where the writer meant the blank around a value.
var blankAtEdge = regexp.MustCompile(`^[\p{Zs}\p{Cf}]|[\p{Zs}\p{Cf}](#|$)`)

// strayBlank returns an error for the first unquoted key or value below n that matches blankAtEdge. Web pages and word processors
// leave such characters, and YAML makes them a part of the text.
func strayBlank(n *yaml.Node) *Problem {
	if why := unseen(n.Value); why != "" && isUnquoted(n) && blankAtEdge.MatchString(n.Value) {
		return problemAt(n, "a key or value "+why+", probably from copying: replace it with an ordinary space or delete it, or put the text in quotes if it belongs there")
	}
	for _, child := range n.Content {
		if problem := strayBlank(child); problem != nil {
			return problem
		}
	}
	return nil
}
