package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"ringmain/internal/state"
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
	if event.LacksQuorum != "" {
		query.Set("lacks_quorum", event.LacksQuorum)
	}
	if event.Files != "" {
		query.Set("files", event.Files)
	}
	if event.Saved != 0 {
		query.Set("saved", strconv.FormatInt(event.Saved, 10))
	}
	return o.ask(ctx, http.MethodPost, "/api/pools/"+url.PathEscape(pool)+"/backups?"+query.Encode(), nil)
}

// recordBeginning makes the restore a finding until recordCompletion, however the command ends. A failure does not prevent the restore.
func (r *restore) recordBeginning(ctx context.Context) {
	err := r.operator.recordBackup(ctx, r.pool.Name, state.BackupEvent{Action: state.RestoreBegun, Files: r.inputs.ID(), Saved: r.inputs[0].Saved.Unix()})
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(r.flags.stderr, "warning: if this restore is interrupted, ringmain status may not say so: %v\n", err)
	}
}

// recordCompletion ends the finding for these files.
func (r *restore) recordCompletion(ctx context.Context) {
	err := r.operator.recordBackup(ctx, r.pool.Name, state.BackupEvent{Action: state.RestoreCompleted, Files: r.inputs.ID()})
	if pool, readErr := r.operator.poolByFlag(ctx, r.pool.Name); readErr == nil {
		r.pool.Backups = pool.Backups
		if len(pool.Backups.Restores) == 0 {
			return
		}
	}
	if err != nil {
		fmt.Fprintf(r.flags.stderr, "warning: the end of the restore is not recorded (%v): run %s\n", err, dismissRestores(r.pool.Name))
	}
}

// doubts returns sentences that say why the pool may lack keys even after this restore. keys is the number in its files.
func (r *restore) doubts(keys int64) (doubts []string) {
	for _, open := range r.pool.Backups.Restores {
		if open.Files != r.inputs.ID() {
			doubts = append(doubts, fmt.Sprintf("Warning: an earlier restore of other files is incomplete. Run it again with %s, or run %s.",
				open.Source(), dismissRestores(r.pool.Name)))
		}
	}
	fall := r.pool.Backups.Fall
	var clause string
	switch {
	case r.inputs.SeemToFollow(fall, keys):
		clause = "seem to be from after that fall"
	case keys == 0 && !fall.At.IsZero():
		clause = "bring none back"
	default:
		return doubts
	}
	return append(doubts, fmt.Sprintf("Warning: the pool's keys fell from %d to %d before %s UTC, and these files %s. "+
		"If it was an accident, restore the last backup from before.", fall.From, fall.To, fall.At.UTC().Format(time.DateTime), clause))
}
