package pools

import (
	"context"

	"ringmain/internal/api"
	"ringmain/internal/state"
)

// RecordBackup implements api.Operator.
func (o *operator) RecordBackup(ctx context.Context, pool string, event state.BackupEvent) error {
	if p := o.pools.pool(pool); p != nil && !o.pools.IsDurable(pool) && (event.NeedsDurablePool() || !p.Config().IsManaged()) {
		return api.Refused("pool %q is not durable, so it has no backups: name another pool", pool)
	}
	r, err := o.controls(pool)
	if err != nil {
		return err
	}
	return r.RecordBackup(ctx, event)
}
