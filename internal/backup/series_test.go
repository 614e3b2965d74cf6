package backup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/state"
)

// dailySeries adds a made-up backup each day. The fields describe the pool.
type dailySeries struct {
	Series
	t         *testing.T
	id        string
	known     state.Backups
	emptiedAt time.Time
	// quorum is the id of the quorum, missedQuorum, or "" if there is none.
	quorum string
	// meanwhile runs during each backup, unless it is nil.
	meanwhile func()
}

const missedQuorum = "missed"

func withSeries(t *testing.T, keep int, test func(s *dailySeries)) {
	synctest.Test(t, func(t *testing.T) { test(&dailySeries{Series: Series{t.TempDir(), keep}, t: t, id: "first"}) })
}

func (s *dailySeries) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *dailySeries) recall() (state.Backups, error) { return s.known, nil }

func (s *dailySeries) day(keys int64) *Added {
	s.t.Helper()
	time.Sleep(12 * time.Hour)
	defer time.Sleep(12 * time.Hour)
	return s.now(keys)
}

func (s *dailySeries) now(keys int64) *Added {
	s.t.Helper()
	added, err := s.add("main", s.recall, func(dir string, entry *SeriesEntry) (*Manifest, error) {
		if s.meanwhile != nil {
			s.meanwhile()
		}
		f, err := claimFolder(dir)
		s.must(err)
		file := File{Name: f.reserve("a"), Keys: keys, Bytes: 1, SHA256: strings.Repeat("0", 64), EmptiedAt: s.emptiedAt}
		s.must(os.WriteFile(f.unfinished(file.Name), []byte("x"), 0o600))
		m := &Manifest{Format: manifestFormat, Pool: "main", PoolID: s.id, Began: time.Now(), Series: entry, Files: []File{file}}
		if s.quorum == missedQuorum {
			m.QuorumsMissed = []MissedQuorum{{Name: "safe"}}
		} else if s.quorum != "" {
			saved, err := saveQuorum(s.t.Context(), f, madeUpQuorum(s.quorum, 1, 0))
			s.must(err)
			m.Quorums = []SavedQuorum{saved}
		}
		return m, f.complete(m)
	})
	s.must(err)
	s.must(added.PruneError)
	return added
}

func (s *dailySeries) has(want ...string) {
	s.t.Helper()
	got, err := filepath.Glob(filepath.Join(s.Dir, "[^.]*"))
	if slices.Sort(want); err != nil || !slices.Equal(got, want) {
		s.t.Errorf("the folder has %q (%v), want %q", got, err, want)
	}
}

func TestSeriesDeletesOnlyItsOwnOldBackups(t *testing.T) {
	withSeries(t, 2, func(s *dailySeries) {
		ofOtherPool := s.day(100).Dir
		s.id = "second"
		renamed, link := filepath.Join(s.Dir, "main-1999-01-01T000000Z"), filepath.Join(s.Dir, "main-1999-01-02T000000Z.unfinished")
		s.must(os.Rename(s.day(100).Dir, renamed))
		s.must(os.Symlink(renamed, link))
		annotated := s.day(100).Dir
		s.must(os.WriteFile(filepath.Join(annotated, "notes"), nil, 0o600))
		attemptOfOther := filepath.Join(s.Dir, "jobs-1999-01-01T000000Z.unfinished")
		s.must(os.Mkdir(attemptOfOther, 0o700))
		s.must(os.Mkdir(renamed+unfinished, 0o700))
		s.day(100)
		s.has(ofOtherPool, renamed, link, annotated, attemptOfOther, s.day(90).Dir, s.day(80).Dir)
		if exists(filepath.Join(annotated, "a.rdb")) {
			t.Error("a note has kept a backup")
		}
	})
}

func TestFailedOrDamagedBackupReplacesNone(t *testing.T) {
	withSeries(t, 2, func(s *dailySeries) {
		first, damaged := s.day(100).Dir, s.day(100).Dir
		_, err := Series{s.Dir, 1}.add("main", s.recall, func(string, *SeriesEntry) (*Manifest, error) {
			return nil, errors.New("a node is down")
		})
		if err == nil {
			t.Error("the failure is not reported")
		}
		s.must(os.Truncate(filepath.Join(damaged, "a.rdb"), 0))
		s.has(first, damaged, s.day(100).Dir)
	})
}

func TestLastBackupBeforeEachFallStaysUntilTheFallIsAccepted(t *testing.T) {
	withSeries(t, 1, func(s *dailySeries) {
		s.day(1000)
		full, half := s.day(1000), s.day(500)
		if half.FellFrom != 1000 || !slices.Equal(half.Spared, []string{full.Dir}) {
			t.Errorf("got %+v", half)
		}
		for range 5 {
			s.day(0)
		}
		s.has(full.Dir, half.Dir, s.day(1000).Dir)
		s.known.Accepted = state.AcceptedKeys{At: time.Now(), Keys: 100} // another machine has seen this fall first
		small := s.day(100).Dir
		s.has(small)
		s.day(0)
		s.has(small, s.day(0).Dir)
	})
}

func TestEarlierDismissalHidesNoFallAfterTheClockWentBack(t *testing.T) {
	for _, keysThen := range []int64{0, 1000} {
		withSeries(t, 1, func(s *dailySeries) {
			s.known.Accepted = state.AcceptedKeys{At: time.Now().AddDate(1, 0, 0), Keys: keysThen}
			full := s.day(1000).Dir
			s.day(0)
			s.has(full, s.day(0).Dir)
			s.known = state.BackupRecord{Backups: s.known}.After(state.BackupEvent{Action: state.DismissFall}, time.Now()).Backups
			s.has(s.day(0).Dir)
		})
	}
}

func TestDismissalJustBeforeAFallDoesNotCoverIt(t *testing.T) {
	withSeries(t, 1, func(s *dailySeries) {
		full := s.day(1000).Dir
		s.known.Accepted = state.AcceptedKeys{At: time.Now().Add(13 * time.Hour), Keys: 1000} // by a clock that is ahead
		s.has(full, s.day(0).Dir)
	})
}

func TestBackupIsSparedIfNewKeysHideALoss(t *testing.T) {
	for _, lose := range []func(*dailySeries){
		func(s *dailySeries) { s.emptiedAt = time.Now() },
		func(s *dailySeries) { s.known.Fall = state.KeyFall{At: time.Now(), From: 100} },
	} {
		withSeries(t, 1, func(s *dailySeries) {
			before := s.day(100).Dir
			lose(s)
			s.day(100)
			s.has(before, s.day(100).Dir)
		})
	}
}

func TestRoomForServersCountsTheLargestNodes(t *testing.T) {
	if got := roomForServers([]int64{30, 1, 10, 20}, 1000); got != 220 {
		t.Errorf("got %d", got)
	}
}

func TestSeriesDeletesNothingDuringARestore(t *testing.T) {
	withSeries(t, 1, func(s *dailySeries) {
		good := s.day(1000).Dir
		s.meanwhile = func() { s.known.Restores = []state.OpenRestore{{Files: "good"}} }
		atBeginning := s.day(775).Dir
		s.meanwhile = func() { s.known.Restores = nil }
		s.has(good, atBeginning, s.day(775).Dir)
		s.has(s.day(1000).Dir)
	})
}
