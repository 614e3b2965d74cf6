package peers

import (
	"strconv"
	"strings"
)

// Badge has the steps of a follow.Badge: the placement in force, and then those that the proxy has left.
type Badge []Step

// Step is a placement, and the time since which it is in force, or at which it was left. At is in milliseconds since 1970.
type Step struct {
	Placement string
	At        int64
}

// MaxBadgeSteps is the length of the longest valid Badge.
const MaxBadgeSteps = 5

// String returns the text that follows the incarnation in a name.
func (b Badge) String() (text string) {
	for _, s := range b {
		text += ":" + s.Placement + ":" + strconv.FormatInt(s.At, 10)
	}
	return text
}

// parseBadge reads what follows the first colon.
func parseBadge(text string) (b Badge) {
	fields := strings.SplitN(text, ":", 2*MaxBadgeSteps+1)
	if len(fields)%2 != 0 {
		return nil
	}
	for i := 0; i < len(fields); i += 2 {
		at, err := strconv.ParseInt(fields[i+1], 10, 64)
		if err != nil || at <= 0 || fields[i] == "" {
			return nil
		}
		b = append(b, Step{fields[i], at})
	}
	return b
}
