package misfit

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"slices"
	"strings"
)

// This file recognises the tokens of locks, and the keys of some libraries.

// The patterns of the lists in which libraries keep their tagged items. Symfony puts a control character on each side of its word.
const (
	LaravelTags = "*tag:*:entries"
	SymfonyTags = "*[^#-~]tags[^#-~]*"
)

// SymfonyTagKeys are such keys of Symfony 5 and 6, without and with a namespace.
var SymfonyTagKeys = []string{"\x00tags\x00t", "n:\x00tags\x00t", "\x01tags\x01t", "n:\x01tags\x01t"}

// TagPattern returns the pattern of a key that lists tagged items, or "".
func TagPattern(key []byte) string {
	switch rest, isList := bytes.CutSuffix(key, []byte(":entries")); {
	case isList && bytes.Contains(rest, []byte("tag:")):
		return LaravelTags
	case bytes.Contains(key, []byte("\x00tags\x00")), bytes.Contains(key, []byte("\x01tags\x01")):
		return SymfonyTags
	}
	return ""
}

// IsTaggedItem reports whether a value has the header of an item of Symfony's RedisTagAwareAdapter, which stores it beside its lists. The
// header ends with the length of the tags, in three bytes.
func IsTaggedItem(value []byte) bool {
	const header = 13
	return len(value) >= header && value[0] == 0x9d && value[9] == 0x5f && int(binary.BigEndian.Uint32(value[9:])&0xffffff) <= len(value)-header
}

// harmlessLocks are in the names of the locks of Laravel's scheduler and Cache::flexible, which applications cannot choose.
var harmlessLocks = []string{"framework/schedule-", `framework\schedule-`, "illuminate:cache:flexible:lock:"}

// IsHarmlessLock reports whether a cache takes a lock without any setting.
func IsHarmlessLock(key []byte) bool {
	return slices.ContainsFunc(harmlessLocks, func(name string) bool { return bytes.Contains(key, []byte(name)) })
}

// The lengths of a token. Laravel's is the shortest.
const minToken, maxToken = 16, 128

var (
	tokenCharacters = regexp.MustCompile(`^[\w+/=-]+$`)
	uuid            = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)
	oneClass        = regexp.MustCompile(`^([a-z]+|[A-Z]+|\d+)$`)
	readable        = regexp.MustCompile(`^([A-Z]?[a-z]{2,})+\d*$`)
)

// IsToken reports whether a value is only random characters, such as a UUID, hexadecimal digits or Base64, and no number or phrase. In
// doubt, it is one: a refusal is noticed, and a lost lock is not.
func IsToken(value []byte) bool {
	if len(value) < minToken || len(value) > maxToken || !tokenCharacters.Match(value) {
		return false
	}
	if uuid.Match(value) || bytes.HasSuffix(value, []byte("==")) { // their runs can all be numbers or words
		return true
	}
	runs := strings.FieldsFunc(string(value), func(r rune) bool { return strings.ContainsRune("_+/=-", r) })
	isShort := len(value) == minToken && len(runs) == 1 // too many of these would be readable by chance
	return slices.ContainsFunc(runs, func(run string) bool {
		return len(run) > 3 && !oneClass.MatchString(run) && (isShort || !readable.MatchString(run)) // not v2
	})
}
