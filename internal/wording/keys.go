package wording

import (
	"context"
	"log/slog"
	"regexp"
	"strconv"
)

// maxLoggedKey limits a key in the log, in bytes.
const maxLoggedKey = 128

// keyStart matches Django's version, and then short words without digits, each with its separator, up to the first colon.
var keyStart = regexp.MustCompile(`^(:\d:)?[{_]*([A-Za-z]{1,16}[ _.{/-]+)*([A-Za-z]{1,16}\}?:)?`)

// KeyPattern returns a pattern that shows the kind of a key, such as session:*. The rest of a key can be a secret.
func KeyPattern(key []byte) string {
	return string(keyStart.Find(key[:min(len(key), maxLoggedKey)])) + "*"
}

// showsKeys reports whether a log may have whole keys, which is only so at the level debug.
func showsKeys(log *slog.Logger) bool { return log.Enabled(context.Background(), slog.LevelDebug) }

// LoggedKey returns what a log may show of a key.
func LoggedKey(log *slog.Logger, key []byte) string {
	if showsKeys(log) {
		return string(key[:min(len(key), maxLoggedKey)])
	}
	return KeyPattern(key)
}

// quoted matches a result of %q, even if its end was cut off, and what precedes a pattern of the configuration.
var quoted = regexp.MustCompile(`(\] |keys: )?"(?:[^"\\]|\\.)*"?`)

// WithPatterns replaces each quoted key in a text by its KeyPattern. Patterns as in locks[0] "lock:*" stay.
func WithPatterns(text string) string {
	return quoted.ReplaceAllStringFunc(text, func(key string) string {
		if key[0] != '"' {
			return key
		}
		return strconv.Quote(KeyPattern([]byte(key[1:])))
	})
}

// LoggedText is LoggedKey for a text that quotes keys.
func LoggedText(log *slog.Logger, text string) string {
	if showsKeys(log) {
		return text
	}
	return WithPatterns(text)
}
