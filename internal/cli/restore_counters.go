package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"ringmain/internal/admin/progress"
	"ringmain/internal/backup"
	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/quorums"
	"ringmain/internal/wording"
)

const quorumIsUnchanged = "The quorum is unchanged."

// counterRestore is a run of ringmain restore --only-counters.
type counterRestore struct {
	flags *Flags
	// These are from the command line.
	isWanted   bool
	into       string
	skips      skips
	yes, force bool

	cfg   *config.Config
	saved *backup.Counters
	// These are the results of count. examples has the rows of a table.
	fence, restoredFence int64
	examples             []string
	negative, unmatched  int
	firstUnmatched       string
	byRule               []int
}

func addCounterFlags(flags *Flags) *counterRestore {
	c := &counterRestore{flags: flags}
	flags.show(quorumFlags...)
	flags.BoolVar(&c.isWanted, "only-counters", false, "restore the counters and fencing numbers into a new quorum, and no pool")
	flags.StringVar(&c.into, "into", "", "with --only-counters: the `QUORUM` to fill, if there are several")
	flags.Func("skip", "with --only-counters: move all numbers ahead by `N`; repeat it as PATTERN=N for counters that need another amount", c.skips.set)
	return c
}

// checkFlags returns a usageError or nil.
func (c *counterRestore) checkFlags(paths []string) error {
	ofPools := []string{"pool", "memory", "rate", "server", "offer", "module"}
	switch i := slices.IndexFunc(ofPools, c.flags.Given); {
	case !c.isWanted && (c.flags.Given("skip") || c.flags.Given("into")):
		return usageError("--skip and --into need --only-counters")
	case c.isWanted && i >= 0:
		return usageError(fmt.Sprintf("--%s is for a pool, which --only-counters leaves alone: restore that with a command of its own", ofPools[i]))
	case c.isWanted && len(paths) > 1:
		return usageError("--only-counters takes one backup")
	}
	return nil
}

func (c *counterRestore) run(ctx context.Context, path string) error {
	var finder backup.Finder
	defer finder.Close()
	err := c.chooseQuorum()
	if err != nil {
		return err
	}
	c.flags.waitFor(ctx, "the check of the files", func(ctx context.Context) {
		finder = backup.Finder{Stdin: os.Stdin, Report: func(text string) { progress.Set(ctx, text) }}
		if c.saved, err = finder.FindCounters(ctx, path, c.into); err == nil {
			err = c.count(ctx)
		}
	})
	if _, isUsage := errors.AsType[usageError](err); isUsage {
		return err
	} else if err != nil {
		return fmt.Errorf("%w\n%s", orInterrupted(ctx, err), quorumIsUnchanged)
	}
	var result quorums.RestoreResult
	c.flags.waitFor(ctx, "the servers of quorum "+c.into, func(ctx context.Context) {
		if job := c.job(ctx); c.yes {
			result, err = job.Run(ctx)
		} else {
			result, err = job.Check(ctx)
		}
	})
	if err != nil && !c.yes {
		fmt.Fprint(c.flags.stdout, c.describeNumbers())
	}
	if err != nil {
		return c.explain(ctx, err)
	}
	_, err = io.WriteString(c.flags.stdout, c.describe(result))
	return err
}

func (c *counterRestore) chooseQuorum() error {
	cfg, origin, err := c.flags.source.readOnlyQuorums(c.flags)
	if err != nil {
		return err
	}
	names := slices.Sorted(maps.Keys(cfg.Quorums))
	switch {
	case len(names) == 0:
		return fmt.Errorf("%s has no quorum: name the file with the new one with --config, or its servers with --quorum", origin)
	case c.into == "" && len(names) == 1:
		c.into = names[0]
	case cfg.Quorums[c.into] == nil:
		return usageError(fmt.Sprintf("name a quorum of %s: write --into %s", origin, strings.Join(names, " or --into ")))
	}
	c.cfg = cfg
	return nil
}

// count reads the whole file, so that its damage or an overflow is found before a server is changed.
func (c *counterRestore) count(ctx context.Context) (err error) {
	const mostExamples = 5
	if c.skips.all == nil {
		return usageError(fmt.Sprintf("missing flag --skip N: the backup is from %s UTC, and lacks all later numbers. N must exceed how far any counter has "+
			"counted since, and the fencing numbers given out since. 0 is only right if all proxies were stopped before the backup", c.savedAt()))
	}
	isCounter := countersOf(c.cfg, c.into)
	c.byRule = make([]int, len(c.skips.rules))
	var overflow error
	c.fence, err = c.saved.Read(ctx, func(database int, key string, saved *int64) error {
		if saved == nil {
			return nil
		}
		value, rule, err := c.skips.counter(key, *saved)
		overflow = cmp.Or(overflow, err) // damage would explain it
		if rule >= 0 {
			c.byRule[rule]++
		} else if value < *saved {
			c.negative++
		}
		if !isCounter([]byte(key)) {
			c.unmatched, c.firstUnmatched = c.unmatched+1, cmp.Or(c.firstUnmatched, key)
		}
		if len(c.examples) < mostExamples {
			c.examples = append(c.examples, fmt.Sprintf("%q\t%d\t%d\t%d\n", key, database, *saved, value))
		}
		return nil
	})
	if err = cmp.Or(err, overflow); err != nil {
		return err
	}
	if i := slices.Index(c.byRule, 0); i >= 0 {
		return fmt.Errorf("--skip %q applies to no counter of the backup: correct the pattern, or put it before the others", c.skips.rules[i].pattern)
	}
	c.restoredFence, err = c.skips.fence(c.fence)
	return err
}

