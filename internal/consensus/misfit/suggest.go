package misfit

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file derives patterns from keys. Each one can be pasted between quotation marks into YAML, a shell or a list with commas.

// MaxKey is the number of bytes of a key that are examined, kept or logged.
const MaxKey = 128

// Suggestion has the patterns for the key of a lock.
type Suggestion struct {
	// Glob matches the key and others like it, by a word such as "lock". It is "" if the key has no such word, because a pattern
	// could then take cached values, too.
	Glob string
	// Without a Glob, Exact matches only this key, unless it is "". Shared is then the beginning that Django or Laravel gives to all
	// its keys, or else the account's key_prefix, as the beginning of a pattern.
	Exact, Shared string
}

var (
	word       = regexp.MustCompile(`[\pL\pN]+`)
	lockWords  = []string{"lock", "locks", "mutex", "redlock"}
	storeWords = []string{"cache", "database"}
	// frameworkPrefix matches Django's PREFIX:VERSION:, or else Laravel's APP_database_APP_cache_ in its spellings.
	frameworkPrefix = regexp.MustCompile(`^[^:]*:\d:|^.*?[_-]cache[_:-]+`)
	djangoVersion   = regexp.MustCompile(`^:\d:`)
)

// Suggest returns the patterns for a key, which begins with the account's keyPrefix.
func Suggest(key, keyPrefix []byte) (s Suggestion) {
	isWhole := len(key) <= MaxKey
	name, found := strings.CutPrefix(string(key[:min(len(key), MaxKey)]), string(keyPrefix))
	if !found {
		return s
	}
	account, shared := literal(string(keyPrefix)), frameworkPrefix.FindString(name)
	words := word.FindAllStringIndex(name, -1)
	for i, at := range words {
		w, rest := name[at[0]:at[1]], name[at[1]:]
		isLock := isWordOf([]byte(w), lockWords) && !hasDigit(w) // a star would replace it
		if !isLock || rest == "" && !isWhole || i > 0 && djangoVersion.MatchString(rest) || namesApplication(rest) {
			continue
		}
		s.Glob = account + generalised(name[:at[1]], len(shared))
		if _, size := utf8.DecodeRuneInString(rest); size > 0 {
			s.Glob += literal(rest[:size]) + "*"
		}
		return s
	}
	s.Shared = account + literal(shared)
	if exact := account + literal(name); isWhole && !strings.Contains(exact, "?") {
		s.Exact = exact
	}
	return s
}

// Like returns a pattern for a key, and for those that only have other IDs. If its name is nothing but an ID, the pattern has that,
// because it would otherwise match all of a framework's keys.
func Like(key []byte) string {
	name := string(key[:min(len(key), MaxKey)])
	shared := frameworkPrefix.FindString(name)
	glob := literal(name)
	if slices.ContainsFunc(word.FindAllString(name[len(shared):], -1), func(w string) bool { return !hasDigit(w) }) {
		glob = generalised(name, len(shared))
	}
	if len(key) > MaxKey || glob == "" {
		glob += "*"
	}
	return glob
}

// QueuePattern returns a pattern for the key of a job queue, and for the library's other keys.
func QueuePattern(key []byte) string {
	name := key[:min(len(key), MaxKey)]
	for _, at := range word.FindAllIndex(name, -1) {
		if w := name[at[0]:at[1]]; isWordOf(w, queueWords) || isWordOf(w, jobWords) {
			return Like(name[:at[1]]) + "*"
		}
	}
	return Like(key)
}

// namesApplication reports whether the text after a word continues a prefix such as smart_lock_database_.
func namesApplication(rest string) bool {
	return !strings.HasPrefix(rest, ":") && slices.ContainsFunc(word.FindAllString(rest, -1), func(w string) bool { return isAmong(w, storeWords) })
}

func isAmong(w string, words []string) bool { return slices.Contains(words, strings.ToLower(w)) }

// generalised is literal with a star for each run of words that have digits, which are probably IDs. The first word and the first
// fixed bytes stay.
func generalised(text string, fixed int) string {
	var glob strings.Builder
	done, inRun := 0, false
	for i, at := range word.FindAllStringIndex(text, -1) {
		isID := i > 0 && at[0] >= fixed && hasDigit(text[at[0]:at[1]])
		if isID && !inRun {
			glob.WriteString(literal(text[done:at[0]]) + "*")
		}
		if inRun = isID; isID {
			done = at[1]
		}
	}
	return glob.String() + literal(text[done:])
}

func hasDigit(text string) bool { return strings.ContainsFunc(text, unicode.IsDigit) }

// literal returns a pattern that matches a text. It has a question mark for each byte that could not be pasted.
func literal(text string) string {
	var glob strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case strings.ContainsRune("*?[", r):
			glob.WriteString("[" + text[:size] + "]")
		case unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune(":_-./{}@#=+|]", r):
			glob.WriteString(text[:size])
		default:
			glob.WriteString(strings.Repeat("?", size))
		}
		text = text[size:]
	}
	return glob.String()
}

// RateLimits returns a pattern for a key and others like it, or "" if there is none that is narrower than the key's present pattern.
// matches is that one.
func RateLimits(key []byte, matches func(key []byte) bool) string {
	name, end := string(key[:min(len(key), MaxKey)]), 0
	for part := range strings.SplitAfterSeq(name, ":") {
		if !strings.HasSuffix(part, ":") {
			break
		}
		if matches(key[:end]) && part != ":" && !hasDigit(part) {
			return literal(name[:end+len(part)]) + "*"
		}
		if matches(key[:end]) { // the next part is an ID
			break
		}
		end += len(part)
	}
	return ""
}
