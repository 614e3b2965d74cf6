package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/app"
	"ringmain/internal/backup"
	"ringmain/internal/config"
	"ringmain/internal/quorums"
	"ringmain/internal/wording"
)

// errNotDurable follows the name and the set-up of a pool.
var errNotDurable = errors.New("only a durable one can be saved and restored")

// chooseBackupJob returns a job for a pool and all quorums. Without a durable pool, it is for the quorums alone.
func chooseBackupJob(ctx context.Context, flags *Flags, source *Source, pool string, onlyCounters bool) (backup.Job, error) {
	if onlyCounters {
		cfg, origin, err := source.readOnlyQuorums(flags)
		if err != nil {
			return backup.Job{}, err
		}
		job := jobForQuorums(cfg)
		if len(job.Quorums) == 0 {
			err = fmt.Errorf("%s has no quorum with servers that keep counters: name the proxies' file with --config, or repeat their flags", origin)
		}
		return job, err
	}
	cfg := source.withQuorums(ctx)
	if cfg == nil || pool != "" {
		return backupJob(ctx, flags, source, pool)
	}
	if !mayHaveDurablePool(cfg) {
		return jobForQuorums(cfg), nil
	}
	job, err := backupJob(ctx, flags, source, pool)
	if errors.Is(err, errNotDurable) {
		return jobForQuorums(cfg), nil
	}
	return job, err
}

// readOnlyQuorums is readQuorums for a command that needs no pool, and so none of their secrets. The result may lack the pools.
func (s *Source) readOnlyQuorums(f *Flags) (cfg *config.Config, origin string, err error) {
	cfg, origin, err = s.readQuorums(f)
	isFile := !s.hasInline || len(s.inline.Quorum) == 0
	if _, isInvalid := errors.AsType[config.Problems](err); isInvalid && isFile {
		cfg, err = config.LoadQuorums(origin)
	}
	return cfg, origin, err
}

// withQuorums returns the configuration if it is valid and has counters to save, and otherwise nil.
func (s *Source) withQuorums(ctx context.Context) *config.Config {
	var cfg *config.Config
	var err error
	if s.hasInline && len(s.inline.Quorum) > 0 {
		cfg, _, err = s.readQuorums(nil) // the flags only matter for a file
	} else if s.CanReload() == nil {
		cfg, err = s.read(ctx, true)
	}
	if err != nil || cfg == nil || len(jobForQuorums(cfg).Quorums) == 0 {
		return nil
	}
	return cfg
}

// mayHaveDurablePool is also true for a sidecar from URLs, which follows any pool that it finds on its servers.
func mayHaveDurablePool(cfg *config.Config) bool {
	for _, p := range cfg.Pools {
		if p.Setup() == api.SetupDurable || p.Setup() != api.SetupCache && cfg.SeeksPlan() {
			return true
		}
	}
	return false
}

// jobForQuorums returns a job without a pool.
func jobForQuorums(cfg *config.Config) backup.Job {
	job := backup.Job{Manifest: backup.Manifest{Ringmain: app.Version}}
	for _, name := range slices.Sorted(maps.Keys(cfg.Quorums)) {
		q := cfg.Quorums[name]
		if q.Embedded > 0 || !q.Persistent() {
			job.Manifest.QuorumsLeftOut = append(job.Manifest.QuorumsLeftOut, name)
			continue
		}
		read := func(ctx context.Context, found backup.CounterFunc) (string, int64, error) {
			return quorums.ReadCounters(ctx, cfg, name, found)
		}
		job.Quorums = append(job.Quorums, backup.Quorum{Name: name, Servers: q.Nodes, LockLife: quorums.LockLife(cfg, name), Read: read,
			IsOptional: !cfg.HasNumbers(name)})
	}
	return job
}

// warnOfOtherQuorums names the quorums whose numbers the running Ringmain uses and a backup lacks, as when the command lacks some of its
// flags. It returns one of them, or "".
func (o *operator) warnOfOtherQuorums(ctx context.Context, m *backup.Manifest) (lacking string) {
	var running struct{ Quorums []findings.Quorum }
	_ = o.ask(ctx, http.MethodGet, "/api/quorums", &running) // the caller reports a Ringmain that does not answer
	for _, q := range running.Quorums {
		if !q.HasNumbers || slices.ContainsFunc(m.Quorums, func(saved backup.SavedQuorum) bool { return saved.Name == q.Name }) {
			continue
		}
		lacking = q.Name
		if !slices.ContainsFunc(m.QuorumsMissed, func(missed backup.MissedQuorum) bool { return missed.Name == q.Name }) {
			fmt.Fprintf(o.flags.stderr, "warning: quorum %s of the running Ringmain is left out: give this command the same file, flags or variables\n", printable(q.Name))
		}
	}
	return lacking
}

// describeQuorums returns what the output of ringmain backup says about them.
func describeQuorums(dir string, m *backup.Manifest) string {
	var b strings.Builder
	for _, q := range m.Quorums {
		fmt.Fprintf(&b, "Quorum %s is saved in %s, with %s and the fencing numbers.\n", printable(q.Name), printable(dir), wording.Count(int(q.Counters), "counter"))
	}
	for _, name := range m.QuorumsLeftOut {
		fmt.Fprintf(&b, "Quorum %s is left out, because this configuration keeps no counters or fencing numbers on its disks.\n", printable(name))
	}
	return b.String()
}

// missedQuorums returns an error if the backup lacks counters that it should have.
func missedQuorums(m *backup.Manifest) error {
	if len(m.QuorumsMissed) == 0 {
		return nil
	}
	var clauses []string
	for _, q := range m.QuorumsMissed {
		clauses = append(clauses, printable(q.Error()))
	}
	return fmt.Errorf("the backup is incomplete: %s. All else is saved. Correct that, and make another backup", strings.Join(clauses, "; "))
}
