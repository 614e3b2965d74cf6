package config

import (
	"strings"
	"unicode"
)

// isInvisible reports whether r is a character without width that has no meaning in a configuration, such as a
// zero-width space or a direction mark. It returns false for the joiners within emoji, because these have a meaning.
func isInvisible(r rune) bool {
	return unicode.Is(unicode.Cf, r) && r != '\u200c' && r != '\u200d'
}

// isOddBlank reports whether r looks like a space, but YAML does not accept it as a space.
func isOddBlank(r rune) bool { return r != ' ' && unicode.Is(unicode.Zs, r) }

// plainBlanks repairs text that was copied from web pages and word processors. Such text often has unusual spaces and
// invisible characters. Where YAML expects ordinary spaces, plainBlanks replaces the unusual spaces and removes the
// invisible characters. It does not change values and quoted texts.
func plainBlanks(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return isOddBlank(r) || isInvisible(r) }) {
		return text
	}
	b := blanks{in: []rune(text), starting: true, inKey: true}
	return b.run()
}

// blanks does the work of plainBlanks. It copies the YAML text, and parses it only as far as necessary to distinguish
// values from the spaces between them.
type blanks struct {
	in, out []rune
	// starting is set if a key or a value can begin at the current position. inKey is set if the text at the current
	// position can be a key.
	starting, inKey bool
	// depth is the number of brackets [ and { that are still open.
	depth int
}

// run copies the whole text, and returns the result.
func (b *blanks) run() string {
	for !b.done() {
		if b.starting {
			b.start()
		} else {
			b.copyPlain()
		}
	}
	return string(b.out)
}

// done reports whether the whole text was copied.
func (b *blanks) done() bool { return len(b.in) == 0 }

// copy copies the next n characters unchanged.
func (b *blanks) copy(n int) {
	b.out = append(b.out, b.in[:n]...)
	b.in = b.in[n:]
}

// copyWhile copies characters unchanged as long as keep returns true.
func (b *blanks) copyWhile(keep func(rune) bool) {
	n := 0
	for n < len(b.in) && keep(b.in[n]) {
		n++
	}
	b.copy(n)
}

func notNewline(r rune) bool { return r != '\n' }

// isBlank reports whether r is a space, a tab or an invisible character.
func isBlank(r rune) bool { return r == ' ' || r == '\t' || isOddBlank(r) || isInvisible(r) }

// countBlanks returns the number of blanks at the beginning of a text.
func countBlanks(text []rune) int {
	n := 0
	for n < len(text) && isBlank(text[n]) {
		n++
	}
	return n
}

// copyBlanks copies the next n blanks. It replaces unusual spaces, and leaves out invisible characters.
func (b *blanks) copyBlanks(n int) {
	for _, r := range b.in[:n] {
		switch {
		case r == '\t':
			b.out = append(b.out, r)
		case !isInvisible(r):
			b.out = append(b.out, ' ')
		}
	}
	b.in = b.in[n:]
}

// start copies the text up to the beginning of the next key or value.
func (b *blanks) start() {
	b.copyBlanks(countBlanks(b.in))
	if b.done() {
		return
	}
	switch r := b.in[0]; {
	case r == '\n':
		b.copy(1)
		b.inKey = true
	case r == '#':
		b.copyWhile(notNewline)
	case r == '"' || r == '\'':
		b.copyQuoted(r)
	case r == '[' || r == '{':
		b.depth++
		b.copy(1)
		b.inKey = true
	case (r == '-' || r == '?') && b.depth == 0 && len(b.in) > 1 && isBlank(b.in[1]):
		b.copy(1)
		b.inKey = true
	case (r == '|' || r == '>') && b.depth == 0:
		b.copyBlock()
	case r == '&' || r == '!':
		b.copyWhile(func(r rune) bool { return r != '\n' && !isBlank(r) })
	default:
		b.starting = false
	}
}

// copyQuoted copies a quoted text unchanged. quote is the quotation mark at its beginning.
func (b *blanks) copyQuoted(quote rune) {
	n := 1
	for n < len(b.in) && b.in[n] != quote {
		if quote == '"' && b.in[n] == '\\' {
			n++
		}
		n++
	}
	b.copy(min(n+1, len(b.in)))
	b.starting = false
}

// copyBlock copies a text that begins with | or >. Its lines are indented more than its key.
func (b *blanks) copyBlock() {
	start := len(b.out)
	for start > 0 && b.out[start-1] != '\n' {
		start--
	}
	indent := 0
	for _, r := range b.out[start:] {
		if r != ' ' && r != '-' {
			break
		}
		indent++
	}
	for {
		b.copyWhile(notNewline)
		if b.done() {
			return
		}
		b.copy(1)
		width := countBlanks(b.in)
		if width <= indent && width < len(b.in) && b.in[width] != '\n' {
			return
		}
		b.copyBlanks(min(width, indent+1))
	}
}

// copyPlain copies the next blanks, or the next single character, of an unquoted text.
func (b *blanks) copyPlain() {
	if n := countBlanks(b.in); n > 0 {
		if n == len(b.in) || b.in[n] == '\n' || b.in[n] == '#' || b.depth > 0 && strings.ContainsRune(",]}", b.in[n]) {
			b.copyBlanks(n)
			b.starting = !b.done() && b.in[0] == '#'
		} else {
			b.copy(n)
		}
		return
	}
	r := b.in[0]
	b.copy(1)
	switch {
	case r == '\n' || b.depth > 0 && r == ',':
		b.starting, b.inKey = true, true
	case r == ':' && b.inKey && !b.done() && isBlank(b.in[0]):
		b.starting, b.inKey = true, false
	case b.depth > 0 && (r == ']' || r == '}'):
		b.depth--
	case b.depth > 0 && r == ':':
		b.starting = !b.done() && (b.in[0] == '"' || b.in[0] == '\'')
	}
}
