package servererr

import (
	"regexp"
	"slices"
	"strings"
)

// passingCodes begin errors about the present state of a server or a connection.
var passingCodes = []string{"ask", "busy", "clusterdown", "loading", "masterdown", "misconf", "moved", "noauth", "noreplicas", "oom", "readonly", "tryagain", "wrongpass"}

var (
	// passingWords mark other errors that pass, and so do troubleWords unless the error also has refusingWords.
	passingWords  = regexp.MustCompile(`\b(again|busy|exceed\w*|later|loading|max number|rate.limit\w*|retry|temporar\w*|throttl\w*|timed out|timeout|too many)\b`)
	troubleWords  = regexp.MustCompile(`\b(backend|connect\w*|down|fail\w*|internal|limit|overload\w*|unavailable|unreachable|upstream)\b`)
	refusingWords = regexp.MustCompile(`\b(command|denied|disabled|forbidden|not (allowed|implemented|permitted|support\w*)|reserved|restricted|unsupported)\b`)
)

// IsDenial reports whether the text of an error says in Redis' words that a server does not know a command, or does not permit it.
func IsDenial(text string) bool {
	return KindOf(text) == NoPermission || strings.HasPrefix(strings.ToLower(text), "err unknown")
}

// IsUnsupported reports whether the text of an error means that a server will not execute this valid command next time either, because
// it lacks or forbids it. Each service has its own words for this, so only errors that are known to pass do not count.
func IsUnsupported(text string) bool {
	text = strings.ToLower(text)
	switch code, _, _ := strings.Cut(text, " "); {
	case code == "noperm" || strings.HasPrefix(text, "err unknown"): // these repeat the command, which can have any word
		return true
	case text == "" || slices.Contains(passingCodes, code) || passingWords.MatchString(text):
		return false
	}
	return !troubleWords.MatchString(text) || refusingWords.MatchString(text)
}
