package state

import (
	"testing"
	"time"
)

func TestBackupsThatHaveNeverSucceededAreOverdue(t *testing.T) {
	running, failed, dismissed := BackupEvent{Action: BackupRunning}, BackupEvent{Action: BackupFailed}, BackupEvent{Action: DismissOverdue}
	never := BackupEvent{Action: BackupSaved, WarnAfter: new(int64(0))}
	for name, c := range map[string]struct {
		record        BackupRecord
		atOnce, later bool
	}{
		"killed":                   {recordAfter(running), false, true},
		"still running":            {recordAfter(running).After(running, backupTime.Add(90*time.Minute)), false, false},
		"failed":                   {recordAfter(running, failed), true, true},
		"failed, and runs again":   {recordAfter(failed).After(running, backupTime.Add(90*time.Minute)), true, true},
		"failed, then succeeded":   {recordAfter(failed, savedWith(1)), false, false},
		"a report arrives late":    {recordAfter(savedWith(1), running), false, false},
		"one failure after others": {recordAfter(savedWith(1), failed), false, false},
		"dismissed":                {recordAfter(failed, dismissed), false, false},
		"failed after a dismissal": {recordAfter(savedWith(1), dismissed, failed), true, true},
		"no warning is wanted":     {recordAfter(never, failed), false, false},
	} {
		stored := parseBackupRecord(c.record.word())
		if stored.IsOverdue(backupTime) != c.atOnce || stored.IsOverdue(backupTime.Add(2*time.Hour)) != c.later {
			t.Errorf("%s: the record is %+v", name, stored.Backups)
		}
	}
}
