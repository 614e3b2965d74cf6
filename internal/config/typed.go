package config

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// This file reads flags and environment variables as people type and paste them. A value is only repaired if it is invalid as it
// stands, and valid afterwards. So no repair changes the meaning of a valid password or path.

// quotes are the quotation marks of shells, .env files, Markdown and word processors.
const quotes = "\"'`“”„‘’‚«»"

// isPadding reports whether r is a space or invisible.
func isPadding(r rune) bool { return unicode.IsSpace(r) || unseenKind(0, r, 0) != "" }

// peel removes the spaces and invisible characters around a text, or else one pair of quotation marks or brackets.
func peel(text string) string {
	if trimmed := strings.TrimFunc(text, isPadding); trimmed != text {
		return trimmed
	}
	first, head := utf8.DecodeRuneInString(text)
	last, tail := utf8.DecodeLastRuneInString(text)
	isQuoted := strings.ContainsRune(quotes, first) && strings.ContainsRune(quotes, last)
	isBracketed := first == '<' && last == '>' || first == '[' && last == ']'
	if head+tail > len(text) || !isQuoted && !isBracketed {
		return text
	}
	return text[head : len(text)-tail]
}

// maxLayers is how often peel is applied to a text.
const maxLayers = 8

// unwrap removes all that peel removes.
func unwrap(text string) string {
	for range maxLayers {
		text = peel(text)
	}
	return text
}

// isNode reports whether text is a valid node: a server, and perhaps its replicas.
func isNode(text string) bool {
	return !slices.ContainsFunc(serversOf(text), func(server string) bool { return !isServer(server) })
}

// beginsServer matches the text after a plus that is not part of a password: a URL, or an address without a later login.
var beginsServer = regexp.MustCompile(`^\w+://|^[^@+]+(\+\w+://|\+[^@]*$|$)`)

// serversOf splits a node into its primary and its replicas, each of which follows a plus. A valid server is never split.
func serversOf(node string) (servers []string) {
	if isServer(node) {
		return []string{node}
	}
	start := 0
	for i, r := range node {
		if r == '+' && beginsServer.MatchString(node[i+1:]) && !isSpaceInParameter(node[start:i], node[i+1:]) {
			servers = append(servers, node[start:i])
			start = i + 1
		}
	}
	return append(servers, node[start:])
}

// isSpaceInParameter reports whether the plus between two texts belongs to a parameter of a URL, because no server follows it.
func isSpaceInParameter(before, after string) bool {
	next, _, _ := strings.Cut(after, "+")
	return strings.Contains(before, "?") && !isURL(next) && !isServer(next)
}

// isServer reports whether text is a valid URL or address of a server.
func isServer(text string) bool {
	if isURL(text) {
		_, _, err := parseServer(text)
		return err == nil
	}
	return text != "" && CheckServer("node", text) == nil
}

