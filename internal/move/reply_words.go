package move

import (
	"strconv"
	"strings"
)

// words returns the strings and numbers in an array, also those in nested ones, or nil if it has anything else. They share one
// allocation, because a large key has millions. expected is about how many there are.
func (r reply) words(expected int64) []string {
	if len(r) == 0 || r[0] != '*' {
		return nil
	}
	words := make([]string, 0, min(expected, int64(len(r)/4)))
	for rest := string(r); rest != ""; {
		end := strings.IndexByte(rest, '\n')
		if end < 2 {
			return nil
		}
		kind, line := rest[0], rest[1:end-1]
		switch rest = rest[end+1:]; kind {
		case '*', '~', '%':
		case '+', ':', ',':
			words = append(words, line)
		case '$':
			n, err := strconv.Atoi(line)
			if err != nil || n < 0 || n > len(rest)-2 {
				return nil
			}
			words, rest = append(words, rest[:n]), rest[n+2:]
		default:
			return nil
		}
	}
	return words
}
