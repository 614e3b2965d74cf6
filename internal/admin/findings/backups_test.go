package findings

import (
	"ringmain/internal/api"
	"ringmain/internal/state"
)

func failedFirstBackup(ofCounters bool) func(*Reading) {
	return inPool(func(p *api.PoolState) {
		p.Backups = state.Backups{OfCounters: ofCounters, Attempt: state.BackupAttempt{Began: noon, Due: noon, Failed: true}}
	})
}
