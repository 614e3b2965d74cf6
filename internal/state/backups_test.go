package state

import (
	"reflect"
	"strconv"
	"testing"
	"time"
)

var backupTime = time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC)

func recordAfter(events ...BackupEvent) (r BackupRecord) {
	for _, e := range events {
		r = r.After(e, backupTime)
	}
	return r
}

func savedWith(keys int64) BackupEvent { return BackupEvent{Action: BackupSaved, Keys: keys} }

func TestBackupIsOnlyOverdueIfOneIsExpected(t *testing.T) {
	warnAfter := func(seconds int64) BackupEvent { return BackupEvent{Action: BackupSaved, WarnAfter: &seconds} }
	for name, c := range map[string]struct {
		record BackupRecord
		want   bool
	}{
		"only a restore":       {recordAfter(BackupEvent{Action: RestoreBegun}), false},
		"one backup":           {recordAfter(savedWith(1)), true},
		"dismissed":            {recordAfter(savedWith(1), BackupEvent{Action: DismissOverdue}), false},
		"resumed":              {recordAfter(savedWith(1), BackupEvent{Action: DismissOverdue}, savedWith(1)), true},
		"weekly, then by hand": {recordAfter(warnAfter(8*86400), savedWith(1)), false},
		"never":                {recordAfter(savedWith(1), warnAfter(0)), false},
	} {
		if c.record.IsOverdue(backupTime.Add(25*time.Hour)) || c.record.IsOverdue(backupTime.Add(48*time.Hour)) != c.want {
			t.Errorf("%s: due at %v", name, c.record.Due)
		}
	}
}

func TestFallOfKeysStaysUntilItIsDismissed(t *testing.T) {
	for name, c := range map[string]struct {
		record BackupRecord
		from   int64
		lacks  bool
	}{
		"mild":               {recordAfter(savedWith(100), savedWith(70)), 0, false},
		"tiny pool":          {recordAfter(savedWith(4), savedWith(2)), 0, false},
		"tiny pool, flushed": {recordAfter(savedWith(4), savedWith(0)), 4, true},
		"twice":              {recordAfter(savedWith(100), savedWith(60), savedWith(0), savedWith(0)), 100, true},
		"recovered":          {recordAfter(savedWith(100), savedWith(0), savedWith(95)), 100, false},
		"seen in the folder": {recordAfter(BackupEvent{Action: BackupSaved, FellFrom: 50}), 50, true},
		"dismissed":          {recordAfter(savedWith(100), savedWith(0), BackupEvent{Action: DismissFall}, savedWith(0)), 0, false},
	} {
		if c.record.Fall.From != c.from || c.record.LacksKeys() != c.lacks {
			t.Errorf("%s: got %+v", name, c.record)
		}
	}
}

func TestRestoreIsOnlyCompletedWithItsFiles(t *testing.T) {
	begun := BackupEvent{Action: RestoreBegun, Files: "all"}
	r := recordAfter(begun, begun, BackupEvent{Action: RestoreBegun, Files: "b"}, BackupEvent{Action: RestoreCompleted, Files: "b"})
	if len(r.Restores) != 1 || len(r.After(BackupEvent{Action: RestoreCompleted, Files: "all"}, backupTime).Restores) != 0 {
		t.Errorf("got %+v", r.Restores)
	}
	for i := range 2 * maxOpenRestores {
		r = r.After(BackupEvent{Action: RestoreBegun, Files: strconv.Itoa(i)}, backupTime)
	}
	if len(r.Restores) != maxOpenRestores || r.Restores[0].Files != "all" {
		t.Errorf("got %+v", r.Restores)
	}
}

func TestMarkerCarriesTheBackupRecord(t *testing.T) {
	m := Marker{Pool: "main", Epoch: 1}
	m.Backups = new(recordAfter(savedWith(100), savedWith(0), BackupEvent{Action: RestoreBegun, Files: "a b=c"}))
	if got, ok := ParseMarker(m.Encode()); !ok || !reflect.DeepEqual(got.Backups, m.Backups) {
		t.Errorf("got %+v, %v", got.Backups, ok)
	}
	if _, a := cutAnnex("x backups=damaged id=1"); a.Backups != nil || a.ID != "1" {
		t.Errorf("got %+v", a)
	}
}

func TestLackOfAQuorumLastsUntilTheNextBackupOrADismissal(t *testing.T) {
	lacking := BackupEvent{Action: BackupSaved, LacksQuorum: "safe"}
	for action, want := range map[BackupAction]string{RestoreBegun: "safe", BackupSaved: "", DismissOverdue: ""} {
		if r := recordAfter(lacking, BackupEvent{Action: action}); r.LacksQuorum != want || r.LastSuccess.IsZero() {
			t.Errorf("after %s: %+v", action, r)
		}
	}
}
