package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/pools/state"
)

// recordBackup tells the running Ringmain of a backup, a restore or a dismissal.
func (o *operator) recordBackup(ctx context.Context, pool string, event state.BackupEvent) error {
	query := url.Values{"action": {string(event.Action)}}
	if event.Action == state.BackupSaved {
		query.Set("keys", strconv.FormatInt(event.Keys, 10))
		query.Set("fell_from", strconv.FormatInt(event.FellFrom, 10))
	}
	if event.WarnAfter != nil {
		query.Set("warn_after", strconv.FormatInt(*event.WarnAfter, 10))
	}
	if event.Files != "" {
		query.Set("files", event.Files)
	}
	return o.ask(ctx, http.MethodPost, "/api/pools/"+url.PathEscape(pool)+"/backups?"+query.Encode(), nil)
}

// recordBeginning makes the restore a finding until recordCompletion, however the command ends. A failure does not prevent the restore.
func (r *restore) recordBeginning(ctx context.Context) {
	err := r.operator.recordBackup(ctx, r.pool.Name, state.BackupEvent{Action: state.RestoreBegun, Files: r.filesID()})
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(r.flags.stderr, "warning: if this restore is interrupted, ringmain status may not say so: %v\n", err)
	}
}

// recordCompletion ends the finding, and says so if the pool still has one.
func (r *restore) recordCompletion(ctx context.Context) {
	err := r.operator.recordBackup(ctx, r.pool.Name, state.BackupEvent{Action: state.RestoreCompleted, Files: r.filesID()})
	if pool, readErr := r.operator.poolByFlag(ctx, r.pool.Name); readErr == nil && len(pool.Backups.Restores) == 0 {
		return
	}
	dismiss := "ringmain dismiss restore_incomplete --pool " + printable(r.pool.Name)
	isOther := func(open state.OpenRestore) bool { return open.Files != r.filesID() }
	if err != nil {
		fmt.Fprintf(r.flags.stderr, "warning: the end of the restore is not recorded (%v): run %s\n", err, dismiss)
	} else if slices.ContainsFunc(r.pool.Backups.Restores, isOther) {
		fmt.Fprintf(r.flags.stderr, "warning: an earlier restore of other files is incomplete: run it again, or %s\n", dismiss)
	}
}

// filesID returns BackupEvent.Files. It ignores folders, so a copy of the backup, or another one of the same nodes, completes a restore.
func (r *restore) filesID() string {
	var names []string
	for _, in := range r.inputs {
		names = append(names, filepath.Base(in.Path))
	}
	slices.Sort(names)
	return state.ShortHash(strings.Join(names, "/"))
}
