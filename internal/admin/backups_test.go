package admin

import (
	"context"
	"testing"

	"ringmain/internal/state"
)

func (operator *fakeOperator) RecordBackup(ctx context.Context, pool string, event state.BackupEvent) error {
	return operator.record(ctx, "backups", pool, string(event.Action))
}

func TestQueryOfABackupEventIsChecked(t *testing.T) {
	if e, err := readBackupEvent("action=saved&keys=5&fell_from=90&warn_after=60"); err != nil || e.Keys != 5 || e.FellFrom != 90 || *e.WarnAfter != 60 {
		t.Errorf("got %+v, %v", e, err)
	}
	if e, err := readBackupEvent("action=saved&lacks_quorum=safe"); err != nil || e.LacksQuorum != "safe" {
		t.Errorf("got %+v, %v", e, err)
	}
	for _, query := range []string{
		"", "%", "action=other", "action=saved&keys=-1", "action=saved&keys=x", "action=saved&keys=1&keys=2", "action=saved&at=1",
		"action=saved&warn_after=99999999999", "action=restore_begun&files=0123456789012345678901234567890123",
	} {
		if _, err := readBackupEvent(query); err == nil {
			t.Errorf("%q is accepted", query)
		}
	}
}
