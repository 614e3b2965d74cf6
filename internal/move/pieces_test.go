package move

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestHalvesOfAPieceKeepElementsWholeAndInOrder(t *testing.T) {
	for piece, want := range map[string]string{
		"RPUSH k a b c":             "[[RPUSH k a]] [[RPUSH k b c]]",
		"ZADD k 1 a 2 b 3 c":        "[[ZADD k 1 a]] [[ZADD k 2 b 3 c]]",
		"SET k abc":                 "[[SET k a]] [[APPEND k bc]]",
		"XADD k 1 a b|XADD k 2 c d": "[[XADD k 1 a b]] [[XADD k 2 c d]]",
		"HSET k field value":        "[] []",
		"XADD k 1 a b c d":          "[] []",
	} {
		var commands [][]string
		for command := range strings.SplitSeq(piece, "|") {
			commands = append(commands, strings.Fields(command))
		}
		if got := fmt.Sprint(halve(commands)); got != want {
			t.Errorf("%s: got %s, want %s", piece, got, want)
		}
	}
}

func TestInvalidPieceDiffersFromAnEmptyOne(t *testing.T) {
	for piece, want := range map[string][]string{
		"*0\r\n": {},
		"*2\r\n*2\r\n$2\r\n\r\n\r\n,-inf\r\n$0\r\n\r\n": {"\r\n", "-inf", ""},
		"*1\r\n$-1\r\n":      nil,
		"*1\r\n$9\r\nab\r\n": nil,
		"*1\r\n_\r\n":        nil,
		"+OK\r\n":            nil,
	} {
		var it item
		if got := it.wordsOf(reply(piece), 1); !slices.Equal(got, want) || (it.refusal != "") != (want == nil) {
			t.Errorf("%q: got %q with the refusal %q, want %q", piece, got, it.refusal, want)
		}
	}
}
