package config

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	// grouping matches numbers such as 64,000,000 or 64 000, and the beginning of 64,000MB.
	grouping    = regexp.MustCompile(`^\d{1,3}([,. '’]\d{3})+`)
	withDays    = regexp.MustCompile(`(?i)^(\d{1,6}) ?d(ays?)?$`)
	withDecimal = regexp.MustCompile(`^\d+,\d+ ?[a-zA-Z]+$`)
	looseSize   = regexp.MustCompile(`(?i)^(\d{1,9}(?:\.\d{1,3})?) ?([kmg])i?b?$`)
	plainBytes  = regexp.MustCompile(`(?i)^(\d+) ?b(ytes?)?$`)
)

// valueError is an error about a value, with a suggestion. The suggestion can contain a part of the value.
type valueError struct {
	error
	suggestion string
}

func (e valueError) Error() string { return e.error.Error() + e.suggestion }

// Unwrap returns the error without the suggestion.
func (e valueError) Unwrap() error { return e.error }

// numberHint suggests how to write a number that contains separators, such as 10,000. It returns "" for any other text.
func numberHint(text string) string {
	if !grouping.MatchString(text) {
		return ""
	}
	return "; write it without separators: " + clip(strings.Map(func(r rune) rune {
		if strings.ContainsRune(",. '’", r) {
			return -1
		}
		return r
	}, text))
}

// durationHint suggests how to correct an invalid duration, or returns "".
func durationHint(text string) string {
	if n, err := strconv.Atoi(text); err == nil && n > 0 {
		return fmt.Sprintf("; the unit is missing: write %ds or %dms", n, n)
	}
	if m := withDays.FindStringSubmatch(text); m != nil {
		n, _ := strconv.Atoi(m[1]) // never fails: m[1] has at most 6 digits
		return fmt.Sprintf("; write %dh", 24*n)
	}
	if withDecimal.MatchString(text) {
		return "; write " + clip(strings.ReplaceAll(text, ",", "."))
	}
	if _, err := time.ParseDuration(text + "s"); err == nil && strings.Trim(text, "-0123456789") != "" {
		return "; the last unit is missing: write " + clip(text+"s")
	}
	return ""
}

// sizeHint suggests how to correct an invalid size, or returns "".
func sizeHint(text string) string {
	if m := plainBytes.FindStringSubmatch(text); m != nil {
		return "; write " + clip(m[1])
	}
	m := looseSize.FindStringSubmatch(text)
	if m == nil {
		return numberHint(text)
	}
	number, _ := strconv.ParseFloat(m[1], 64) // never fails: m[1] has only digits and a point
	for _, u := range sizeUnits {
		if !strings.EqualFold(u.suffix[:1], m[2]) {
			continue
		}
		if bytes := number * float64(u.bytes); bytes >= 1 && bytes == float64(Size(bytes)) {
			return fmt.Sprintf("; write %v", Size(bytes))
		}
	}
	return ""
}
