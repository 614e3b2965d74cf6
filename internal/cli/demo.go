package cli

import (
	"context"
	"io"
	"os"
	"slices"
	"time"

	"ringmain/internal/demo"
)

var demoCommand = Command{
	Name: "demo", Arguments: "[sidecars|durable] [--wait DURATION] [--server FILE]",
	Summary: "Watch real servers on this machine fail, while every reply is checked",
	Details: `The demo starts redis-server or valkey-server six times, and runs clients that check every reply,
while the dashboard shows what happens. A broken promise makes it fail.

  sidecars   Two sidecars share a cache, a rate limiter, a lock and a counter. One server of the cache
             and one of the quorum die, and return empty. It counts failures, and shows the longest waits.
  durable    A pool with 100,000 keys gets another server, and loses a primary. This is the default.

It uses free ports on 127.0.0.1, reads no configuration, and leaves nothing behind. To look around
for as long as you like, run it with --wait 1h, and press Enter for each step.`,
}

// How long the demo waits before each step, if somebody can press Enter and if not.
const attendedWait, unattendedWait = 15 * time.Second, 3 * time.Second

// runDemo runs `ringmain demo`.
func runDemo(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(demoCommand, stdout, stderr)
	options := demo.Options{Input: os.Stdin, Output: stdout}
	flags.DurationVar(&options.Wait, "wait", attendedWait, "the `DURATION` for which each step waits for Enter; without a terminal, "+
		unattendedWait.String()+" unless given")
	flags.StringVar(&options.Program, "server", "", "the `FILE` of the server program, if not redis-server or valkey-server in PATH")
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q", rest[1])
	case len(rest) == 1 && !slices.Contains([]string{"sidecars", "sidecar", "durable"}, rest[0]):
		return flags.UsageError("unexpected argument %q: use sidecars or durable", rest[0])
	case options.Wait < 0:
		return flags.UsageError("--wait must not be negative")
	case !flags.Given("wait") && !demo.IsKeyboard(options.Input):
		options.Wait = unattendedWait
	}
	options.Sidecars = len(rest) == 1 && rest[0] != "durable"
	ctx, stop := untilAnyEnding(ctx)
	defer stop()
	if err := demo.Run(ctx, options); err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}
