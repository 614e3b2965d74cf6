package config

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// maxHints is enough for one hint on each server, route and user.
const maxHints = maxServers + maxRoutes + maxUsers

// hint records a value that is probably a mistake. If the value is valid, the hint becomes a warning. Otherwise, the
// hint is added to the error about this value.
func (d *decoder) hint(path, format string, args ...any) {
	if len(d.hints) < maxHints {
		d.hints = append(d.hints, Problem{Path: path, Message: fmt.Sprintf(format, args...)})
	}
}

// explain adds each hint to the error about the same value, if there is one.
func (d *decoder) explain(problems Problems) {
	for i := range problems {
		for _, hint := range d.hints {
			if within(problems[i].Path, hint.Path) {
				problems[i].Message += "; note that it " + hint.Message
				break
			}
			if section, is := strings.CutSuffix(hint.Path, ".password"); is && section == problems[i].Path { // the error is about the section with this password
				problems[i].Message += "; note that password " + hint.Message
				break
			}
		}
	}
}

// hintNull is called for a key that has no value, or the value null. If this is probably a mistake, hintNull adds a
// hint. v is the setting with this key.
func (d *decoder) hintNull(n *yaml.Node, v reflect.Value, path string) {
	if d.literal {
		return
	}
	if _, secret := v.Interface().(Secret); secret && !isOmitted(n) {
		d.hint(path, "is null, which means no value: put a text like this in quotes")
		return
	}
	if !isOmitted(n) {
		if path == "admin" || path == "admin.address" {
			d.hint(path, "is null, which means the default: write admin: {address: \"\"} to turn it off")
		}
		return
	}
	switch v.Interface().(type) {
	case ListenerTLS, PoolTLS:
		d.hint(path, "has no keys below it, so connections are not encrypted: remove the # from the lines below it, or delete this line")
	case Hedge:
		d.hint(path, "has no keys below it, so late reads are not sent to another replica: write hedge: true, or delete this line")
	case []Listener:
		d.hint(path, "has no elements below it, so the default listener is used: remove the # from the lines below it, or delete this line")
	case Auth:
		d.hint(path, "has no keys below it, so no password is used: remove the # from the lines below it, or delete this line")
	case []User:
		d.hint(path, "has no elements below it, so clients need no password: remove the # from the lines below it, or delete this line")
	case []Lock, []Counter:
		d.hint(path, "has no elements below it, so these keys are ordinary ones: remove the # from the lines below it, or delete this line")
	case Secret:
		// The operator may have written a value that YAML reads as a comment.
		_, rest, _ := strings.Cut(d.source.line(d.lines[path]), path[strings.LastIndexByte(path, '.')+1:]+":")
		if rest = strings.TrimSpace(rest); isGluedComment(rest) {
			d.hint(path, "has no value: %s", needsQuotes(rest[:1]))
		}
	}
}

// isGluedComment reports whether text is a comment with no space after the #. The operator may have meant this text as
// a value.
func isGluedComment(text string) bool {
	return len(text) > 1 && text[0] == '#' && text[1] != ' ' && text[1] != '#'
}

// hintText adds a hint if a single value is probably a mistake.
func (d *decoder) hintText(n *yaml.Node, text, path string, secret bool) {
	if d.literal || Size(len(text)) > maxSecret { // no setting is that long, and the search would be slow
		return
	}
	if why := d.suspicion(n, text, path, secret); why != "" {
		d.hint(path, "%s", why)
	}
}

// suspicion returns the reason why a value is probably a mistake, or "" if the value looks correct.
func (d *decoder) suspicion(n *yaml.Node, text, path string, secret bool) string {
	r, replaced := d.replaced[path]
	if why := oddText(text); why != "" {
		if replaced {
			why += "; it comes from an environment variable"
		}
		return why
	}
	if strings.HasSuffix(path, "_env") {
		if replaced {
			return "is replaced by the value of the variable: write only the name, without $, { and }"
		}
	} else if !replaced || r.written == text {
		if why := unrendered(text, secret); why != "" {
			return why
		}
	}
	if !secret && !strings.HasSuffix(path, ".name") { // no hint to change a name, because a renamed server loses its keys
		if why := otherNotation(text); why != "" {
			return why
		}
	}
	if line := d.source.line(n.Line); isUnquoted(n) && n.Anchor == "" && Size(len(line)) <= 2*maxSecret && !strings.Contains(line, n.Value) {
		return "continues on the next line, which is joined to it with a space: write it on one line"
	}
	if secret && d.cutShort(n) {
		return "ends before the #, which begins a comment: put a text with a space and a # in quotes"
	}
	return ""
}

// otherComment matches texts that look like a comment, but that YAML does not read as one: //, /* */, or a # without a
// space before it.
var otherComment = regexp.MustCompile(`(^|\s)//\s|\s/\*.*\*/|[^\s#]#\s`)

