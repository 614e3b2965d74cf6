package cli

import (
	"context"
	"fmt"
	"time"

	"ringmain/internal/admin/progress"
)

// A command that has waited for quietFor says why. It says so again when the reason changes, and otherwise every repeatAfter.
const (
	quietFor    = 2 * time.Second
	repeatAfter = 15 * time.Second
)

// waitFor calls work, and meanwhile tells the user on standard error that the command waits for what. work can name another
// reason with progress.Set, and must not write to standard error.
func (f *Flags) waitFor(ctx context.Context, what string, work func(context.Context)) {
	began := time.Now()
	var said string
	var saidAt time.Duration
	ctx, stop := progress.Watch(ctx, what, func(what string) {
		waited := time.Since(began).Round(time.Second)
		if waited < quietFor || what == said && waited < saidAt+repeatAfter {
			return
		}
		said, saidAt = what, waited
		fmt.Fprintf(f.stderr, "ringmain %s: waiting for %s [%v]\n", f.command.Name, printable(what), waited)
	})
	defer stop()
	work(ctx)
}
