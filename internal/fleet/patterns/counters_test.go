package patterns

import (
	"fmt"
	"testing"
	"time"

	"ringmain/internal/state"
)

func TestCountersSettleSoonAfterTheirAdoptionAndCostNoSearchUntilThen(t *testing.T) {
	play(t, func(s *scene) {
		s.start("first", "lock:*=q", "n:*=q")
		for i := range 2 * CounterBatch {
			s.keys[fmt.Sprint("n:", i)] = time.Time{}
		}
		s.unadopted = []string{"n:7"}
		if s.after(long, settled+", n:*=q binding"); s.searches != 1 {
			s.Errorf("%d searches", s.searches)
		}
		s.unadopted = nil // the ordinary keys stay
		s.after(soon, settled+", n:*=q settled")
	})
}

func TestCountersDoNotSettleWhileANumberMayBeUnseen(t *testing.T) {
	for name, hide := range map[string]func(*scene){
		"server is out": func(s *scene) { s.changeServer(func(p *state.Planned) { p.Down = "hangs" }) },
		"quorum fails":  func(s *scene) { s.keys["n:1"], s.failsQuorum = time.Time{}, true },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *scene) {
				s.start("first", "lock:*=q", "n:*=q")
				hide(s)
				s.after(long, settled+", n:*=q binding")
			})
		})
	}
}

func TestSettledPatternOnlyCountsForItsOwnKind(t *testing.T) {
	table := NewTable(File{})
	table.Follow("main", planAt(state.StageSettled, fileOf("lock:*=q", "n:*=q")))
	for key, isLock := range map[string]bool{"lock:a": true, "n:a": false} {
		if table.IsSettled("main", []byte(key)) != isLock || table.IsCounterSettled("main", []byte(key)) == isLock {
			t.Errorf("%s is settled as the wrong kind", key)
		}
	}
}

func TestCountersDoNotSettleAcrossARestore(t *testing.T) {
	play(t, func(s *scene) {
		s.plan.Backups = &state.BackupRecord{Revision: 1, Backups: state.Backups{Restores: []state.OpenRestore{{}}}}
		s.start("first", "lock:*=q", "n:*=q")
		s.after(long, settled+", n:*=q binding")
		s.plan.Backups = &state.BackupRecord{Revision: 2}
		s.afterSearch = func() { // a whole restore
			s.plan.Backups, s.keys["n:1"], s.unadopted = &state.BackupRecord{Revision: 4}, time.Time{}, []string{"n:1"}
		}
		s.after(long, settled+", n:*=q binding")
		s.unadopted = nil
		s.after(long, settled+", n:*=q settled")
	})
}
