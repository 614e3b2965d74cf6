package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"

	"golang.org/x/term"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/backup"
	"ringmain/internal/config"
	"ringmain/internal/localserver"
	"ringmain/internal/move"
	"ringmain/internal/pools"
	"ringmain/internal/state/advice"
)

var restoreCommand = Command{
	Name: "restore", Arguments: "DIR|FILE...|- [--pool POOL | --only-counters --skip N | --describe] [--yes] [--config FILE]",
	Summary: "Copy the keys of a backup, or of a server's files, into a running durable pool",
	Details: `DIR is a folder from ringmain backup, or that of any Redis or Valkey server. FILE is a dump, an
append-only file, or a tar archive of any of these, also with gzip. - reads such a file from standard
input. No input is changed. Archives and append-only files need room in TMPDIR.
The pool can have any number of nodes, and its replicas get the keys, too.

The command first checks all files and the room in the pool, and prints what it would copy. With --yes,
it then copies the keys and functions. It never overwrites a key. After an interruption, run it again.
Without --yes, it also says whether the files would fit after a FLUSHALL.
Start the applications last: until the end, keys are missing, and those that they delete may return.

To read the files, it starts redis-server or valkey-server on this machine, which needs the memory of
the largest node. Several files that are not from one backup need their memory all at once.

In a fleet, the coordinator connects to this command, with TLS and a one-time password. If a firewall
is in the way, open a port and name it with --offer, or run the command on the coordinator's machine.

--pool is only needed if there are several durable pools.

If only a backup is left, --describe says how to build its pool again. It needs no running Ringmain.

A quorum is only restored with --only-counters, which needs no running Ringmain. Stop the old quorum,
and give the configuration of a new one with empty servers, instead of running quorum init. A backup
lacks the latest numbers, so --skip must say how far to move them ahead. The new quorum serves
nothing until all counters are there and the old locks have ended, for which the command waits.` + operatorDetails,
}

// One of these follows each error.
const (
	poolIsUnchanged  = "The pool is unchanged."
	poolIsIncomplete = "The pool may have a part of the keys. Run the command again to complete it, and only then start the applications."
)

// restore is a run of ringmain restore.
type restore struct {
	flags *Flags
	// These are from the command line.
	paths, modules           []string
	poolName, offer, program string
	rate                     int
	memory                   config.Size
	yes, force               bool

	operator *operator
	pool     api.PoolState
	finder   backup.Finder
	inputs   backup.Inputs
	batches  []backup.Inputs
	gate     *backup.Gate
}

// runRestore runs `ringmain restore`.
func runRestore(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(restoreCommand, stdout, stderr)
	r := &restore{flags: flags}
	source := flags.Config()
	flags.StringVar(&r.poolName, "pool", "", "the `POOL` to fill")
	flags.BoolVar(&r.yes, "yes", false, "copy the keys")
	flags.BoolVar(&r.force, "force", false, "go on although a node seems too small; no key is evicted. For counters: although old servers run")
	r.memory = defaultReaderMemory()
	flags.Func("memory", "load as many files at a time as fit into `SIZE`; by default, a quarter of the free memory", func(text string) error {
		return r.memory.UnmarshalText([]byte(text))
	})
	flags.IntVar(&r.rate, "rate", 0, "copy at most `N` keys per second, to spare running applications")
	flags.StringVar(&r.program, "server", "", "the `FILE` of the server program, if not redis-server or valkey-server in PATH")
	flags.StringVar(&r.offer, "offer", "", "the `ADDRESS` at which Ringmain reads the files here, :PORT or HOST:PORT; by default, a free port")
	flags.Func("module", "the `FILE` of a module that the files need; can be repeated", func(path string) error {
		r.modules = append(r.modules, path)
		return nil
	})
	describe := flags.Bool("describe", false, "only say how to build the pool of a backup again")
	counters := addCounterFlags(flags)
	paths, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(paths) == 0 || slices.Contains(paths, ""):
		return flags.UsageError("missing argument DIR or FILE")
	case len(paths) > move.MaxFiles:
		return flags.UsageError("name at most %d files at a time", move.MaxFiles)
	case slices.Contains(paths, "-") && term.IsTerminal(int(os.Stdin.Fd())):
		return flags.UsageError("- reads standard input, which is a terminal: add < FILE, or a pipe. With ssh, docker or kubectl, leave out -t")
	case *describe && (len(paths) > 1 || r.yes || counters.isWanted):
		return flags.UsageError("--describe takes one backup, and restores nothing: leave out other paths, --yes and --only-counters")
	case r.rate < 0 || r.rate > config.MaxRate:
		return flags.UsageError("--rate takes 1 to %d keys per second, or 0 for no limit", config.MaxRate)
	}
	err := counters.checkFlags(paths)
	if err != nil {
		return flags.Fail(err)
	}
	r.paths = paths
	ctx, stop := untilAnyEnding(ctx)
	defer stop()
	if *describe {
		err = describeBackupAt(ctx, flags, paths[0])
	} else if counters.isWanted {
		counters.yes, counters.force = r.yes, r.force
		err = counters.run(ctx, paths[0])
	} else if r.operator, err = newOperator(flags, source); err == nil {
		err = r.run(ctx)
	}
	if err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

