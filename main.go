// Ringmain is a proxy between Redis clients and a set of Redis servers. Clients see one Redis, and
// Ringmain distributes their keys over the servers.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"ringmain/internal/app"
	"ringmain/internal/cli"
	"ringmain/internal/config"
)

func main() {
	ctx, drainCtx, stop := interrupts()
	code := run(ctx, drainCtx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// interrupts returns two contexts. The first SIGTERM or Ctrl-C ends the context ctx, and Ringmain begins to
// stop. The second signal ends drainCtx, and Ringmain no longer waits for its clients. stop ends both contexts,
// and gives the signals their usual effect again.
func interrupts() (ctx, drainCtx context.Context, stop func()) {
	ctx, first := context.WithCancel(context.Background())
	drainCtx, second := context.WithCancel(context.Background())
	signal.Ignore(syscall.SIGPIPE) // otherwise, Ringmain would end if the program that reads its log ends
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	var watch sync.WaitGroup
	watch.Go(func() {
		for _, cancel := range []context.CancelFunc{first, second} {
			if _, ok := <-signals; ok {
				cancel()
			}
		}
	})
	return ctx, drainCtx, func() {
		signal.Stop(signals)
		close(signals)
		watch.Wait()
		first()
		second()
	}
}

var (
	serveCommand = cli.Command{
		Name: "serve", Arguments: "[--config FILE [--watch] | --node URL…]", Summary: "Run the proxy (the default command)",
		Details: "With --node or RINGMAIN_NODES, it needs no file. A URL is redis://user:password@host:6379/0, or\nrediss://… for TLS. If RINGMAIN_CLIENT_PASSWORD is set, clients must log in with it.\n\nWith --reroute and --quorum, too, any number of sidecars share a cache that reroutes around a dead\nserver, and keep locks and counters on the quorum. Run ringmain quorum init first, once.\n\nWith --data or RINGMAIN_DATA, it is the member of a fleet: sidecars with the same URLs follow\nit, and keys move when ringmain servers adds a server.\n\nWithout URLs and --config, it reads config.yaml in the working directory. If there is no such\nfile, it serves three embedded servers to try Ringmain out. Unlike other commands, it leaves\n/etc/ringmain/config.yaml to the service, unless --config names it.\n\nSIGHUP makes it read the configuration again, like the command reload. With --watch, it does so\nwhenever the file changes. SIGUSR2 starts the program again, and the new process\ntakes over without refusing clients.",
	}
	versionCommand = cli.Command{Name: "version", Summary: "Print the versions of Ringmain and Go, and the platform"}
)

// commands returns all commands, in the order of the usage text. When drainCtx ends, the command serve no
// longer waits for its clients.
func commands(drainCtx context.Context) []cli.Command {
	first, last := serveCommand, versionCommand
	first.Run, last.Run = serveFunc(drainCtx), version
	generate := cli.Generate(func() []cli.Command { return commands(drainCtx) })
	return cli.Sorted(slices.Concat([]cli.Command{first}, cli.Commands(), []cli.Command{generate, last}))
}

// run executes a command line and returns the exit code.
func run(ctx, drainCtx context.Context, args []string, stdout, stderr io.Writer) int {
	name := "serve"
	if len(args) > 0 {
		switch first := args[0]; {
		case slices.Contains([]string{"help", "-h", "-help", "--help"}, first):
			return help(ctx, drainCtx, args[1:], stdout, stderr)
		case first == "-version" || first == "--version":
			name, args = "version", args[1:]
		case first == "" || first[0] != '-':
			name, args = first, args[1:]
		}
	}
	all := commands(drainCtx)
	for _, c := range all {
		if c.Name == name {
			return c.Run(ctx, args, stdout, stderr)
		}
	}
	cli.PrintUnknown(stderr, name, all)
	return cli.ExitUsage
}

// help prints the help of the program, or of the command in args.
func help(ctx, drainCtx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] != "help" && args[0] != "" && args[0][0] != '-' {
		return run(ctx, drainCtx, slices.Concat(formOf(args), []string{"--help"}), stdout, stderr)
	}
	cli.PrintUsage(stdout, commands(drainCtx))
	return cli.ExitOK
}

// formOf returns the command in args, with the next argument unless that is a flag, as in "generate config".
func formOf(args []string) []string {
	if len(args) > 1 && !strings.HasPrefix(args[1], "-") {
		return args[:2]
	}
	return args[:1]
}

func version(_ context.Context, args []string, stdout, stderr io.Writer) int {
	flags := cli.NewFlags(versionCommand, stdout, stderr)
	rest, code, done := flags.Parse(args)
	if done {
		return code
	}
	if len(rest) > 0 {
		return flags.UsageError("unexpected argument %q", rest[0])
	}
	fmt.Fprintln(stdout, "ringmain", app.Version, runtime.Version(), runtime.GOOS+"/"+runtime.GOARCH)
	return cli.ExitOK
}

// serveFunc returns the function that executes the command serve. This function runs the proxy until its own
// context ends. Then it waits until all clients have received their replies, or until drainCtx
// ends.
func serveFunc(drainCtx context.Context) func(context.Context, []string, io.Writer, io.Writer) int {
	return func(ctx context.Context, args []string, stdout, stderr io.Writer) int {
		flags := cli.NewFlags(serveCommand, stdout, stderr)
		file := flags.ConfigToServe()
		watch := flags.Bool("watch", false, "reload the configuration when the file changes")
		rest, code, done := flags.Parse(args)
		if done {
			return code
		}
		if len(rest) > 0 {
			return flags.Unexpected(rest[0])
		}
		hangups := make(chan os.Signal, 1)
		signal.Notify(hangups, syscall.SIGHUP)
		defer signal.Stop(hangups)
		if err := file.CanReload(); err != nil && app.TakesOver() { // the old process has emptied the pipe
			return flags.Fail(err)
		}
		cfg, contents, err := file.Load(ctx)
		if err != nil {
			return flags.Fail(err)
		}
		lines := app.NewLogWriter(stderr)
		log := app.NewLog(cfg.Log, lines)
		reload := func() (*config.Config, error) { return file.Reload(ctx) }
		source := app.Source{Load: reload, Path: file.Path(), Site: file.Site(), CanLoad: file.CanReload, Log: log.Use, Hangups: hangups}
		if *watch {
			source.File, source.Contents = file.Path(), contents
			if err := file.CanReload(); err != nil {
				log.Warn("--watch has no effect", "cause", err)
			} else if source.File == "" {
				log.Warn("--watch has no effect", "cause", "there is no configuration file")
			}
		}
		source.Mistaken = func(ctx context.Context) bool { return file.AwaitCluster(ctx, cfg) }
		err = app.Serve(ctx, cfg, source, log.Logger, func(ctx context.Context, proxy *app.App) error {
			return runUntil(ctx, drainCtx, proxy.Run, proxy.DrainTime)
		})
		lines.Close()
		if err != nil {
			return flags.Fail(err)
		}
		return cli.ExitOK
	}
}

// grace is how long the other parts of the program may take to end after all clients are disconnected.
const grace = 3 * time.Second

// runUntil calls run, which is App.Run, and returns its error. After ctx has ended, run must return within
// drain() + grace. After drainCtx has ended, run must return within grace. If run does not return in time,
// runUntil returns an error. So an event loop that hangs cannot keep the process alive.
func runUntil(ctx, drainCtx context.Context, run func(ctx, drainCtx context.Context) error, drain func() time.Duration) error {
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, drainCtx) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	timeout := time.NewTimer(drain() + grace)
	defer timeout.Stop()
	select {
	case err := <-ended:
		return err
	case <-timeout.C:
	case <-drainCtx.Done():
		timeout.Reset(grace)
		select {
		case err := <-ended:
			return err
		case <-timeout.C:
		}
	}
	return errors.New("shutdown is incomplete: an event loop or another part does not end")
}
