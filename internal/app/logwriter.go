package app

import (
	"fmt"
	"io"
	"sync"
	"time"

	"ringmain/internal/wording"
)

const (
	// If the program that reads the log is slow, up to maxLogLines lines wait for it.
	maxLogLines = 4096
	// closeTimeout is how long Close waits for the last lines.
	closeTimeout = time.Second
)

// LogWriter writes the lines of a log on its own goroutine. So if the program that reads the log
// hangs, this does not block the event loops. If too many lines are waiting, LogWriter drops the
// new lines. Later, it writes a line that says how many lines were dropped.
type LogWriter struct {
	to    io.Writer
	lines chan []byte
	ended chan struct{}

	mu      sync.Mutex
	dropped int
	closed  bool
}

// NewLogWriter starts to write to w. Nobody else may use w until Close has returned.
func NewLogWriter(w io.Writer) *LogWriter {
	l := &LogWriter{to: w, lines: make(chan []byte, maxLogLines), ended: make(chan struct{})}
	go l.run()
	return l
}

// Write copies a line, to write it later. It never fails. Any goroutine may call Write.
func (l *LogWriter) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return len(line), nil
	}
	select {
	case l.lines <- append([]byte(nil), line...):
	default:
		l.dropped++
	}
	return len(line), nil
}

func (l *LogWriter) run() {
	defer close(l.ended)
	for line := range l.lines {
		_, _ = l.to.Write(line) // there is nowhere to report an error
		if n := l.takeDropped(); n > 0 {
			_, _ = fmt.Fprintf(l.to, "(missing here: %s of the log, because its reader was too slow)\n", wording.Count(n, "line"))
		}
	}
}

// takeDropped returns how many lines were dropped, and resets this number to 0. While lines are
// still waiting in the queue, it changes nothing and returns 0: these lines are older than the
// dropped ones, and must be written first.
func (l *LogWriter) takeDropped() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) > 0 {
		return 0
	}
	n := l.dropped
	l.dropped = 0
	return n
}

// Close waits until all lines are written, but no longer than closeTimeout, because the program
// that reads the log may hang. After Close, Write drops all lines.
func (l *LogWriter) Close() {
	l.mu.Lock()
	if !l.closed {
		l.closed = true
		close(l.lines)
	}
	l.mu.Unlock()
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-l.ended:
	case <-timer.C:
	}
}
