package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// This file finds mistyped prefixes. They would match no key, so all keys would stay on one node without any error.

const (
	// otherSeparators are typed in place of a comma.
	otherSeparators = ";|，、；"
	// Braces are missing here, because they begin hash tags.
	openingBrackets, closingBrackets = "[(<［（【", "])>］）】"
	prefixQuotes                     = quotes + "‹›´′″＂＇「」"
)

// ParseSpread returns the prefixes in the value of --spread, or nil if it has none. Commas separate them, with or without spaces. It
// refuses what CheckSpread refuses, and prefixes that seem mistyped. The error begins with the flag, and shows it corrected.
func ParseSpread(text string) ([]string, error) {
	var prefixes []string
	for prefix := range strings.SplitSeq(text, ",") {
		if prefix = strings.TrimSpace(prefix); prefix != "" {
			prefixes = append(prefixes, prefix)
		}
	}
	for _, prefix := range prefixes {
		if strings.HasPrefix(prefix, "--") {
			return nil, fmt.Errorf("--spread has no value before %q: write its prefixes, as in %s", clip(prefix), correctedSpread(""))
		}
		if mistake := prefixMistake(prefix); mistake != "" {
			return nil, fmt.Errorf("--spread: %q %s, which keys would need, too: write %s", clip(prefix), mistake, correctedSpread(text))
		}
	}
	if err := CheckSpread(prefixes); err != nil {
		return nil, fmt.Errorf("--spread: %w, as in %s", err, correctedSpread(text))
	}
	return prefixes, nil
}

// prefixMistake says what a prefix has that is hardly part of a key, as in "contains a space", or returns "".
func prefixMistake(prefix string) string {
	switch {
	case unseen(prefix) != "":
		return unseen(prefix)
	case withoutBrackets(prefix) != prefix:
		return "contains a bracket"
	case strings.ContainsAny(prefix, prefixQuotes):
		return "contains a quotation mark"
	case strings.ContainsFunc(prefix, unicode.IsSpace):
		return "contains a space"
	case joinedPrefixes.MatchString(prefix):
		return "contains the separator of a list"
	case strings.Contains(prefix, "："):
		return "contains a full-width colon"
	}
	return ""
}

// joinedPrefixes matches a separator between prefixes. A semicolon or a bar after a word can be part of keys, as in "user|".
var joinedPrefixes = regexp.MustCompile(`[,，、；]|[:_./-][;|]`)

// withoutBrackets removes the brackets of a list from one of its elements. It leaves pairs within the element, as in "[app]:" or "a[1]".
func withoutBrackets(prefix string) string {
	inner := strings.TrimRight(strings.TrimLeft(prefix, openingBrackets), closingBrackets)
	if strings.ContainsAny(inner, openingBrackets+closingBrackets) {
		return prefix
	}
	return inner
}

// meantPrefixes guesses the prefixes in a mistyped list. If that fails, it returns an example.
func meantPrefixes(text string) (meant []string) {
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r), strings.ContainsRune(otherSeparators+prefixQuotes+"{}", r):
			return ','
		case r == '：':
			return ':'
		case isPadding(r), r == '*', r == '?':
			return -1
		}
		return r
	}, strings.TrimPrefix(strings.ReplaceAll(text, `\"`, `"`), "spread: "))
	for part := range strings.SplitSeq(text, ",") {
		if part = withoutBrackets(part); part != "" && part[0] != '-' {
			meant = append(meant, part)
		}
	}
	if len(meant) == 0 || CheckSpread(meant) != nil || slices.ContainsFunc(meant, func(p string) bool { return prefixMistake(p) != "" }) {
		return []string{"cache:", "session:"}
	}
	return meant
}

// shellWord matches a text that needs no quotes in a shell.
var shellWord = regexp.MustCompile(`^[\w:,./-]+$`)

// correctedSpread returns the flag that a mistyped value stands for, ready for a shell.
func correctedSpread(text string) string {
	list := strings.Join(meantPrefixes(text), ",")
	if !shellWord.MatchString(list) {
		list = "'" + list + "'"
	}
	return "--spread " + list
}

// spreadWarnings warns of prefixes in a file that seem mistyped. They stay valid, because keys can have any bytes.
func (v *validator) spreadWarnings(path string, p *Pool) {
	for i, prefix := range p.Spread {
		if mistake := prefixMistake(prefix); mistake != "" && oddText(prefix) == "" { // the decoder warns of odd texts
			v.problem(fmt.Sprintf("%s.spread[%d]", path, i), "%q %s, so only keys with that are spread: you may mean %s",
				clip(prefix), mistake, Prefixes(meantPrefixes(prefix)))
		}
	}
}
