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

func TestIdleQuorumIsWatchedAsCloselyInHalfAsManyBeats(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways).initialised()
	f.set.Start()
	f.clock.pass(time.Second)
	f.models[0].commands = nil
	timers, sent := map[Timer]bool{}, map[string]int{}
	for range 5 * examineEvery {
		f.clock.pass(beat)
		timers[f.set.timer] = true
	}
	for _, command := range f.models[0].commands {
		sent[command]++
	}
	if len(timers) > 21 || sent["EVALSHA"] != 20 || sent["INFO"] != 5 {
		t.Errorf("in 10 s, %d beats send %v", len(timers), sent)
	}
}
