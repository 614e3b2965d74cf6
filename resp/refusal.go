package resp

import (
	"slices"
	"strings"
)

// passingCodes begin errors about the present state of a server or a connection, and passingWords mark other such errors.
var (
	passingCodes = []string{"ask", "busy", "clusterdown", "loading", "masterdown", "misconf", "moved", "noauth", "noreplicas", "oom", "readonly", "tryagain", "wrongpass"}
	passingWords = []string{"again", "busy", "exceed", "internal", "later", "limit", "loading", "max number", "temporar", "throttl", "timed out", "timeout", "too many"}
)

// IsUnsupported reports whether the text of an error means that a server will not execute this valid command next time either, because
// it lacks or forbids it. Each service has its own words for this, so only errors that are known to pass do not count.
func IsUnsupported(text string) bool {
	text = strings.ToLower(text)
	code, _, _ := strings.Cut(text, " ")
	if code == "noperm" || strings.HasPrefix(text, "err unknown") { // these repeat the command, which can have any word
		return true
	}
	return text != "" && !slices.Contains(passingCodes, code) && !slices.ContainsFunc(passingWords, func(word string) bool { return strings.Contains(text, word) })
}
