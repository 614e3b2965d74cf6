package config

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// readTree parses a YAML file. The result body is its content as a syntax tree, or nil if the file is empty. The result
// s is the text of the file.
func readTree(data []byte) (body ast.Node, s *fileText, problem *Problem) {
	// If the YAML library panics, report an error in the file.
	defer func() {
		if r := recover(); r != nil {
			body, problem = nil, &Problem{Message: "cannot be read as YAML"}
		}
	}()
	if len(data) > maxFile {
		return nil, nil, &Problem{Message: fmt.Sprintf("is larger than %v", Size(maxFile))}
	}
	if s, problem = newFileText(data); problem != nil {
		return nil, s, problem
	}
	if problem = s.foreignProblem(); problem != nil {
		return nil, s, problem
	}
	tokens, problem := tokenize(s.text)
	if problem != nil {
		return nil, s, problem
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey()) // the decoder reports keys that occur twice
	if err != nil {
		problem = s.syntaxProblem(err)
		if last := len(s.lines); problem.Line == last && s.line(last) != "" { // the last line has no line break
			problem.Message += "; this is the end of the file, which may have been cut off"
		}
		return nil, s, problem
	}
	body, problem = singleDocument(file, tokens)
	return body, s, problem
}

// A YAML file can contain several documents. singleDocument returns an error if there is more than one. Otherwise, it
// returns the only document, or nil if the file is empty.
func singleDocument(file *ast.File, tokens token.Tokens) (body ast.Node, problem *Problem) {
	for _, doc := range file.Docs {
		if doc.Body == nil || doc.Body.Type() == ast.DirectiveType { // %YAML 1.2
			continue
		}
		if body != nil {
			return nil, problemAt(doc.Body.GetToken(), "only one YAML document is allowed: remove the --- above, or everything from there on")
		}
		body = doc.Body
	}
	if second := secondHeader(tokens); body == nil && second != nil {
		return nil, problemAt(second, "there is nothing between this --- and the one before it: delete one of the two lines")
	}
	return body, nil
}

// secondHeader looks for lines that contain only ---, and returns the second of them, or nil if there is none. This
// line begins a second document. If there is nothing between the first and the second ---, the parser ignores the rest
// of the file without an error.
func secondHeader(tokens token.Tokens) *token.Token {
	first := slices.IndexFunc(tokens, isHeader)
	if i := slices.IndexFunc(tokens[first+1:], isHeader); first >= 0 && i >= 0 {
		return tokens[first+1+i]
	}
	return nil
}

// isHeader reports whether t is a line ---, which begins a document.
func isHeader(t *token.Token) bool { return t.Type == token.DocumentHeaderType }

// unquotedVariable reports whether brace is the { of an environment variable ${…} that is not in quotes. YAML reads
// this { as the beginning of a mapping. previous is the token before the brace.
func unquotedVariable(previous, brace *token.Token) bool {
	return brace.Type == token.MappingStartType && previous.Type == token.StringType && strings.HasSuffix(previous.Value, "$")
}

// syntaxProblem returns an explanation for an error of the YAML library. It does not show the library's own message,
// because this may contain a password.
func (s *fileText) syntaxProblem(err error) *Problem {
	var e yaml.Error
	if !errors.As(err, &e) {
		return &Problem{Message: "cannot be read as YAML"}
	}
	if i := slices.IndexFunc(s.lines, conflictMarker.MatchString); i >= 0 {
		return &Problem{Line: i + 1, Message: "is a marker of a merge conflict: keep one of the versions, and delete the lines that begin with <<<<<<<, ======= or >>>>>>>"}
	}
	f := problemAt(e.GetToken(), "")
	if f.Message = s.syntaxCause(f.Line, e.GetMessage()); f.Message != "" {
		return f
	}
	if cause := lineCause(s.line(f.Line - 1)); cause != "" {
		f.Message = "the line before: " + cause
		return f
	}
	if line, why := s.indentation(); why != "" {
		return &Problem{Line: line, Message: why}
	}
	if text := strings.TrimSpace(s.line(f.Line)); text != "" && !strings.ContainsAny(text, ":[]{}") && text[0] != '-' {
		f.Message = "is neither a key with a colon, such as pools:, nor an element of a list, which begins with \"- \""
		return f
	}
	f.Message = "is not valid YAML: check the indentation of this line and the lines before it, and put values with special characters in quotes"
	return f
}

