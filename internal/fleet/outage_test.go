package fleet

import (
	"strings"
	"testing"
)

func TestOutageLogsItsFirstCauseAndThoseThatLast(t *testing.T) {
	for causes, want := range map[string]string{
		"aaaa":              "a",
		"abbb":              "ab",
		"abcd":              "a",
		"abbaabb":           "ab",
		"abbccddeeffgghhii": "abcdefgh",
	} {
		var o outage
		var logged strings.Builder
		for _, cause := range causes {
			if o.isNews(string(cause)) {
				logged.WriteRune(cause)
			}
		}
		if logged.String() != want {
			t.Errorf("of the causes %s, the log has %s, want %s", causes, logged.String(), want)
		}
	}
}
