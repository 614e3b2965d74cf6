package serverinfo

import (
	"bytes"
	"io"
	"os"
	"syscall"
	"testing"
	"time"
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

func TestDialTriesAClosedPortOnlyForAMoment(t *testing.T) {
	for _, c := range []struct {
		err              error
		repeated         int
		elapsed, timeout time.Duration
		want             bool
	}{
		{syscall.ECONNREFUSED, 0, 0, time.Second, true},
		{syscall.ECONNRESET, 0, 400 * time.Millisecond, time.Second, true},
		{io.EOF, 0, time.Minute, 0, true},
		{syscall.ECONNREFUSED, 20, 0, 0, false},
		{syscall.ECONNREFUSED, 0, 500 * time.Millisecond, time.Second, false},
		{os.ErrDeadlineExceeded, 0, 0, time.Second, false},
		{nil, 0, 0, time.Second, false},
	} {
		if got := MaySwitch(c.err, c.repeated, c.elapsed, c.timeout); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
