package scripts

import (
	"slices"
	"strings"
)

// declaresNoWrites reports whether the first line of a script has the flag no-writes, which the servers enforce.
func declaresNoWrites(body string) bool {
	shebang, _ := cutShebang(body)
	for word := range strings.FieldsSeq(shebang) {
		flags, found := strings.CutPrefix(word, "flags=")
		if found && slices.Contains(strings.Split(flags, ","), "no-writes") {
			return true
		}
	}
	return false
}
