package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"ringmain/internal/admin/progress"
)

// A command that has waited for quietFor says why. It says so again when the reason changes, and otherwise every repeatAfter.
const (
	quietFor    = 2 * time.Second
	repeatAfter = 15 * time.Second
	// On a terminal, a progress bar replaces the previous one. Elsewhere, it gets a line every barAfter.
	barAfter  = 5 * time.Second
	eraseLine = "\r\x1b[K"
)

// waitFor calls work, and meanwhile tells the user on standard error that the command waits for what. work can name another
// reason with progress.Set, and must not write to standard error.
func (f *Flags) waitFor(ctx context.Context, what string, work func(context.Context)) {
	began := time.Now()
	var said string
	var saidAt time.Duration
	columns, drawn := columnsOf(f.stderr), false
	ctx, stop := progress.Watch(ctx, what, func(what string) {
		waited := time.Since(began).Round(time.Second)
		switch {
		case progress.IsBar(what) && columns > 0:
			line := []rune(printable(what))
			fmt.Fprintf(f.stderr, "\r%s\x1b[K", string(line[:min(len(line), columns-1)]))
			drawn = true
		case progress.IsBar(what) && (!progress.IsBar(said) || waited >= saidAt+barAfter):
			said, saidAt = what, waited
			fmt.Fprintln(f.stderr, printable(what))
		case progress.IsBar(what), waited < quietFor, what == said && waited < saidAt+repeatAfter:
		default:
			if said, saidAt = what, waited; drawn {
				fmt.Fprint(f.stderr, eraseLine)
			}
			fmt.Fprintf(f.stderr, "ringmain %s: waiting for %s [%v]\n", f.command.Name, printable(what), waited)
		}
	})
	defer func() {
		if stop(); drawn {
			fmt.Fprint(f.stderr, eraseLine)
		}
	}()
	work(ctx)
}

// columnsOf returns the width of a terminal, or 0 if w is none.
func columnsOf(w io.Writer) int {
	if file, ok := w.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		if columns, _, err := term.GetSize(int(file.Fd())); err == nil && columns > 0 {
			return columns
		}
		return 80
	}
	return 0
}
