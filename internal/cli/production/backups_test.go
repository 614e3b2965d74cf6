package production

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestEachMemberHasABackupTimerOfItsOwnAlsoAfterGrowth(t *testing.T) {
	o := usual
	o.KeepBackups = 7
	dir := written(t, mustNew(t, []string{"b", "c", "d"}, o))
	edit(t, filepath.Join(dir, "b", BackupService), "Nice=10", "Nice=5")
	s, err := grow(dir, []string{"a"})
	if err != nil {
		t.Fatal(err)
	}
	if member, follower := s.BackupsOf("b"), s.BackupsOf("a"); member != "daily, keeps 7" || follower != "" {
		t.Errorf("a member has the backups %q, and a follower %q", member, follower)
	}
	if err := s.KeepBackups(30); err != nil {
		t.Fatal(err)
	}
	for host, hour := range map[string]string{"b": " 02:00", "c": " 10:00", "d": " 18:00"} {
		f := s.folders[host]
		if s.BackupsOf(host) != "daily, keeps 30" || !strings.Contains(f[BackupTimer].text, hour) {
			t.Errorf("%s has:\n%s%s", host, f[BackupService].text, f[BackupTimer].text)
		}
	}
	if !strings.Contains(s.folders["b"][BackupService].text, "Nice=5") {
		t.Error("an edit is lost")
	}
}

func TestSetupWithoutBackupsOnlyGetsThemOnRequest(t *testing.T) {
	s, err := grow(written(t, mustNew(t, three, usual)), []string{"db4"})
	if err != nil || s.BackupsOf("db1") != "" {
		t.Fatalf("growth has failed (%v), or has added a timer", err)
	}
	if s.KeepBackups(0) == nil || s.KeepBackups(-1) == nil {
		t.Error("a timer may keep nothing")
	}
	if err := s.KeepBackups(3); err != nil {
		t.Fatal(err)
	}
	if script := s.folders["db1"]["install.sh"]; s.BackupsOf("db1") == "" || !strings.Contains(script.text, "ringmain install") || script.mode&0o100 == 0 {
		t.Errorf("the timer would not be installed by %v", script)
	}
}
