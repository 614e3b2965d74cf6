package serverinfo

import (
	"bytes"
	"testing"
)

func FuzzOnlyOneWholeReplyCountsAsPlain(f *testing.F) {
	for text, want := range map[string]Pong{
		"": Incomplete, "+PO": Incomplete, "+PONG\r\n": Plain, "-NOAUTH no\r\n": Plain, "\x15\x03\x01": NotPlain,
		"+PONG\r\n+OK\r\n": PlainRefusal, "-ERR max number of clients reached\r\n": PlainRefusal,
	} {
		if got := ReadPong([]byte(text)); got != want {
			f.Errorf("%q: got %d, want %d", text, got, want)
		}
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if got := ReadPong(b); got == Plain && bytes.Count(b, []byte("\n")) != 1 || got == Incomplete && len(b) >= MaxPong {
			t.Errorf("%q: got %d", b, got)
		}
	})
}
