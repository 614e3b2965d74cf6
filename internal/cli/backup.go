package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"ringmain/internal/admin/progress"
	"ringmain/internal/api"
	"ringmain/internal/backup"
	"ringmain/internal/config"
	"ringmain/internal/pools/direct"
	"ringmain/internal/wording"
)

var backupCommand = Command{
	Name: "backup", Arguments: "DIR|- [--keep N] [--pool POOL | --only-counters] [--wait DURATION] [--config FILE]",
	Summary: "Save a durable pool and the counters of quorums in a new folder, or as an archive",
	Details: `DIR gets an ordinary RDB file of each node, and manifest.json with their checksums. The files come
over the network while clients go on. ringmain restore brings their keys back.

With - for DIR, a tar archive goes to standard output, and all messages to standard error. That needs
no disk. If it fails, the archive lacks its end, and ringmain restore refuses it.

With --keep, each run adds a dated subfolder to DIR, and then deletes its own older ones. It spares the
last one before a sharp fall in the number of keys, and leaves room on the disk for the pool's servers.
ringmain status shows the last backup, and warns when the next is overdue. With --keep or --warn-after,
it also warns if the first one fails.

The backup has every write that was acknowledged before it began. It waits while keys move or a node
is down, and begins again after a move or a failover. If it fails, it leaves nothing behind.

Each quorum's counters and fencing numbers are saved, too, but no locks. That takes a majority of its
servers. Without one, all else is saved, and the exit status is 1. With --only-counters, or if no pool
is durable, only these are saved, and Ringmain need not run.

The command logs in on the servers like the running Ringmain, so it needs its configuration.
In a fleet, run it on a member. --pool is only needed if there are several durable pools.`,
}

// runBackup runs `ringmain backup`.
func runBackup(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(backupCommand, stdout, stderr)
	source := flags.Config()
	flags.show("node", "quorum")
	onlyCounters := flags.Bool("only-counters", false, "save the counters and fencing numbers of the quorums, and no pool")
	pool := flags.String("pool", "", "the `POOL` to save")
	wait := flags.Duration("wait", 10*time.Minute, "the longest `DURATION` to wait for a move to end, or a node to return")
	regular := addRegularFlags(flags)
	rest, code, done := flags.Parse(args)
	switch {
	case done:
		return code
	case len(rest) == 0 || rest[0] == "":
		return flags.UsageError("missing argument DIR")
	case len(rest) > 1:
		return flags.UsageError("unexpected argument %q: write --pool before the name of a pool", rest[1])
	case *onlyCounters && *pool != "":
		return flags.UsageError("--only-counters saves no pool: leave out --pool")
	case *wait < 0:
		return flags.UsageError("--wait must not be negative")
	case rest[0] == "-" && columnsOf(stdout) > 0:
		return flags.UsageError("an archive is not for a terminal: add > FILE, or a pipe. With ssh, docker or kubectl, leave out -t")
	}
	if err := regular.check(rest[0]); err != nil {
		return flags.Fail(err)
	}
	ctx, stop := untilAnyEnding(ctx)
	defer stop()
	attempt := regular.beginAttempt(ctx, source, *pool, *onlyCounters)
	job, err := chooseBackupJob(ctx, flags, source, *pool, *onlyCounters)
	if err != nil {
		attempt.end(ctx, err, stderr)
		return flags.Fail(err)
	}
	job.Wait = *wait
	place, messages := rest[0], stdout
	if place == "-" {
		job.Archive, place, messages = stdout, "the archive", stderr
	} else {
		job.Dir = place
	}
	var added *backup.Added
	flags.waitFor(ctx, "the servers", func(ctx context.Context) {
		job.Report = func(text string) { progress.Set(ctx, text) }
		added, err = regular.save(ctx, job)
	})
	if err != nil && ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil {
		attempt.end(ctx, err, stderr)
		return flags.Fail(fmt.Errorf("%s. No backup was made", printable(err.Error())))
	}
	attempt.end(ctx, missedQuorums(added.Manifest), stderr)
	_, err = io.WriteString(messages, describeBackup(cmp.Or(added.Dir, place), added.Manifest)+describePruning(added))
	if slices.Contains([]string{".tar", ".tgz", ".gz", ".zst", ".zip"}, filepath.Ext(job.Dir)) {
		fmt.Fprintf(stderr, "note: %s is a folder. For an archive, run ringmain backup - > FILE.tar, or add | gzip before the >\n", printable(job.Dir))
	}
	if job.State != nil {
		regular.recordSuccess(ctx, source, added.Manifest.Pool, added)
	} else if attempt.pool.Setup == api.SetupCache {
		regular.recordSuccess(ctx, source, attempt.pool.Name, added)
	} else if flags.Given("warn-after") {
		fmt.Fprintln(stderr, "note: --warn-after has no effect without a pool that remembers this backup: watch this command's exit status")
	}
	if added.PruneError != nil {
		err = fmt.Errorf("the backup is complete, but an old one is left (%s): delete it yourself", printable(added.PruneError.Error()))
	}
	if err = cmp.Or(missedQuorums(added.Manifest), err); err != nil {
		return flags.Fail(err)
	}
	return ExitOK
}

