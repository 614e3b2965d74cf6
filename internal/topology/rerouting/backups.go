package rerouting

import (
	"context"

	"ringmain/internal/state"
)

// RecordBackup implements Rerouter.
func (r *Sole) RecordBackup(ctx context.Context, event state.BackupEvent) error {
	return r.explainWithdrawal(r.controller.RecordBackup(ctx, event))
}

// Backups implements Rerouter.
func (r *Sole) Backups() *state.BackupRecord { return r.backups.Load() }
