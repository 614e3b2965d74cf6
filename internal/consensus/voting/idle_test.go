package voting

import (
	"maps"
	"testing"
	"time"
)

func TestExaminationTellsTheIdleTimeoutsThatServersState(t *testing.T) {
	learned := map[int]time.Duration{}
	f := newFixture(t, 3, FsyncAlways, func(s *Settings) {
		s.LearnIdleTimeout = func(server int, d time.Duration) { learned[server] = d }
	}).initialised()
	f.models[0].config["timeout"], f.models[1].config["timeout"], f.models[2].config["timeout"] = "0", "7", "-1"
	f.set.Start()
	if !maps.Equal(learned, map[int]time.Duration{0: 0, 1: 7 * time.Second}) {
		t.Errorf("the idle timeouts are %v", learned)
	}
	f.expectBarred(2, Vote, "")
}
