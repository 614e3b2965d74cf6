package remote

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestHScanEndsWithItsLastPageOrAnError(t *testing.T) {
	errGone := errors.New("gone")
	for _, test := range []struct {
		second     string
		sent, want error
		pairs      string
	}{
		{second: "*2\r\n$1\r\n0\r\n*2\r\n+b\r\n+2\r\n", pairs: "a 1 b 2"},
		{second: "*2\r\n$1\r\n0\r\n*2\r\n+b\r\n:2\r\n", want: ErrReply, pairs: "a 1"},
		{second: "-NOPERM no\r\n", want: ReplyError("NOPERM no"), pairs: "a 1"},
		{sent: errGone, want: errGone, pairs: "a 1"},
	} {
		var commands, pairs []string
		ask := Asker(func(args ...string) ([]byte, error) {
			if commands = append(commands, strings.Join(args, " ")); len(commands) == 1 {
				return []byte("*2\r\n$1\r\n9\r\n*2\r\n+a\r\n+1\r\n"), nil
			}
			return []byte(test.second), test.sent
		})
		var last error
		for page, err := range ask.HScan("h") {
			pairs, last = append(pairs, page.Keys...), err
		}
		if !errors.Is(last, test.want) || last != nil && last.Error() != "HSCAN: "+test.want.Error() || strings.Join(pairs, " ") != test.pairs {
			t.Errorf("%q: got %q and %v, want %q and %v", test.second, pairs, last, test.pairs, test.want)
		}
		if !slices.Equal(commands, []string{"HSCAN h 0 COUNT 1000", "HSCAN h 9 COUNT 1000"}) {
			t.Errorf("%q: sent %q", test.second, commands)
		}
	}
}