// untilAnyEnding returns a context that also ends with the signals whose default action would prevent a clean-up.
func untilAnyEnding(ctx context.Context) (context.Context, context.CancelFunc) {
	endings := []os.Signal{syscall.SIGQUIT}
	if !signal.Ignored(syscall.SIGHUP) {
		endings = append(endings, syscall.SIGHUP)
	}
	return signal.NotifyContext(ctx, endings...)
}

// backupJob returns the fields of a job that come from the configuration and the running Ringmain.
func backupJob(ctx context.Context, flags *Flags, source *Source, name string) (job backup.Job, _ error) {
	if !flags.Given("config") && !source.hasInline && !source.hasFile() {
		return job, fmt.Errorf("there is no %s here, and no %s: name the file of the running Ringmain with --config, or repeat its flags",
			config.DefaultFile, installedPath())
	}
	o, err := newReader(flags, source)
	if err != nil {
		return job, err
	}
	pool, err := o.poolByFlag(ctx, name)
	if err != nil {
		return job, err
	}
	if pool.Setup != api.SetupDurable {
		return job, fmt.Errorf("pool %q is a %s pool, and %w: "+
			"to save a server nevertheless, use redis-cli --rdb (on a generated machine: sudo ringmain-server-cli -h HOST -p PORT --rdb FILE)", pool.Name, pool.Setup, errNotDurable)
	}
	cfg, err := source.read(ctx, true)
	if _, isInvalid := errors.AsType[config.Problems](err); isInvalid && !source.hasInline {
		cfg, err = config.LoadPool(source.file.Path, pool.Name)
	}
	if err != nil {
		return job, err
	}
	if cfg.Pools[pool.Name] == nil {
		return job, fmt.Errorf("%s has no pool %q: name the file of the running Ringmain with --config", source, pool.Name)
	}
	access, err := direct.Of(cfg, pool.Name)
	if err != nil {
		return job, err
	}
	job = jobForQuorums(cfg)
	job.Manifest.Pool = pool.Name
	job.Manifest.Settings = settingsToSave(cfg, pool.Name)
	job.Target = access.Target
	o.flags = nil // the backup itself says what it waits for
	job.State = func(ctx context.Context) (api.PoolState, error) { return o.poolByFlag(ctx, pool.Name) }
	return job, nil
}

// poolByFlag returns the state of the pool that --pool names or, for "", of the only durable pool.
func (o *operator) poolByFlag(ctx context.Context, name string) (api.PoolState, error) {
	var known api.PoolList
	if err := o.ask(ctx, http.MethodGet, "/api/pools", &known); err != nil {
		return api.PoolState{}, err
	}
	return choosePool(known.Pools, name)
}

// choosePool is poolByFlag for a list. If no pool is durable, all count, so that the caller can say why they do not suit.
func choosePool(pools []api.PoolState, name string) (api.PoolState, error) {
	durable := slices.DeleteFunc(slices.Clone(pools), func(p api.PoolState) bool { return p.Setup != api.SetupDurable })
	if name == "" && len(durable) > 0 {
		pools = durable
	}
	var names []string
	for _, p := range pools {
		if p.Name == name || name == "" && len(pools) == 1 {
			return p, nil
		}
		names = append(names, "--pool "+printable(p.Name))
	}
	switch {
	case len(names) == 0:
		return api.PoolState{}, usageError("the running Ringmain has no pool")
	case name == "":
		return api.PoolState{}, usageError("there are several pools: write " + strings.Join(names, " or "))
	}
	return api.PoolState{}, usageError(fmt.Sprintf("there is no pool %q: write %s", name, strings.Join(names, " or ")))
}

// describeBackup returns the output of ringmain backup.
func describeBackup(dir string, m *backup.Manifest) string {
	if m.Pool == "" {
		return describeQuorums(dir, m) + "No pool is saved.\n"
	}
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NODE\tFILE\tKEYS\tSIZE")
	var withStrays []string
	for _, f := range m.Files {
		fmt.Fprintf(t, "%s\t%s\t%d\t%s\n", printable(f.Node), f.Name, f.Keys, wording.Size(f.Bytes))
		if f.MayHaveStrays {
			withStrays = append(withStrays, printable(f.Node))
		}
	}
	_ = t.Flush() // a Builder does not fail
	fmt.Fprintf(&b, "\nPool %s is saved in %s.\n", printable(m.Pool), printable(dir))
	for _, f := range m.Files {
		if m.Began.Sub(f.EmptiedAt) < 24*time.Hour {
			fmt.Fprintf(&b, "Node %s came back empty at %s UTC, so keep the backups from before.\n", printable(f.Node), f.EmptiedAt.UTC().Format(time.DateTime))
		}
	}
	for _, node := range withStrays {
		fmt.Fprintf(&b, "Node %s may have strays. They are saved, too, and a restore shows them to clients unless their keys exist.\n", node)
	}
	return b.String() + describeQuorums(dir, m)
}
