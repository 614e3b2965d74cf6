package fleet

import (
	"context"

	"ringmain/internal/state"
	"ringmain/internal/topology"
)

// RecordBackup implements rerouting.Rerouter.
func (f *Fleet) RecordBackup(ctx context.Context, event state.BackupEvent) error {
	err := f.request(ctx, order{Action: recordBackup, Backup: &event})
	if err == nil {
		f.catchUp(ctx)
	}
	return err
}

// Backups implements rerouting.Rerouter.
func (f *Fleet) Backups() *state.BackupRecord {
	if p := f.Plan(); p != nil {
		return p.Backups
	}
	return nil
}

// executeBackupOrder is the part of execute for recordBackup.
func executeBackupOrder(ctx context.Context, c *topology.Controller, o *order) error {
	if err := o.Backup.Check(); err != nil {
		return state.Refused(err.Error())
	}
	return c.RecordBackup(ctx, *o.Backup)
}
