package app

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
)

// reader blocks each write until the test allows it.
type reader struct {
	bytes.Buffer
	more chan struct{}
}

func (r *reader) Write(b []byte) (int, error) {
	<-r.more
	return r.Buffer.Write(b)
}

func TestLogWriterDropsAndCountsLinesIfTheReaderHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{more: make(chan struct{})}
		l := NewLogWriter(r)
		for range maxLogLines + 10 {
			_, _ = l.Write([]byte("line\n"))
			synctest.Wait()
		}
		close(r.more)
		synctest.Wait()
		_, _ = l.Write([]byte("the last\n"))
		l.Close()
		text := r.String()
		// While the reader blocks one line, maxLogLines others wait, and 9 are lost.
		if n := strings.Count(text, "line\n"); n < maxLogLines || n > maxLogLines+1 {
			t.Errorf("%d lines are kept", n)
		}
		if !strings.Contains(text, "missing here: 9 lines of the log") || !strings.HasSuffix(text, "the last\n") {
			t.Errorf("the log ends with %q", text[len(text)-100:])
		}
		_, _ = l.Write([]byte("too late\n"))
	})
}

func TestClosingALogWriterDoesNotWaitForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{more: make(chan struct{})}
		l := NewLogWriter(r)
		_, _ = l.Write([]byte("line\n"))
		l.Close() // returns after a timeout, which passes at once in the bubble
		close(r.more)
		synctest.Wait()
	})
}
