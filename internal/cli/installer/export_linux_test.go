package installer

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ringmain/internal/cli/production"
)

func TestExportLeavesOutLinksAndATimerThatIsOff(t *testing.T) {
	for state, want := range map[string]string{"enabled": "[password ringmain-backup.timer]", "disabled": "[password]"} {
		dir := onlyPrograms(t, map[string]string{"systemctl": "echo " + state})
		must(t, os.Symlink("renewed.crt", filepath.Join(dir, "tls.crt")))
		s := &fileSet{pathOf: func(name string) string { return filepath.Join(dir, name) },
			files: map[string]*file{"password": {forProxy: true}, "tls.crt": {forProxy: true}, production.BackupTimer: {}}}
		if got := fmt.Sprint(slices.Sorted(maps.Keys(s.export(t.Context()).Files))); got != want {
			t.Errorf("with a timer that is %s, the export has %s, want %s", state, got, want)
		}
	}
}
