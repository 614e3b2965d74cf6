package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// This file has the scenes about a new server that saves snapshots.

var (
	errSavedKeyHidden = errors.New("a saved key is not served")
	errPartialShown   = errors.New("a server with a part of its copies is used")
)

// savePoints gives a server save points, as far as a controller can tell.
type savePoints struct {
	d *disk
	// hidden makes it claim to save nothing. That is the mutant without the wait.
	hidden bool
	// saved is on its disk. saving gets there at the time done, unless it is nil.
	saved, saving *dump
	done          time.Duration
	count         int
}

const snapshotTime = 2 * time.Second

// onDisk returns what the server would load now.
func (s *savePoints) onDisk(now time.Duration) *dump {
	if s.saving != nil && now >= s.done {
		s.saved, s.saving = s.saving, nil
		s.count++
	}
	return s.saved
}

// alter is a carelessMutant.alters.
func (s *savePoints) alter(r *carelessRun, d *disk, request []string, text string) string {
	now := r.w.Now()
	switch s.onDisk(now); {
	case d != s.d:
	case request[0] == "BGSAVE":
		s.saving, s.done = d.dump(now), now+snapshotTime
		return "Background saving started"
	case slices.Equal(request, []string{"CONFIG", "GET", "save"}) && s.hidden:
		return "save"
	case slices.Equal(request, []string{"CONFIG", "GET", "save"}):
		return "save 3600 1"
	case slices.Equal(request, []string{"INFO"}):
		busy := 0
		if s.saving != nil {
			busy = 1
		}
		return fmt.Sprintf("aof_enabled:0\r\nrdb_bgsave_in_progress:%d\r\nrdb_last_bgsave_status:ok\r\nrdb_last_save_time:%d\r\n%s", busy, s.count, text)
	}
	return text
}

// crashAfterSwitch adds a node with snapshots, whose server crashes right after the switch. All keys must then be served.
func crashAfterSwitch(seed uint64, trace io.Writer, fleet, hidden bool) error {
	s := &savePoints{hidden: hidden, saved: &dump{}}
	c := carelessCase{fleet: fleet, size: 1, mutant: carelessMutant{alters: s.alter}}
	return runCarelessScript(seed, trace, c, func(r *carelessRun) error {
		s.d = r.disks[1]
		crashed := false
		r.mutant.marks = func(r *carelessRun, d *disk) {
			if d == r.disks[0] && d.record.Leftovers && d.record.Phase == "" && !crashed {
				crashed = true
				r.chaos.After(5*time.Millisecond, func() {
					r.load(s.d, s.onDisk(r.w.Now()), 0)
					s.saving = nil
				})
			}
		}
		r.moveTo("a0", "b1")
		if !r.soon(10*time.Second, r.healthy) || !crashed {
			return fmt.Errorf("%w: %s", errSavedKeyHidden, r.messages())
		}
		missing, err := r.eachKey(r.processes[0], carelessKeys, carelessKey, "$5\r\nfirst\r\n", "GET", "")
		if missing != nil {
			return fmt.Errorf("%w: %q", errSavedKeyHidden, missing)
		}
		return err
	})
}

func TestNewServerThatCrashesAfterTheSwitchHasSavedItsCopies(t *testing.T) {
	for _, fleet := range []bool{false, true} {
		explore(t, tier.Seeds(4, 40), func(seed uint64, trace io.Writer) error { return crashAfterSwitch(seed, trace, fleet, false) })
	}
}

func TestSwitchBeforeTheSnapshotIsCaught(t *testing.T) {
	_, err := firstFailure(10, func(seed uint64, trace io.Writer) error { return crashAfterSwitch(seed, trace, false, true) })
	if !errors.Is(err, errSavedKeyHidden) {
		t.Errorf("the mistake is not found: %v", err)
	}
}

// loadsPartOfItsCopies lets a new server come back after the switch with a dump from the beginning of the copy. It must stay out. The
// mutant takes any marker of the move for one from a rest.
func loadsPartOfItsCopies(seed uint64, trace io.Writer, mutant bool) error {
	s := &savePoints{saved: &dump{}}
	c := carelessCase{size: 1, unrepaired: mutant, mutant: carelessMutant{alters: s.alter}}
	return runCarelessScript(seed, trace, c, func(r *carelessRun) error {
		s.d = r.disks[1]
		var early *dump
		r.at("RESTORE", func() { early = s.d.dump(r.w.Now()) })
		r.list("a0", "b1")
		r.meant = r.nodes
		r.reloadAll(false)
		if !r.soon(20*time.Second, func() bool { return r.disks[0].record.Leftovers && r.disks[0].record.Phase == "" }) {
			return errors.New("the move does not switch")
		}
		if mutant {
			r.mutant.loads = func(_ *carelessRun, d *disk, _ poolRecord) { d.Set(0, state.MarkerKey, s.saved.record.text) }
		}
		r.load(s.d, early, 0)
		if err := r.expect("from before the latest move"); err != nil {
			return fmt.Errorf("%w: %w", errPartialShown, err)
		}
		return nil
	})
}

func TestSnapshotFromTheMiddleOfTheCopyIsNotServed(t *testing.T) {
	explore(t, tier.Seeds(4, 40), func(seed uint64, trace io.Writer) error { return loadsPartOfItsCopies(seed, trace, false) })
	_, err := firstFailure(10, func(seed uint64, trace io.Writer) error { return loadsPartOfItsCopies(seed, trace, true) })
	if !errors.Is(err, errPartialShown) {
		t.Errorf("the mutant is not found: %v", err)
	}
}
