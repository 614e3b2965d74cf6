package topology

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// Saving is the wait, before the switch of a durable pool, until the disks of the takers have the bulk of their copies. Otherwise, a crash
// right after the switch would hide keys that were saved long ago.
type Saving struct {
	Copier *move.Copier // it must have been started
	Board  *move.Board
	Disks  []*Disk
	Now    func() time.Time
	// Await is as in move.Switch.
	Await func(ready func() bool) error
	// Rests is called with true when the Copier has begun a rest, and with false before it writes again. It may be nil.
	Rests func(on bool) error
	// Waits is called whenever a disk turns out not to have the copies yet. It may be nil.
	Waits func()

	awaited state.Condition // on the Board
}

// Disk is a server that gets copies.
type Disk struct {
	// Node names its node. Replica is its address, or "" if it is the primary.
	Node, Replica string
	Call          func(args ...string) (string, error)
	Log           *slog.Logger
	// HasLeft reports whether it no longer gets the copies. It may be nil.
	HasLeft func() bool
	// NeedsRewrite reports whether its append-only file may not load. It may be nil.
	NeedsRewrite func() bool

	securing *Securing
}

// Run returns nil once each disk has the copies, or saves nothing by choice. After an error, the Copier must be closed.
func (s *Saving) Run() error {
	if err := s.await(func(st move.State) bool { return st.Ready }); err != nil {
		return err
	}
	s.Disks = slices.DeleteFunc(s.Disks, (*Disk).savesNothing)
	defer s.show(state.Condition{})
	for len(s.Disks) > 0 {
		if err := s.rest(); err != nil {
			return err
		}
	}
	return nil
}

// rest follows the disks while the Copier rests, until they have the copies or the Copier must catch up with the clients.
func (s *Saving) rest() error {
	s.Copier.Rest()
	if err := s.await(func(st move.State) bool { return st.Resting }); err != nil {
		return err
	}
	if err := s.tell(true); err != nil {
		return err
	}
	var due time.Time
	err := s.await(func(st move.State) bool {
		if now := s.Now(); !now.Before(due) {
			due = now.Add(securePause)
			s.step()
		}
		return len(s.Disks) == 0 || st.Crowded
	})
	if err == nil {
		err = s.tell(false)
	}
	if err == nil {
		s.Copier.Resume()
	}
	return err
}

func (s *Saving) tell(rests bool) error {
	if s.Rests == nil {
		return nil
	}
	return s.Rests(rests)
}

// await is Await that also ends if the Copier fails.
func (s *Saving) await(ready func(move.State) bool) error {
	err := s.Await(func() bool {
		st := s.Copier.State()
		return st.Err != nil || ready(st)
	})
	return cmp.Or(err, s.Copier.State().Err)
}

// step drops the disks that have the copies, and shows what another one waits for.
func (s *Saving) step() {
	var awaited state.Condition
	s.Disks = slices.DeleteFunc(s.Disks, func(d *Disk) bool {
		waits := d.step(s.Now())
		awaited = cmp.Or(awaited, waits)
		return waits.IsZero()
	})
	s.show(awaited)
	if !awaited.IsZero() && s.Waits != nil {
		s.Waits()
	}
}

func (s *Saving) show(awaited state.Condition) {
	if awaited != s.awaited {
		s.awaited = awaited
		s.Board.Update(func(st *move.Status) { st.Note, st.Condition = advice.SwitchWaits(awaited), awaited })
	}
}

// step returns what the disk still waits for, or zero.
func (d *Disk) step(now time.Time) state.Condition {
	if d.HasLeft != nil && d.HasLeft() {
		return state.Condition{}
	}
	if d.securing == nil {
		d.securing = &Securing{Log: d.Log, onlyDisk: true}
	}
	waits, err := d.securing.Step(now, d.Call)
	if errors.Is(err, ErrRestarted) { // a primary's restart also ends the Copier
		d.securing = nil
	}
	if err != nil {
		waits = state.Condition{Code: state.SecuringFails, Detail: err.Error()}
	}
	if waits.IsZero() && d.NeedsRewrite != nil && d.NeedsRewrite() {
		waits.Code = state.AOFUnwritable
	}
	if !waits.IsZero() {
		waits.Node, waits.Address = d.Node, d.Replica
	}
	return waits
}

// savesNothing reports whether the server is known to have neither an append-only file nor save points.
func (d *Disk) savesNothing() bool {
	text, err := d.Call("INFO")
	info := serverinfo.Info(text)
	switch {
	case err != nil || info.Number("aof_enabled") == 1:
		return false
	case info.Text("rdb_bgsave_in_progress") == "": // it knows no snapshots
		return true
	}
	text, err = d.Call("CONFIG", "GET", "save")
	return err == nil && len(strings.Fields(text)) == 1
}