// split returns the parts of text that are not empty after clean.
func split(text string, isSeparator func(rune) bool, clean func(string) string) (parts []string) {
	for part := range strings.FieldsFuncSeq(text, isSeparator) {
		if part = clean(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// TypedNodes returns the URLs and addresses in a text, for Inline.Nodes, which reports those that are invalid. Unless isList is set,
// a comma is first taken for part of a password.
func TypedNodes(text string, isList bool) []string {
	usual := func(r rune) bool { return isList && r == ',' }
	anySeparator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(",;，；、", r) }
	written := []string{text}
	if isList {
		written = split(text, usual, strings.TrimSpace)
	}
	areValid := func(nodes []string) bool {
		return !slices.ContainsFunc(nodes, func(node string) bool { return !isNode(node) })
	}
	if areValid(written) {
		return written
	}
	for _, isSeparator := range []func(rune) bool{usual, anySeparator} {
		list := text
		for range maxLayers {
			if nodes := split(list, isSeparator, unwrap); areValid(nodes) {
				return nodes
			}
			list = peel(list)
		}
	}
	return written
}

// TypedAddress returns the address to listen on in a text, or "" if the text is blank. An invalid one is returned unchanged.
func TypedAddress(text string) string {
	for _, address := range []string{text, unwrap(text)} {
		if _, err := splitAddress(address); err == nil || address == "" {
			return address
		}
	}
	return text
}

// TypedPath returns an absolute path without the quotation marks and invisible characters around it. Any other text is unchanged.
func TypedPath(text string) string {
	if path := unwrap(text); strings.HasPrefix(path, "/") && !strings.HasPrefix(text, "/") {
		return path
	}
	return text
}

// TypedName returns the name of a pool without what surrounds it.
func TypedName(text string) string { return unwrap(text) }

// TypedBool parses true or false in any usual spelling. The error continues a sentence about the setting.
func TypedBool(text string) (bool, error) {
	switch word := strings.ToLower(unwrap(text)); word {
	case "yes", "y", "on":
		return true, nil
	case "no", "n", "off":
		return false, nil
	default:
		value, err := strconv.ParseBool(word)
		if err != nil {
			return false, errors.New("must be true or false" + typingHint(text))
		}
		return value, nil
	}
}

// TypedPatterns returns the patterns in a list with commas, without the quotation marks and spaces around each. Brackets belong to a
// pattern.
func TypedPatterns(text string) []string {
	isWrapping := func(r rune) bool { return isPadding(r) || strings.ContainsRune(quotes, r) }
	return split(text, func(r rune) bool { return r == ',' }, func(part string) string { return strings.TrimFunc(part, isWrapping) })
}

// TypedNumbers parses a list of whole numbers. The error continues a sentence about the setting.
func TypedNumbers(text string) (numbers []int, _ error) {
	invalid := errors.New("must be numbers with commas, such as 0,1")
	for _, part := range split(unwrap(text), func(r rune) bool { return unicode.IsSpace(r) || r == ',' || r == ';' }, unwrap) {
		n, err := strconv.Atoi(part)
		if err != nil {
			return nil, invalid
		}
		numbers = append(numbers, n)
	}
	if len(numbers) == 0 {
		return nil, invalid
	}
	return numbers, nil
}

// TypedDuration parses a positive duration. The error continues a sentence about the setting.
func TypedDuration(text string) (Duration, error) {
	d, err := time.ParseDuration(unwrap(text))
	if err != nil || d <= 0 {
		return 0, errors.New("must be a positive duration with a unit, such as 90s or 5m")
	}
	return Duration(d), nil
}

// TypedLimit is TypedDuration for a setting that 0 turns off.
func TypedLimit(text string) (Duration, error) {
	d, err := time.ParseDuration(unwrap(text))
	if err != nil || d < 0 {
		return 0, errors.New("must be 0, or a duration with a unit, such as 500ms or 5s")
	}
	return Duration(d), nil
}

// mistakes are what people paste by accident, in the order in which to look for it.
var mistakes = []struct {
	pattern *regexp.Regexp
	hint    string
}{
	{regexp.MustCompile(`\$[{(A-Za-z]|\{\{|^%\w+%$`), "a variable in it has not been replaced by its value"},
	{regexp.MustCompile(`(?i)^\W*(redis|valkey)-cli\b|^\W*--?[a-z]+[ =]`),
		"it is a command line: give only the URL, with rediss:// for --tls"},
	{regexp.MustCompile(`(?i)^(password|user|ssl|abortConnect|defaultDatabase)=`),
		"it is part of a connection string for .NET: write a URL"},
	{regexp.MustCompile(`^\W*(export +)?[A-Z_][A-Z0-9_]* *=|^=`), "it begins with the name of a variable, or its =: give only the value"},
	{regexp.MustCompile(`\s#`), "it ends with a comment: put that on a line of its own"},
	{regexp.MustCompile(`[` + quotes + `]`), "it has a quotation mark: remove that"},
	{regexp.MustCompile(`\s`), "it has a space: remove that, or separate servers with commas"},
	{regexp.MustCompile(`[^\x00-\x7f]`), "it has a character that is not ASCII: type it again"},
	{regexp.MustCompile(`^[^/]*@`), "it has a login: write redis:// before that"},
}

// typingHint returns the end of an error about a flag or variable, or "" if it finds no cause. It shows no part of the text.
func typingHint(text string) string {
	text = logins.ReplaceAllString(text, "://")
	if odd, found := firstUnseen(text); found {
		return "; it " + odd.clause + ": type it again" // the position would not count the login
	}
	for _, m := range mistakes {
		if m.pattern.MatchString(text) {
			return "; " + m.hint
		}
	}
	return ""
}

// socketWarning returns a warning if the valid address of a Unix socket looks mistyped, or "".
func socketWarning(address string) string {
	switch odd := unseen(address); {
	case !isUnix(address):
	case odd != "":
		return odd + ", which is part of the path: type it again"
	case strings.Contains(address, ","+unixPrefix):
		return "is read as one path: give each server a flag of its own"
	case strings.ContainsAny(address, " ;") && strings.Count(address, ":") > 1:
		return "is read as one path: separate addresses with commas"
	case serverAfterPlus.MatchString(address):
		return "is read as one path: a node with replicas needs host:port"
	}
	return ""
}
