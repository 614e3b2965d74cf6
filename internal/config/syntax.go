package config

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"
)

// syntaxProblem explains an error of the YAML library. It never shows the library's message, which can contain a password.
func (s *fileText) syntaxProblem(err error) *Problem {
	var e *yaml.LoadError
	if !errors.As(err, &e) {
		return &Problem{Message: "cannot be read as YAML"}
	}
	at := e.Mark
	if e.Stage == yaml.ScannerStage && e.ContextMark.Line > 0 && !strings.Contains(e.Message, "tab character") {
		at = e.ContextMark // where the unfinished key or value begins
	}
	if at.Line > len(s.lines) {
		at = yaml.Mark{Line: len(s.lines)}
	}
	p := &Problem{Line: at.Line, Column: at.Column, Message: cmp.Or(cureFor(e.ContextMsg+": "+e.Message, libraryErrors), checkIndentation)}
	for _, n := range []int{at.Line, at.Line - 1} {
		if text := cureFor(s.line(n), pasted); text != "" {
			return &Problem{Line: n, Message: text}
		}
	}
	if begin := e.ContextMark.Line; strings.Contains(e.ContextMsg, "flow") && begin != p.Line {
		p.Message += fmt.Sprintf("; the bracket opens in line %d", begin)
	}
	if last := len(s.lines); e.Mark.Line >= last && s.line(last) != "" { // the last line has no line break
		p.Message += "; the file may have been cut off"
	}
	return p
}

// cure is the message for texts that match a pattern.
type cure struct {
	of   *regexp.Regexp
	text string
}

// cureFor returns the message of the first cure that matches text, or "".
func cureFor(text string, cures []cure) string {
	for _, c := range cures {
		if c.of.MatchString(text) {
			return c.text
		}
	}
	return ""
}

const checkIndentation = "is not valid YAML: check the indentation of this line and the one before it"

// libraryErrors explains the library's errors, which are matched as "context: message".
var libraryErrors = []cure{
	{regexp.MustCompile(`max depth`), "is nested too deeply"},
	{regexp.MustCompile(`unknown anchor|scanning an alias`), "has an alias (*) without an anchor (&) above it: " + needsQuotes("*") + `, and the elements of a list begin with "- "`},
	{regexp.MustCompile(`tab character|any token`), "a tab cannot indent a line: use spaces; a text that begins with @, ` or % must be in quotes"},
	{regexp.MustCompile(`quoted scalar.*(escape|hexadecimal)`), `a backslash within double quotes begins an escape: use single quotes, or write \\ or the character itself`},
	{regexp.MustCompile(`quoted scalar`), "the closing quote of a value is missing: if the text contains quotes, use the other kind around it"},
	{regexp.MustCompile(`comment without`), "a space is missing before the #"},
	{regexp.MustCompile(`simple key`), `is neither a key with a colon and a space, nor an element of a list, which begins with "- ", nor a comment, which begins with #`},
	{regexp.MustCompile(`mapping values`), checkIndentation + ", and that a space follows each key's colon; a text with a colon before a space or at its end must be in quotes"},
	{regexp.MustCompile(`sequence entries`), `a list must begin on the line after its key; a text that begins with "- " must be in quotes`},
	{regexp.MustCompile(`a flow`), "inside [ ] and { }, a text with ${…}, a bracket, or a colon before a space must be in quotes; or else a comma, the space after a key's colon, or a closing bracket is missing"},
	{regexp.MustCompile(`block (mapping|collection)`), checkIndentation + ", that a space follows each dash, and that nothing follows a closing quote or bracket: a text such as [::1]:6379 must be in quotes"},
	{regexp.MustCompile(`block (scalar|node)|(scanning|parsing) an? (anchor|tag)|tag handle`), "a text that begins with one of & ! | > , ] } must be in quotes"},
}

// pasted has what other programs leave in a line. If that line or the next has a syntax error, this is the likely cause.
var pasted = []cure{
	{regexp.MustCompile(`^(<<<<<<<|=======|>>>>>>>)( |$)`), "is a marker of a merge conflict: keep one of the versions, and delete the lines that begin with <<<<<<<, ======= or >>>>>>>"},
	{regexp.MustCompile("^```"), "``` comes from the page that the text was copied from: delete this line, and the same at the end"},
	{regexp.MustCompile(`^[^#]*[“”„‟‘’]`), `has typographic quotes: write " or '`},
	{regexp.MustCompile("^[^#]*\uff1a"), "has a full-width colon, \uff1a: write an ordinary one"},
	{regexp.MustCompile(`^[^#]*\{\{`), unrenderedTemplate},
	{htmlEntity, hasEntity},
}

const unrenderedTemplate = "{{ comes from a template that was not rendered; a text that begins with { must be in quotes"

var (
	// htmlEntity matches characters that are escaped for HTML.
	htmlEntity = regexp.MustCompile(`&(quot|amp|lt|gt|apos|nbsp|#\d+|#x[0-9A-Fa-f]+);`)
	// joined matches a key and its value if there is no space after the colon.
	joined = regexp.MustCompile(`^[\s-]*([a-z_]+):[^\s:/]`)
)

// hasEntity is the explanation for a text that matches htmlEntity.
const (
	hasEntity     = entityMistake + ": " + entityAdvice
	entityMistake = "contains a character that is escaped for HTML, such as &quot;"
	entityAdvice  = "write the character itself"
)

// missingBlank returns the error message for a value that directly follows the colon after its key, without a space.
func missingBlank(key string) string {
	return fmt.Sprintf("a space is missing after the colon, as in %q", key+": …")
}

// needsQuotes returns the error message for a text that must be in quotes because of its first character.
func needsQuotes(first string) string {
	return fmt.Sprintf("a text that begins with %s must be in quotes, as in '%s…'", first, first)
}
