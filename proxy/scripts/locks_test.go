package scripts

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	locks "ringmain/internal/quorums/lock/scripts"
)

func TestLockScriptsRunUnlessTheyReachBeyondTheirKeys(t *testing.T) {
	files, err := filepath.Glob("../../internal/quorums/lock/scripts/testdata/*.lua")
	if err != nil || len(files) < 30 {
		t.Fatalf("%d scripts, %v", len(files), err)
	}
	composed, _ := filepath.Glob("../../internal/quorums/lock/scripts/testdata/composed/*.lua") // the pattern is valid
	known, refused := &Known{Shared: &Shared{}}, 0
	for _, file := range append(files, composed...) {
		body, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		entry, _ := locks.Recognise(string(body))
		isLock, publishes := known.IsLock(body), strings.Contains(strings.ToLower(string(body)), "publish")
		selects := strings.Contains(strings.ToLower(string(body)), "select")
		if isLock && (publishes || selects || entry.Libraries[0] == "Redisson") || !isLock && !selects && entry.Class != locks.Unsupported {
			t.Errorf("a script of %v: IsLock is %t", entry.Libraries, isLock)
		}
		if !isLock {
			refused++
		}
		if known.IsLock(append([]byte("redis.call('del', ARGV[9]) "), body...)) {
			t.Errorf("a changed script of %v passes", entry.Libraries)
		}
	}
	if refused == 0 {
		t.Error("no script is refused, not even one that publishes")
	}
}
