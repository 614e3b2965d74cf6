package raftstore

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTroubleWithChangingCausesIsLoggedOncePerMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &logBuffer{}
		m := &member{watch: newWatch(slog.New(slog.NewTextHandler(log, nil)))}
		for i := range 1800 { // three minutes
			m.report(fmt.Sprintf("no answer to port %d", i))
			time.Sleep(shortPause)
		}
		m.report("")
		m.report("another trouble, which is soon over")
		m.report("")
		if n := strings.Count(log.String(), "cannot be used yet"); n != 3 || strings.Count(log.String(), "can be used") != 1 {
			t.Errorf("%d warnings, want 3:\n%s", n, log.String())
		}
	})
}
