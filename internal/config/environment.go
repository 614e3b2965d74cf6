package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
)

// maxExpanded is the maximum total length of the environment variables that are inserted into values, in bytes.
const maxExpanded = 1 << 20

// maxVariable is the maximum length of a variable's name.
const maxVariable = 128

// replacement is a value that contains environment variables. written is the value as it is in the file, and text is
// the value with the contents of the variables.
type replacement struct{ written, text string }

func newDecoder() *decoder {
	return &decoder{lines: map[string]int{}, given: map[string]bool{}, replaced: map[string]replacement{}}
}

var errVariable = errors.New("${ must be followed by the name of a variable and }, such as ${PORT} or ${PORT:-6380}; write $${ for the characters ${")

// expand replaces the environment variables in a value. It does not parse their contents. So a variable can contain a
// text, a number or a duration, but not a list, a mapping or another variable. Variables from .env files and Kubernetes
// Secrets often end with line breaks. expand removes these line breaks, except in secrets.
func (d *decoder) expand(written, path string, secret bool) (string, error) {
	if d.literal || !strings.Contains(written, "${") {
		return written, nil
	}
	var b strings.Builder
	replaced := false
	for rest := written; ; {
		before, after, found := strings.Cut(rest, "${")
		if !found {
			b.WriteString(rest)
			break
		}
		if literal, escaped := strings.CutSuffix(before, "$"); escaped { // $${ stands for ${
			b.WriteString(literal + "${")
			rest = after
			continue
		}
		reference, after, closed := strings.Cut(after, "}")
		if !closed {
			return "", errVariable
		}
		value, err := d.textFor(reference, secret)
		if err != nil {
			return "", err
		}
		b.WriteString(before + value)
		rest, replaced = after, true
	}
	if replaced {
		d.replaced[path] = replacement{written, b.String()}
	}
	return b.String(), nil
}

// textFor returns the text that replaces a reference in a value. The reference is NAME or NAME:-default. If all
// inserted variables of the file together have more than maxExpanded bytes, the result is an error.
func (d *decoder) textFor(reference string, secret bool) (string, error) {
	value, err := variableValue(reference, secret)
	if err != nil {
		return "", err
	}
	if !secret {
		value = strings.TrimRight(value, "\r\n")
	}
	if d.expanded += len(value); d.expanded > maxExpanded {
		return "", fmt.Errorf("the variables of the file are replaced by more than %v", Size(maxExpanded))
	}
	return value, nil
}

// variableValue returns the value of NAME or NAME:-default. As in a shell, the default applies if the variable is empty
// or does not exist.
func variableValue(reference string, secret bool) (string, error) {
	name, fallback, hasDefault := strings.Cut(reference, ":-")
	if !isVariableName(name) || strings.Contains(fallback, "${") {
		return "", errVariable
	}
	value, set := os.LookupEnv(name)
	switch {
	case hasDefault && value == "":
		return fallback, nil
	case !set:
		if secret {
			return "", fmt.Errorf("%s is not set, and has no default such as ${NAME:-value}", variableName(name))
		}
		return "", fmt.Errorf("environment variable %q is not set, and has no default such as ${%s:-value}", clip(name), clip(name))
	}
	return value, nil
}

// variableName returns a description of an environment variable for an error message. The variable should contain a
// secret. If its name has lower-case letters, the description leaves out the name: the operator may have entered the
// secret itself in place of the name.
func variableName(s string) string {
	if isVariableName(s) && s == strings.ToUpper(s) {
		return fmt.Sprintf("environment variable %q", s)
	}
	return "the environment variable with this name"
}

// isVariableName reports whether s can be the name of an environment variable.
func isVariableName(s string) bool {
	return s != "" && len(s) <= maxVariable && (s[0] < '0' || s[0] > '9') && isWord(s)
}

// isWord reports whether s consists of letters, digits and underscores.
func isWord(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '_'
	})
}

// hideReplaced is called before errors are shown. If a message contains a value with environment variables, hideReplaced
// shows this value as it is in the file, for example as ${NAME}. Otherwise, the message could show a secret that the
// operator has entered for the wrong key. Messages put all values in quotes, so hideReplaced can find them.
func (d *decoder) hideReplaced(problems Problems) {
	if len(d.replaced) == 0 || len(problems) == 0 {
		return
	}
	shown := map[string]string{}
	for _, r := range d.replaced {
		if r.text != "" {
			shown[strconv.Quote(clip(r.text))] = strconv.Quote(clip(r.written))
		}
	}
	var pairs []string
	for _, text := range slices.Sorted(maps.Keys(shown)) {
		pairs = append(pairs, text, shown[text])
	}
	replacer := strings.NewReplacer(pairs...)
	for i := range problems {
		problems[i].Message = replacer.Replace(problems[i].Message)
	}
}