// otherNotation looks for two mistakes in a text: a comment that YAML does not read as one, and a character that only
// looks like a dash or another ASCII character. It returns a description of the mistake, or "".
func otherNotation(text string) string {
	odd := strings.IndexFunc(text, func(r rune) bool {
		return strings.ContainsRune("‐‑–—−•·▪●、。", r) || r > '\uff00' && r < '\uff5f' // full-width ASCII
	})
	switch {
	case otherComment.MatchString(text):
		return "contains what looks like a comment: a comment must begin with #, after a space"
	case odd >= 0:
		r, _ := utf8.DecodeRuneInString(text[odd:])
		return fmt.Sprintf("contains %c (U+%04X), which only looks like the character on the keyboard: type it again, with a space after the dash of a list", r, r)
	}
	return ""
}

// cutShort reports whether the comment after a value could be a part of the value. In `password: abc #def`, for
// example, the password is only abc.
func (d *decoder) cutShort(n *yaml.Node) bool {
	if !isUnquoted(n) {
		return false
	}
	line := d.source.line(n.Line)
	for n.Value != "" && Size(len(line)) <= 2*maxSecret { // the key or a comment may contain the same text, so try each place where it occurs
		_, rest, found := strings.Cut(line, n.Value)
		if !found {
			return false
		}
		if comment := strings.TrimSpace(rest); comment != rest && isGluedComment(comment) {
			return true
		}
		line = rest
	}
	return false
}

const typographicQuotes = "“”„‟‘’‚‛«»‹›＂＇´"

// oddText looks for mistakes that happen when a text is typed, copied or generated, such as a space at
// the end. It returns a description of the first mistake, or "". The description does not contain the
// text, because this may be a password.
func oddText(text string) string {
	mistake, advice := oddity(text)
	if advice == "" {
		return mistake
	}
	return mistake + ": " + advice
}

// oddity is oddText in two parts. yamlAdvice is set if the remedy is meant for a text that is written in the YAML file.
func oddity(text string) (mistake, yamlAdvice string) {
	if text == "" {
		return "", ""
	}
	first, _ := utf8.DecodeRuneInString(text)
	last, size := utf8.DecodeLastRuneInString(text)
	odd := unseen(text)
	character, _ := firstUnseen(text)
	switch {
	case strings.Trim(text, "\r\n") == "":
		return "is an empty line", ""
	case strings.ContainsAny(text, "\r\n"):
		return "contains a line break, which is part of the text", "write it on one line; \\n inside double quotes is a line break, too"
	case character.isControl:
		return odd, "a backslash inside double quotes begins an escape; use single quotes"
	case odd != "":
		return odd + ", probably from copying", "type it again"
	case strings.ContainsRune(text, utf8.RuneError):
		return "contains a character that is not UTF-8, or was lost in a conversion", "type it again, and save the file as UTF-8"
	case unicode.IsSpace(first) || unicode.IsSpace(last):
		return "begins or ends with a space, which is part of the text", ""
	case htmlEntity.MatchString(text):
		return entityMistake, entityAdvice
	case strings.ContainsRune(typographicQuotes, first) || strings.ContainsRune(typographicQuotes, last):
		return "has typographic quotes, which are part of the text", `use " or '`
	case len(text) > 2 && first == last && size == 1 && (first == '"' || first == '\''):
		return "has quotes that are part of the text: remove one pair", ""
	case len(text) > 2 && first != last && (first == '"' || last == '"'):
		return "has a quote at one end, which is part of the text", ""
	}
	return "", ""
}

var (
	// shellVariable matches variables of shells, Kubernetes, PowerShell and Windows.
	shellVariable = regexp.MustCompile(`\$\(?(?:env:)?([A-Za-z_][A-Za-z0-9_]*)\)?|%([A-Z_][A-Z0-9_]+)%`)
	placeholder   = regexp.MustCompile(`\{\{.*\}\}|\{%.*%\}|^(None|undefined|null|nil|<[\w .-]+>)$|^ENC\[|^\$ANSIBLE_VAULT`)
	// secretPath matches the path or URL of a file. If a secret matches, it is probably not the secret itself, but the
	// path of a file that contains the secret.
	secretPath = regexp.MustCompile(`^(file:|/(run|etc|var|opt|home|mnt|vault|secrets?)/)`)
)

// unrendered looks for a part of text that a shell or a template should have replaced, such as $NAME. It returns a
// description of this part, or "" if there is none. A password can contain a $. So in a secret, unrendered ignores a
// variable if there is other text before or after it.
func unrendered(text string, secret bool) string {
	if placeholder.MatchString(text) {
		return "looks like a placeholder that a template did not fill in, or like an encrypted value"
	}
	if secret && secretPath.MatchString(text) {
		return "looks like the path of a file, but is used as the password itself: write password_file for a file"
	}
	for _, m := range shellVariable.FindAllStringSubmatch(text, 10) {
		name := m[1] + m[2]
		_, set := os.LookupEnv(name)
		// likely is set if this is probably a variable, and not just a text with a $ or %.
		likely := set || !secret && m[0] == text || len(name) > 1 && (name == strings.ToUpper(name) || strings.Contains(name, "_"))
		switch {
		case !likely || secret && m[0] != text:
		case secret:
			return "is used literally, with its first character: write environment variables as ${NAME}"
		default:
			return fmt.Sprintf("contains %q, which is used literally: write environment variables as ${%s}", m[0], name)
		}
	}
	return ""
}
