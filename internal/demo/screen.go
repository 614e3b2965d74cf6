package demo

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/term"
)

// screen prints the demo's text. In a terminal, a status line follows it, which later output replaces.
type screen struct {
	out      io.Writer
	terminal *os.File // out, or nil if that is no terminal
	shown    string   // the status line
	// err is the first error of a write, at which failed is called.
	err    error
	failed func()
}

func newScreen(out io.Writer, failed func()) *screen {
	s := &screen{out: out, failed: failed}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		s.terminal = f
	}
	return s
}

func (s *screen) write(text string) {
	if s.err != nil {
		return
	}
	if _, s.err = io.WriteString(s.out, text); s.err != nil {
		s.failed()
	}
}

// say prints a line.
func (s *screen) say(format string, args ...any) {
	s.clearStatus()
	s.write(fmt.Sprintf(format, args...) + "\n")
}

func (s *screen) heading(text string) { s.say("\n%s\n%s", text, strings.Repeat("-", len(text))) }

// status replaces the status line with ASCII text.
func (s *screen) status(format string, args ...any) {
	if s.terminal == nil {
		return
	}
	text := fmt.Sprintf(format, args...)
	if width, _, err := term.GetSize(int(s.terminal.Fd())); err == nil && width > 0 {
		text = text[:min(len(text), width-1)] // a wrapped line could not be replaced
	}
	if text != s.shown {
		s.write(fmt.Sprintf("\r%-*s", len(s.shown), text))
		s.shown = text
	}
}

func (s *screen) clearStatus() {
	const echo = len("^C")
	if s.shown != "" {
		s.write("\r" + strings.Repeat(" ", len(s.shown)+echo) + "\r")
		s.shown = ""
	}
}

// bar draws a progress from 0 to 1.
func bar(progress float64) string {
	const width = 20
	done := int(progress * width)
	return fmt.Sprintf("[%s%s] %3.0f%%", strings.Repeat("#", done), strings.Repeat(".", width-done), 100*progress)
}

// number writes a count with commas between the thousands.
func number(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

func duration(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", d.Round(time.Millisecond).Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}