func (r *restore) run(ctx context.Context) error {
	defer r.finder.Close()
	if err := r.prepare(ctx); err != nil {
		return unchanged(ctx, err)
	}
	defer r.gate.Close()
	r.warnOfClocks(ctx)
	return r.previewAndCopy(ctx)
}

// unchanged returns the error for a failure before the first key is copied.
func unchanged(ctx context.Context, err error) error {
	if _, isUsage := errors.AsType[usageError](err); isUsage {
		return err
	}
	return fmt.Errorf("%w\n%s", orInterrupted(ctx, err), poolIsUnchanged)
}

func orInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// prepare checks the files, and opens the gate unless it fails.
func (r *restore) prepare(ctx context.Context) (err error) {
	if r.pool, err = r.operator.poolByFlag(ctx, r.poolName); err != nil {
		return err
	}
	programs, err := localserver.Find(ctx, r.program)
	if site := r.flags.source.Site(); err != nil && site.InChart() {
		return fmt.Errorf("this container has no server program to read the files: use the Pod that the chart has with backup.enabled=true, as in %s. See %s",
			site.Kubectl("exec -i deployment/"+site.Name()+"-backup -- /ringmain restore - < FILE"), advice.ChartBackups)
	}
	if err != nil {
		return fmt.Errorf("%w.\nTo read the files, this machine %s", err, localserver.HowToInstall)
	}
	address, err := r.gateAddress(ctx)
	if err != nil {
		return err
	}
	loader := backup.Loader{Programs: programs, Modules: r.modules}
	r.flags.waitFor(ctx, "the check of the files", func(ctx context.Context) {
		r.finder = backup.Finder{Stdin: os.Stdin, Loader: loader, Report: func(text string) { progress.Set(ctx, text) }}
		r.inputs, err = r.finder.Find(ctx, r.paths)
	})
	if err != nil {
		return err
	}
	r.gate, err = backup.OpenGate(address, loader)
	return err
}

// gateAddress returns where the proxy that moves the pool's keys can reach this command. A coordinator on another machine is taken to
// be in the network of the pool's servers.
func (r *restore) gateAddress(ctx context.Context) (string, error) {
	host, port := "", "0"
	if r.offer != "" {
		var err error
		if host, port, err = net.SplitHostPort(r.offer); err != nil {
			return "", usageError("--offer takes HOST:PORT, such as 10.0.0.1:7390, or :PORT")
		}
	}
	if ip, err := netip.ParseAddr(host); host != "" && (err != nil || !ip.IsUnspecified()) {
		return r.offer, nil
	}
	peers := []string{r.operator.address}
	if r.pool.View != nil && !r.pool.View.Decides {
		for _, s := range r.pool.Servers {
			peers = append(peers, s.Address)
		}
	}
	host = "127.0.0.1"
	for _, peer := range peers {
		if ip, err := netip.ParseAddr(pools.Real{}.AddressToward(ctx, peer)); err == nil && !ip.IsLoopback() {
			host = ip.String()
			break
		}
	}
	return net.JoinHostPort(host, port), nil
}