// countersOf returns a test for the keys that are counters on a quorum.
func countersOf(cfg *config.Config, quorum string) func(key []byte) bool {
	patterns := cfg.Patterns()
	var matchers []func([]byte) bool
	for _, p := range patterns {
		matchers = append(matchers, command.NewGlob(p.Keys).Matches)
	}
	return func(key []byte) bool {
		i := slices.IndexFunc(matchers, func(matches func([]byte) bool) bool { return matches(key) })
		return i >= 0 && patterns[i].Kind == "counter" && patterns[i].Quorum == quorum
	}
}

func (c *counterRestore) job(ctx context.Context) *quorums.Restore {
	job := &quorums.Restore{
		Config: c.cfg, Name: c.into, Fence: c.restoredFence, OldLocks: time.Duration(c.saved.LockLife) * time.Millisecond,
		Source: fmt.Sprintf("%x", sha256.Sum256([]byte(c.saved.SHA256+" "+c.skips.String()))),
		Report: func(text string) { progress.Set(ctx, text) },
	}
	if !c.force {
		job.OldID, job.OldServers = c.saved.ID, c.saved.Servers
	}
	job.Counters = func(write quorums.CounterFunc) error {
		_, err := c.saved.Read(ctx, func(database int, key string, saved *int64) error {
			if saved == nil {
				return write(database, key, nil)
			}
			value, _, err := c.skips.counter(key, *saved)
			if err != nil {
				return err
			}
			return write(database, key, &value)
		})
		return err
	}
	return job
}

// explain adds the next step to an error of the job.
func (c *counterRestore) explain(ctx context.Context, err error) error {
	text := printable(orInterrupted(ctx, err).Error())
	if errors.Is(err, quorums.ErrOldServerRuns) {
		text += ", and two quorums would give out the same locks and numbers: stop all its servers. For a copy that no client of the old quorum uses, add --force"
	}
	if c.yes && !errors.Is(err, voting.ErrNothingChanged) {
		text += "\nThe restore is incomplete, and the quorum never serves a part of it. Run the same command again."
	}
	return errors.New(text)
}

func (c *counterRestore) savedAt() string { return c.saved.Began.UTC().Format(time.DateTime) }

// describeNumbers says what the backup has, and what becomes of it.
func (c *counterRestore) describeNumbers() string {
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprint(t, "COUNTER\tDATABASE\tSAVED\tRESTORED\n", strings.Join(c.examples, ""))
	if more := int(c.saved.Counters) - len(c.examples); more > 0 {
		fmt.Fprintf(t, "and %d more\t\t\t\n", more)
	}
	fmt.Fprintf(t, "fencing numbers\tall\t%d\t%d\n", c.fence, c.restoredFence)
	_ = t.Flush() // a Builder does not fail
	fmt.Fprintf(&b, "\nThe backup has %s of quorum %s, from %s UTC.\n", wording.Count(int(c.saved.Counters), "counter"), printable(c.saved.Name), c.savedAt())
	for i, r := range c.skips.rules {
		fmt.Fprintf(&b, "%q moves %s by %+d.\n", r.pattern, wording.Count(c.byRule[i], "counter"), r.add)
	}
	if c.negative > 0 {
		fmt.Fprintf(&b, "--skip moves %s further down.\n", wording.Count(c.negative, "negative counter"))
	}
	if *c.skips.all > 0 && len(c.skips.rules) == 0 {
		fmt.Fprintln(&b, "A counter that counts down to zero, such as a stock, needs a number of its own: --skip 'PATTERN=-N'.")
	}
	if c.unmatched > 0 {
		fmt.Fprintf(&b, "Warning: no pattern of quorum %s matches %s, such as %q. Clients only see these once it has one.\n",
			c.into, wording.Count(c.unmatched, "counter"), c.firstUnmatched)
	}
	if *c.skips.all == 0 {
		fmt.Fprintln(&b, "With --skip 0, numbers come twice unless all proxies were stopped before the backup.")
	}
	fmt.Fprintln(&b, "Counters that were created later are missing, and those deleted since return. Once the proxies run, and before the applications start:\n"+
		"  1. Run ringmain quorum adopt. A counter that was adopted after the backup gets its old number from the pool again, with nothing skipped.\n"+
		"  2. Raise these and all other missing counters with SET, beyond any number that they have given out.")
	return b.String()
}

func (c *counterRestore) describe(result quorums.RestoreResult) string {
	if result.Already {
		return fmt.Sprintf("Quorum %s is already restored from this backup: nothing was changed.\n", c.into)
	}
	var b strings.Builder
	b.WriteString(c.describeNumbers())
	for _, address := range result.Silent {
		fmt.Fprintf(&b, "Warning: %s of the old quorum cannot be reached from here. Make sure that it is stopped.\n", printable(address))
	}
	if c.yes {
		fmt.Fprintf(&b, "Quorum %s is restored: start or restart all proxies, and make a new backup. Never start the old servers with their data again.\n", c.into)
	} else {
		fmt.Fprintf(&b, "Nothing has changed yet: add --yes to restore. That waits %v for the old quorum's locks to end.\n", result.Wait.Round(time.Second))
	}
	return b.String()
}
