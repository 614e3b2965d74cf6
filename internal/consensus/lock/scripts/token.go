package scripts

import (
	"errors"
	"strings"
)

// A text that exceeds these limits cannot be a known script: the longest known script has a thousand bytes and two
// hundred tokens.
const (
	maxText   = 8 << 10
	maxTokens = 1 << 10
)

// kind is the kind of a token.
type kind uint8

const (
	name   kind = iota // includes Lua's keywords
	number             // as written, in lower case
	text               // a string, with its escapes resolved
	symbol
)

// token is a token of Lua 5.1.
type token struct {
	kind kind
	text string
}

func (t token) is(symbolOrName string) bool { return t.kind != text && t.text == symbolOrName }

// errNotLua means that a text could not be split into tokens. Such a text is not a known script.
var errNotLua = errors.New("not Lua, or with syntax that no known script has")

// lexer splits a Lua script into tokens, in linear time.
type lexer struct {
	src    string
	at     int
	tokens []token
}

// tokenise returns the tokens of a script, without comments and white space. It does not support strings in long
// brackets, because no known script has them.
func tokenise(src string) ([]token, error) {
	if len(src) > maxText {
		return nil, errNotLua
	}
	l := lexer{src: strings.TrimPrefix(src, "\uFEFF"), tokens: make([]token, 0, 128)}
	for l.at < len(l.src) {
		if len(l.tokens) >= maxTokens || !l.step() {
			return nil, errNotLua
		}
	}
	return l.tokens, nil
}

// step reads one token, comment or white space character. It returns false if the text is invalid.
func (l *lexer) step() bool {
	rest := l.src[l.at:]
	switch c := rest[0]; {
	case strings.IndexByte(" \t\r\n\f\v", c) >= 0:
		l.at++
		return true
	case strings.HasPrefix(rest, "--"):
		return l.comment()
	case c == '"' || c == '\'':
		return l.quoted(c)
	case letter(c):
		l.take(name, span(rest, func(c byte) bool { return letter(c) || digit(c) }))
		return true
	case digit(c) || c == '.' && len(rest) > 1 && digit(rest[1]):
		l.number()
		return true
	}
	return l.symbol()
}

// take adds a token with the next bytes of the script. length is the number of these bytes.
func (l *lexer) take(k kind, length int) {
	l.tokens = append(l.tokens, token{k, l.src[l.at : l.at+length]})
	l.at += length
}

// comment skips a short or long comment.
func (l *lexer) comment() bool {
	l.at += 2
	rest := l.src[l.at:]
	if strings.HasPrefix(rest, "[") {
		level := span(rest[1:], func(c byte) bool { return c == '=' })
		if strings.HasPrefix(rest[1+level:], "[") {
			end := "]" + strings.Repeat("=", level) + "]"
			inside, _, closed := strings.Cut(rest[level+2:], end)
			l.at += level + 2 + len(inside) + len(end)
			return closed
		}
	}
	l.at += span(rest, func(c byte) bool { return c != '\n' && c != '\r' })
	return true
}

// number reads a number in the same way as Lua's own lexer: digits and dots, then an exponent with its sign, then any
// further letters and digits.
func (l *lexer) number() {
	rest := l.src[l.at:]
	n := span(rest, func(c byte) bool { return digit(c) || c == '.' })
	if n < len(rest) && (rest[n] == 'e' || rest[n] == 'E') {
		n++
		if n < len(rest) && (rest[n] == '+' || rest[n] == '-') {
			n++
		}
	}
	n += span(rest[n:], func(c byte) bool { return letter(c) || digit(c) })
	l.take(number, n)
	last := &l.tokens[len(l.tokens)-1]
	last.text = strings.ToLower(last.text)
}

// escapes has the escape sequences of Lua. It maps the letter after the backslash to the byte that the sequence
// stands for.
var escapes = map[byte]byte{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// quoted reads a string in quotes.
func (l *lexer) quoted(quote byte) bool {
	value := make([]byte, 0, 16)
	for at := l.at + 1; at < len(l.src); at++ {
		switch c := l.src[at]; c {
		case quote:
			l.tokens = append(l.tokens, token{text, string(value)})
			l.at = at + 1
			return true
		case '\n', '\r':
			return false
		case '\\':
			at++
			if at == len(l.src) || l.src[at] == '\r' {
				return false
			}
			decoded, length, ok := escaped(l.src[at:])
			if !ok {
				return false
			}
			value = append(value, decoded)
			at += length - 1
		default:
			value = append(value, c)
		}
	}
	return false
}

// escaped decodes the escape sequence at the beginning of s. Neither s nor length includes the backslash. ok is false
// if the sequence is a number that is too large for a byte.
func escaped(s string) (b byte, length int, ok bool) {
	if !digit(s[0]) {
		if other, known := escapes[s[0]]; known {
			return other, 1, true
		}
		return s[0], 1, true
	}
	code := 0
	for length < 3 && length < len(s) && digit(s[length]) {
		code = 10*code + int(s[length]-'0')
		length++
	}
	return byte(code), length, code <= 255
}

// symbols has Lua's symbols of more than one character, the longest first.
var symbols = []string{"...", "..", "==", "~=", "<=", ">="}

func (l *lexer) symbol() bool {
	rest := l.src[l.at:]
	for _, s := range symbols {
		if strings.HasPrefix(rest, s) {
			l.take(symbol, len(s))
			return true
		}
	}
	if strings.IndexByte("+-*/%^#<>=(){}[];:,.", rest[0]) < 0 {
		return false
	}
	if rest[0] == '[' && len(rest) > 1 && (rest[1] == '[' || rest[1] == '=') {
		return false
	}
	l.take(symbol, 1)
	return true
}

// span returns the number of bytes at the beginning of s for which is(byte) is true.
func span(s string, is func(byte) bool) int {
	for i := range len(s) {
		if !is(s[i]) {
			return i
		}
	}
	return len(s)
}

func letter(c byte) bool { return c == '_' || 'a' <= c|0x20 && c|0x20 <= 'z' }
func digit(c byte) bool  { return '0' <= c && c <= '9' }
