package cli

import (
	"context"
	"fmt"
	"io"

	"ringmain/internal/state"
)

var dismissCommand = Command{
	Name: "dismiss", Arguments: "FINDING [--pool POOL] [--config FILE]",
	Summary: "End a warning about backups or a restore, and its alert",
	Details: `FINDING is one of these:

  backup_overdue      You want no regular backups. The pool expects none until you make the next.
  keys_fell           The keys were deleted on purpose, or a new backup has them again. From its next
                      run, ringmain backup --keep may delete the backups from before the fall.
  restore_incomplete  You do without the keys that an interrupted restore has not copied.

This holds for all proxies. --pool is only needed if there are several durable pools.` + operatorDetails,
}

// dismissals has the action for each finding, and what is true of a pool afterwards.
var dismissals = map[string]struct {
	action state.BackupAction
	result string
}{
	"backup_overdue":     {state.DismissOverdue, "expects no backups until you make the next one"},
	"keys_fell":          {state.DismissFall, "accepts its number of keys: ringmain backup --keep no longer spares the backups from before a fall"},
	"restore_incomplete": {state.DismissRestores, "no longer expects a restore to be completed"},
}

// runDismiss runs `ringmain dismiss`.
func runDismiss(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	flags := NewFlags(dismissCommand, stdout, stderr)
	name := flags.String("pool", "", "the `POOL` that the finding is about")
	return operatorCommand(flags, args, "FINDING", func(o *operator, rest []string) (string, error) {
		dismissal, known := dismissals[rest[0]]
		if !known {
			return "", usageError("FINDING must be backup_overdue, keys_fell or restore_incomplete: all others end with their cause")
		}
		pool, err := o.poolByFlag(ctx, *name)
		if err != nil {
			return "", err
		}
		result := dismissal.result
		switch b, action := pool.Backups, dismissal.action; {
		case action == state.DismissOverdue && b.Deadline().IsZero():
			result = "expects no backups, so there is nothing to dismiss"
		case action == state.DismissRestores && len(b.Restores) == 0:
			result = "has no incomplete restore, so there is nothing to dismiss"
		case action == state.DismissFall && b.Fall.At.IsZero(): // a node that came back empty spares one without this finding
			result = "has no fall to dismiss. If ringmain backup --keep has spared a backup nevertheless, it may now delete that"
		}
		// The event is sent in any case, because this proxy may lag behind its coordinator.
		done := fmt.Sprintf("pool %s %s", printable(pool.Name), result)
		return done, o.recordBackup(ctx, pool.Name, state.BackupEvent{Action: dismissal.action})
	})
}

// dismissRestores returns the command that gives up a pool's incomplete restores.
func dismissRestores(pool string) string {
	return "ringmain dismiss restore_incomplete --pool " + printable(pool)
}
