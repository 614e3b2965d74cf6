package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/backup"
	"ringmain/internal/config"
	"ringmain/internal/state"
)

// regularFlags are the flags of ringmain backup for a timer.
type regularFlags struct {
	flags     *Flags
	keep      int
	minFree   config.Size
	warnAfter time.Duration
}

func addRegularFlags(flags *Flags) *regularFlags {
	r := &regularFlags{flags: flags}
	flags.IntVar(&r.keep, "keep", 0, "save in a dated subfolder of DIR, and keep the newest `N` of these")
	flags.Lookup("keep").DefValue = "" // 0 is no valid value
	flags.Func("min-free", "fail rather than leave less than `SIZE` free on the disk, such as 10GiB", func(text string) error {
		return r.minFree.UnmarshalText([]byte(text))
	})
	flags.Func("warn-after", "from now on, warn after `DURATION` without a backup; at first 36h, and 0 for never", r.setWarnAfter)
	return r
}

// setWarnAfter also takes whole days.
func (r *regularFlags) setWarnAfter(text string) (err error) {
	number, isDays := strings.CutSuffix(text, "d")
	if days, err := strconv.ParseUint(number, 10, 16); isDays && err == nil {
		text = fmt.Sprintf("%dh", 24*days)
	}
	if r.warnAfter, err = time.ParseDuration(text); err != nil {
		return errors.New("write a duration such as 36h or 8d")
	}
	return nil
}

// isRegular reports whether the flags show that more backups are to follow.
func (r *regularFlags) isRegular() bool { return r.keep > 0 || r.flags.Given("warn-after") }

// warnAfterSeconds returns state.BackupEvent.WarnAfter.
func (r *regularFlags) warnAfterSeconds() *int64 {
	if !r.flags.Given("warn-after") {
		return nil
	}
	return new(int64(r.warnAfter / time.Second))
}

// check returns a usageError or nil. place is the argument DIR.
func (r *regularFlags) check(place string) error {
	switch {
	case r.flags.Given("keep") && (r.keep < 1 || r.keep > backup.MaxKeep):
		return usageError(fmt.Sprintf("--keep takes 1 to %d backups", backup.MaxKeep))
	case place == "-" && (r.keep > 0 || r.minFree > 0):
		return usageError("--keep and --min-free need a folder, not an archive")
	case r.warnAfter != 0 && (r.warnAfter < time.Second || r.warnAfter > state.MaxWarnAfter):
		return usageError(fmt.Sprintf("--warn-after takes 1s to %.0fh, or 0 for never", state.MaxWarnAfter.Hours()))
	}
	return nil
}

// save makes the backup. Without --keep, the result only has the manifest.
func (r *regularFlags) save(ctx context.Context, job backup.Job) (*backup.Added, error) {
	job.MinFree = int64(r.minFree)
	if r.keep == 0 {
		m, err := backup.Save(ctx, job)
		return &backup.Added{Manifest: m}, err
	}
	if !r.flags.Given("min-free") {
		job.MinFree = backup.RoomForServers
	}
	return backup.Series{Dir: job.Dir, Keep: r.keep}.Add(ctx, job)
}

// recordSuccess tells the running Ringmain of a complete backup, and prints the warnings. The backup counts even if that fails, as it
// does for a user who may not operate Ringmain. One that has missed a quorum must not keep backup_overdue
// away, so it is only recorded to report a fall. name is that of the pool which remembers it.
func (r *regularFlags) recordSuccess(ctx context.Context, source *Source, name string, added *backup.Added) {
	event := state.BackupEvent{Action: state.BackupSaved, Keys: added.Manifest.Keys(), FellFrom: added.FellFrom}
	if reader, err := newReader(r.flags, source); err == nil {
		event.LacksQuorum = reader.warnOfOtherQuorums(ctx, added.Manifest)
	}
	event.WarnAfter = r.warnAfterSeconds()
	fall := state.KeyFall{From: added.FellFrom, To: event.Keys}
	o, err := newOperator(r.flags, source)
	if err == nil && (len(added.Manifest.QuorumsMissed) == 0 || added.FellFrom > 0) {
		err = o.recordBackup(ctx, name, event)
	}
	if err != nil {
		fmt.Fprintf(r.flags.stderr, "warning: the backup is complete, but ringmain status may not show it: %v\n", err)
	} else if pool, err := o.poolByFlag(ctx, name); err == nil {
		if pool.Backups.LacksKeys() {
			fall = pool.Backups.Fall
		}
		if len(pool.Backups.Restores) > 0 {
			fmt.Fprintf(r.flags.stderr, "warning: a restore is incomplete, so this backup may lack keys: run the restore again, or %s\n", dismissRestores(name))
		}
	}
	if added.Postponed != nil {
		fmt.Fprintf(r.flags.stderr, "warning: no earlier backups are deleted, because %v\n", added.Postponed)
	}
	if fall.From > 0 {
		fmt.Fprintf(r.flags.stderr, "warning: the keys of pool %s fell from %d to %d between two backups: if that was an accident, restore an earlier one\n",
			printable(name), fall.From, fall.To)
	}
}

// describePruning says what --keep has done with the earlier backups.
func describePruning(added *backup.Added) string {
	var b strings.Builder
	for _, dir := range added.Deleted {
		fmt.Fprintf(&b, "Deleted %s.\n", printable(dir))
	}
	for _, dir := range added.Spared {
		fmt.Fprintf(&b, "Keys were lost after %s, so it stays until you run ringmain dismiss keys_fell.\n", printable(dir))
	}
	for _, dir := range added.LastOfQuorum {
		fmt.Fprintf(&b, "%s stays, because no later backup has the same quorum. If a new one has replaced that, delete it yourself.\n", printable(dir))
	}
	return b.String()
}