// syntaxCauses has explanations for error messages of the YAML library. prefix is the beginning of the library's
// message.
var syntaxCauses = []struct{ prefix, explanation string }{
	{"found character '\t'", "a tab cannot indent a line: use spaces"},
	{"tab character", "a tab cannot indent a line: use spaces"},
	{"found unknown escape character", `a backslash within double quotes begins an escape: use single quotes, or write \\`},
	{"could not find end character of", "the closing quote of a value is missing: if the text contains quotes, use the other kind around it"},
	{"could not find flow mapping end", "the closing } of a { is missing"},
	{"sequence end token", "the closing ] of a [ is missing; a text that begins with [ must be in quotes"},
}

// syntaxCause returns an explanation of what is wrong with a line, or "" if it finds none. message is the error message
// of the YAML library.
func (s *fileText) syntaxCause(line int, message string) string {
	if cause := lineCause(s.line(line)); cause != "" {
		return cause
	}
	for _, c := range syntaxCauses {
		if strings.HasPrefix(message, c.prefix) {
			return c.explanation
		}
	}
	return ""
}

var (
	// conflictMarker matches the lines that Git adds to a file with a merge conflict.
	conflictMarker = regexp.MustCompile(`^(<<<<<<<|=======|>>>>>>>|\|\|\|\|\|\|\|)( |$)`)
	// htmlEntity matches characters that are escaped for HTML.
	htmlEntity = regexp.MustCompile(`&(quot|amp|lt|gt|apos|nbsp|#\d+|#x[0-9A-Fa-f]+);`)
	// joined matches a key and its value if there is no space after the colon.
	joined = regexp.MustCompile(`^[\s-]*([a-z_]+):[^\s:/]`)
	// keyedValue matches a line with a key and its value.
	keyedValue = regexp.MustCompile(`^[\s-]*(?:[\w.-]+|"[^"]*"|'[^']*'):\s+(.*)$`)
	// element matches an element of a list.
	element = regexp.MustCompile(`^\s*-\s+(.*)$`)
	// gluedDash matches an element of a list without a space after the dash.
	gluedDash = regexp.MustCompile(`^\s*-[^\s-]`)
	// bareIPv6 matches an IPv6 address and its port if they are not in quotes.
	bareIPv6 = regexp.MustCompile(`(^|[\s\[,])\[[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*\]:\d`)
	// severalKeys matches a value that is followed by another key on the same line.
	severalKeys = regexp.MustCompile(`^[^\s\[{"'][^\[{"']*,\s*[a-z_]+:\s`)
)

// lineCause looks for common mistakes in a line that is not valid YAML. It returns an explanation, or "". The
// explanation contains at most the first character of a value, because the value may be a password.
func lineCause(line string) string {
	if strings.HasPrefix(line, "```") {
		return "``` comes from the page that the text was copied from: delete this line, and the same at the end"
	}
	if htmlEntity.MatchString(line) {
		return hasEntity
	}
	if strings.Contains(line, "\uff1a") {
		return "has a full-width colon, \uff1a: write an ordinary one"
	}
	if strings.HasPrefix(strings.TrimSpace(line), "//") {
		return "a comment must begin with #, not with //"
	}
	if m := joined.FindStringSubmatch(line); m != nil {
		return missingBlank(m[1])
	}
	if gluedDash.MatchString(line) {
		return "a space is missing after the dash"
	}
	if bareIPv6.MatchString(line) {
		return needsQuotes("[")
	}
	if braces := strings.Trim(line, " -"); strings.HasPrefix(braces, "{") && (strings.Contains(braces, "}, {") || !strings.Contains(line, "-") && strings.HasSuffix(braces, "}")) {
		return "the elements of a list must be in brackets, as in [{…}, {…}], or each on its own line, beginning with \"- \""
	}
	m := keyedValue.FindStringSubmatch(line)
	if m == nil {
		m = element.FindStringSubmatch(line)
	}
	if m == nil || m[1] == "" {
		return ""
	}
	return valueCause(m[1])
}

