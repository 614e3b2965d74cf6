package admin

import (
	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
)

// backups reports the backups and restores of a pool. One for which none was tried gets no series, and so no alert.
func (e emitter) backups(p *api.PoolState, pool string) {
	b := p.Backups
	if !b.LastSuccess.IsZero() {
		e.gauge(descs.backupSuccess, float64(b.LastSuccess.Unix()), pool)
		e.gauge(descs.backupKeysFell, oneIf(b.LacksKeys()), pool)
	}
	if due := b.Deadline(); !due.IsZero() {
		e.gauge(descs.backupDue, float64(due.Unix()), pool)
	}
	if !b.LastSuccess.IsZero() || len(b.Restores) > 0 {
		e.gauge(descs.restoreIncomplete, oneIf(findings.HasIncompleteRestore(p)), pool)
	}
}
