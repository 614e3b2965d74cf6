package move

import (
	"fmt"
	"regexp"
	"strings"

	"ringmain/internal/wording"
)

// named is how notes and errors must name a key, so that WithoutKeys finds it.
func named(key string) string { return fmt.Sprintf("the key %.64q", key) }

// namedKey matches a result of named, even if its end was cut off.
var namedKey = regexp.MustCompile(`the key "(?:[^"\\]|\\.)*"?`)

// WithoutKeys returns a text that may quote a note or an error of a move, for readers who may not see key names.
func WithoutKeys(text string) string {
	return namedKey.ReplaceAllLiteralString(text, "a key (see the log)")
}

// WithPatterns is WithoutKeys for the log, which shows the pattern of each key.
func WithPatterns(text string) string {
	if !strings.Contains(text, `the key "`) {
		return text
	}
	return namedKey.ReplaceAllStringFunc(text, wording.WithPatterns)
}

// Public returns a copy of s without key names, or nil if s is nil.
func (s *Status) Public() *Status {
	if s == nil {
		return nil
	}
	public := *s
	public.Note = WithoutKeys(s.Note)
	public.Condition.Detail = WithoutKeys(s.Condition.Detail)
	return &public
}