// valueCause does the same as lineCause for the value in a line. The value must not be empty.
func valueCause(value string) string {
	switch first := value[:1]; {
	case strings.ContainsAny(value, "“”„‟"):
		return "has typographic quotes: write \" or '"
	case strings.HasPrefix(value, "- "):
		return "a list must begin on the line after its key; a text that begins with a dash and a space must be in quotes"
	case severalKeys.MatchString(value):
		return "several keys on one line must be in braces, as in {name: a, address: \"127.0.0.1:6379\"}, or each on its own line"
	case strings.HasPrefix(value, "{{"):
		return "{{ comes from a template that was not rendered; a text that begins with { must be in quotes"
	case strings.Contains("*&!@%`|>,]}?", first):
		return needsQuotes(first)
	case strings.Contains("[{", first):
		return bracketCause(value)
	case strings.Contains(`"'`, first):
		if rest := value[1:]; strings.Contains(rest, first) && !strings.HasSuffix(strings.TrimSpace(rest), first) || strings.Count(rest, first) > 1 {
			return "there is text after the closing quote of a value: inside single quotes, write ' as ''; inside double quotes, write \" as \\\""
		}
	case strings.Contains(value, ": ") || strings.HasSuffix(value, ":"):
		return "a text that contains a colon and a space, or ends with a colon, must be in quotes"
	}
	return ""
}

// bracketCause does the same as lineCause for a value that begins with [ or {.
func bracketCause(value string) string {
	first, text := value[:1], strings.TrimSpace(value)
	if first == "{" && strings.Contains(text, ": ") && !strings.ContainsAny(text, "]}") {
		return "the closing } of a { is missing"
	}
	if last := text[len(text)-1:]; !strings.Contains("]}[{,", last) {
		return needsQuotes(first)
	}
	return ""
}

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

// problemAt returns an error with the position of a token in the file. The token may be nil.
func problemAt(t *token.Token, message string) *Problem {
	f := &Problem{Message: message}
	if t != nil && t.Position != nil {
		f.Line, f.Column = t.Position.Line, t.Position.Column
	}
	return f
}

// foreignFormats has the file formats of other programs. firstLine matches the first line of such a file that is
// neither empty nor a comment. message is the error message. If withExample is set, foreignProblem
// appends an example of Ringmain's format.
var foreignFormats = []struct {
	firstLine   *regexp.Regexp
	message     string
	withExample bool
}{
	{regexp.MustCompile(`^<[^<]`), "is HTML or XML, perhaps an error page that was saved in place of the file", false},
	{regexp.MustCompile(`^\[+[\w.-]+\]+$|^[\w.-]+\s*=`), "is written like a TOML or INI file: write it as YAML", true},
	{regexp.MustCompile(`(?i)^(include|bind|port|protected-mode|tcp-backlog|timeout|daemonize|loadmodule|requirepass|dir|save|appendonly|maxmemory|sentinel)\s`),
		"is from the configuration of a Redis server or sentinel: Ringmain has a file of its own", true},
	{regexp.MustCompile(`^(Authority|\w*ServerPool|WorkerThreads)\s`), "is from the configuration of Predixy: Ringmain has a file of its own", true},
	{regexp.MustCompile(`^(global|defaults|frontend|backend|listen)(\s|$)`), "is from the configuration of HAProxy: Ringmain has a file of its own", true},
	{regexp.MustCompile(`^(diff |--- a/|\+)`), "is from a patch: apply it with `git apply` or `patch`, or remove the + at the beginning of the lines", false},
}

// foreignProblem returns an error if the file has the format of another program, and otherwise nil.
func (s *fileText) foreignProblem() *Problem {
	for i, line := range s.lines {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		for _, f := range foreignFormats {
			if !f.firstLine.MatchString(line) {
				continue
			}
			if f.withExample {
				return &Problem{Line: i + 1, Message: f.message + suchAs(reflect.TypeFor[Config]())}
			}
			return &Problem{Line: i + 1, Message: f.message}
		}
		return nil
	}
	return nil
}
