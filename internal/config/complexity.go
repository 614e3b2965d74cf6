package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

// These constants limit the time and memory that the YAML library needs. Both grow with the square of the depth, and with
// the square of the number of keys. Each token takes several hundred bytes, and a copy of the keys above it. The largest
// valid configuration is within the limits.
const (
	maxFile    = 1 << 20 // bytes
	maxNesting = 32
	maxKeys    = 1 << 14
	maxTokens  = 1 << 17
	maxPath    = 512 // bytes of all keys above a value
)

// tokenize returns the tokens of a file, or an error if it is too complex. The lexer cannot be stopped, so it gets ever
// longer beginnings of the text, until one of them has too many tokens.
func tokenize(text string) (token.Tokens, *Problem) {
	for n := maxTokens; ; n += maxTokens {
		tokens := lexer.Tokenize(text[:min(n, len(text))])
		if n >= len(text) || len(tokens) > maxTokens {
			return joinURLs(tokens), tooComplex(tokens)
		}
	}
}

// joinURLs repairs the URLs in {nodes: [redis://h:1/0]}, which the lexer splits at a colon although no space follows it.
func joinURLs(tokens token.Tokens) (joined token.Tokens) {
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		if t.Type == token.StringType && isURL(t.Value) && i+2 < len(tokens) && tokens[i+1].Type == token.MappingValueType {
			if rest := tokens[i+2]; rest.Indicator == token.NotIndicator && rest.Value != "" && strings.HasPrefix(rest.Origin, rest.Value) {
				t.Value, t.Origin = t.Value+":"+rest.Value, t.Origin+":"+rest.Origin
				i += 2
			}
		}
		joined.Add(t)
	}
	return joined
}

// tooComplex returns an error for a file that would take too long to parse, or that contains syntax that Ringmain does not allow.
func tooComplex(tokens token.Tokens) *Problem {
	open, keys, dashes, line, tags, documents := 0, 0, 0, 0, 0, 0
	var path keyPath
	for i, t := range tokens {
		if t.Position != nil && t.Position.Line != line {
			line, dashes = t.Position.Line, 0
		}
		switch t.Type {
		case token.DocumentHeaderType, token.DocumentEndType:
			if documents++; documents > maxNesting {
				return problemAt(t, "only one YAML document is allowed")
			}
		case token.SequenceStartType, token.MappingStartType:
			open++
			if i > 0 && unquotedVariable(tokens[i-1], t) {
				return problemAt(t, "${…} must be in quotes inside [ ] and { }")
			}
		case token.SequenceEndType, token.MappingEndType:
			open--
		case token.SequenceEntryType:
			dashes++
			path.enter(t, open)
		case token.MappingValueType:
			keys++
			path.enter(tokens[max(i-1, 0)], open)
		case token.MappingKeyType:
			return problemAt(t, "keys marked with ? are not allowed")
		}
		if tags++; t.Type != token.TagType {
			tags = 0
		}
		switch {
		case max(open, dashes, tags) > maxNesting || len(path) > 2*maxNesting:
			return problemAt(t, "is nested too deeply")
		case path.length() > maxPath:
			return problemAt(t, "has a key that is too long")
		case keys > maxKeys:
			return problemAt(t, fmt.Sprintf("has more than %d keys", maxKeys))
		case i >= maxTokens:
			return problemAt(t, "has too many values: no list can have more than 1000 entries")
		}
	}
	return nil
}

// keyPath has the keys and dashes above a token, from the outermost to the innermost.
type keyPath []keyLevel

// keyLevel is a key or a dash. Of two levels, the inner one has more brackets open, or else the greater indentation.
type keyLevel struct {
	brackets, indentation int
	length                int // of this key and all keys above it
}

// enter adds the key or dash t in place of the levels that it ends.
func (p *keyPath) enter(t *token.Token, brackets int) {
	at := keyLevel{brackets: brackets}
	if brackets == 0 && t.Position != nil {
		at.indentation = 2 * t.Position.Column
		if t.Type == token.SequenceEntryType { // a list can begin in the column of its key
			at.indentation++
		}
	}
	*p = slices.DeleteFunc(*p, func(l keyLevel) bool {
		return l.brackets > brackets || l.brackets == brackets && l.indentation >= at.indentation
	})
	at.length = p.length() + len(t.Value)
	*p = append(*p, at)
}

func (p keyPath) length() int {
	if len(p) == 0 {
		return 0
	}
	return p[len(p)-1].length
}
