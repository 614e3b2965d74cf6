package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"golang.org/x/term"

	"ringmain/internal/api"
)

var topCommand = Command{
	Name: "top", Arguments: "[--interval DURATION] [--keys] [--config FILE]",
	Summary: "Show the load of the running Ringmain and of its servers, live",
	Details: `Shows each server's state, load, errors, hit rate, memory, keys and evictions, then the keys with
the most commands, and refreshes them every second. Press q to quit. Servers report their own
figures every 5 s; a dash stands for one that is not known. The hit rate is that of this proxy's
GET, GETEX and MGET in the interval.

If the output is not a terminal, it prints a line per server and interval: time, server, state,
commands/s, p50 and p99 in ms, errors/s, pending requests, hit rate in %, memory in bytes and in %
of maxmemory, keys, evictions/s. With replicas, the copies and the largest lag in bytes follow.

The command connects to the running Ringmain at admin.address in the configuration. If there is none,
it uses the default address. If clients need a login, only root and Ringmain's user see the keys.
If Ringmain also has a token, add --keys.`,
}

// minTopInterval is the shortest interval of `ringmain top`. A shorter interval would be useless, because
// Ringmain only updates its figures twice a second.
const minTopInterval = time.Second / 2

// top runs `ringmain top`.
func top(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(topCommand, stdout, stderr)
	file := flags.Config()
	interval := flags.Duration("interval", time.Second, "how often the figures are refreshed")
	withKeys := flags.Bool("keys", false, "send the token if the hot keys need it")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 0:
		return flags.Unexpected(rest[0])
	case *interval < minTopInterval:
		return flags.UsageError("--interval must be at least %v", minTopInterval)
	}
	o, err := operatorOf(flags, file, *withKeys)
	if err == nil && *withKeys {
		err = cmp.Or(o.fileErr, o.tokenErr)
	}
	if err != nil {
		return flags.Fail(err)
	}
	before, err := o.load(ctx)
	if err != nil {
		return flags.Fail(err)
	}
	if out, ok := stdout.(*os.File); ok && term.IsTerminal(int(out.Fd())) {
		o.flags = nil // a message would garble the screen
		err = showTop(ctx, o, before, *interval)
	} else {
		err = printTop(ctx, o, before, *interval, stdout)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// load reads the figures of the running Ringmain.
func (o *operator) load(ctx context.Context) (*topFigures, error) {
	f := &topFigures{site: o.site}
	if err := o.ask(ctx, http.MethodGet, "/api/stats", &f.Figures); err != nil {
		return nil, err
	}
	if err := o.loadKeys(ctx, &f.Keys); err != nil {
		return nil, err
	}
	return f, o.ask(ctx, http.MethodGet, "/api/pools", &f.PoolList)
}

// loadKeys reads the hot keys, if this user may see them. o only has the token with --keys: top keeps asking, and would hand it to
// any program that takes the address while Ringmain restarts.
func (o *operator) loadKeys(ctx context.Context, keys *api.KeyList) error {
	const path = "/api/keys"
	if err := o.ask(ctx, http.MethodGet, path, keys); !denies(statusOf(err)) {
		return err
	}
	via, err := o.privileged(ctx, o.token)
	if via.token != "" {
		return o.send(ctx, via, http.MethodGet, path, keys)
	}
	if err == nil && via.socket != nil {
		_ = o.send(ctx, via, http.MethodGet, path, keys) // the other figures are useful without them
	}
	return nil
}

// printTop prints the load after each interval. It returns when ctx ends, or when Ringmain does not
// respond.
func printTop(ctx context.Context, o *operator, before *topFigures, interval time.Duration, out io.Writer) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		now, err := o.load(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		l := now.since(before)
		at := now.At.Local().Format(time.TimeOnly)
		if _, err := fmt.Fprintf(out, "%s %s\n", at, l.summary()); err != nil {
			return err
		}
		for _, s := range l.servers {
			if _, err := fmt.Fprintf(out, "%s %s\n", at, s); err != nil {
				return err
			}
		}
		before = now
	}
}
