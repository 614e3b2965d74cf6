package production

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// The unit's command runs with a clock that takes no time, against a process that ignores SIGTERM as Redis does before its first file.
func TestStopOnlyKillsAServerWhoseSaveHasStalled(t *testing.T) {
	unit := mustNew(t, three, usual).folders[three[0]]["ringmain-server@.service"].text
	command := regexp.MustCompile(`(?m)^ExecStop=sh -c '(.*)'$`).FindStringSubmatch(unit)
	if command == nil || !strings.Contains(unit, "\nTimeoutStopSec=infinity\n") {
		t.Fatalf("the unit limits a stop, or has no command for it:\n%s", unit)
	}
	const saving, patience = 20, 300 // seconds
	dir := t.TempDir()
	file := filepath.Join(dir, "temp-rewriteaof-1.aof")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	script := fmt.Sprintf(`seconds=0
sleep() { seconds=$((seconds + 1)); [ $seconds != %d ] || touch -t 200001010000 "$FILE"; }
kill() { [ "$1" != -KILL ] && [ $seconds -lt 1000 ] || { echo $seconds; exit; }; }
%s`, saving+1, strings.ReplaceAll(command[1], "/var/lib/ringmain-server/%i", dir))
	stop := exec.CommandContext(t.Context(), "sh", "-c", script)
	stop.Env = append(os.Environ(), "FILE="+file, "MAINPID=server")
	out, err := stop.CombinedOutput()
	if got := strings.TrimSpace(string(out)); err != nil || got != strconv.Itoa(saving+patience) {
		t.Errorf("the server is killed after %s seconds (%v), want %d", got, err, saving+patience)
	}
}
