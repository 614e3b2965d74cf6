package raftstore

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"ringmain/internal/store/delay"
)

const (
	// slowSync is the time of a sync from which a disk counts as slow.
	slowSync = 300 * time.Millisecond
	// hangingSync is the time from which a single sync is worth an operator's attention, while it lasts.
	hangingSync = time.Second
)

// disk measures the syncs in a member's folder, without the time in which the process stood still. report must be called at each
// delay.Tick. Any goroutine may use it.
type disk struct {
	folder string
	clock  delay.Clock

	mu       sync.Mutex
	slowDown func()           // if it is not nil, each sync calls it first; for tests
	recent   [3]time.Duration // the latest syncs
	writing  stopwatch        // the journal's latest sync
	probing  stopwatch        // the latest probe
	round    uint64           // of the latest probe, or 0 if it has failed

	// These say why the journal's latest write has failed, and why a trial or a probe has. They are "" after a success.
	writeFailure, trialFailure string
}

// stopwatch times one sync.
type stopwatch struct {
	runs        bool
	began, took time.Duration
}

// pending returns for how long the sync has run, or 0 if it has ended.
func (s *stopwatch) pending(now time.Duration) time.Duration {
	if s.runs {
		return now - s.began
	}
	return 0
}

// diskReport is what a member tells the leader about its disk.
type diskReport struct {
	// Sync is as in store.SlowDisk, and Folder is only set if operators should know: the disk was slow twice, or hangs.
	Sync   time.Duration
	Folder string `json:",omitempty"`
	// Probe is the time of the latest probe, so far. Round is its round if it has succeeded, and otherwise 0.
	Probe time.Duration `json:",omitempty"`
	Round uint64        `json:",omitempty"`
	// RefusesEntries is set from a failed write of the journal until its file is mended.
	RefusesEntries bool `json:",omitempty"`

	isWriting bool   // the journal waits for a sync
	failure   string // why the disk cannot be written, or ""
}

func (r diskReport) isSlow() bool { return r.Sync >= slowSync }

func (r diskReport) staysSlow() bool { return r.Folder != "" }

func (d *disk) report() diskReport {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.clock.Now()
	r := diskReport{
		Sync:  max(slices.Max(d.recent[:]), d.writing.pending(now), d.probing.pending(now)),
		Probe: max(d.probing.took, d.probing.pending(now)), Round: d.round, isWriting: d.writing.runs,
		RefusesEntries: d.writeFailure != "", failure: cmp.Or(d.writeFailure, d.trialFailure),
	}
	syncs := append([]time.Duration{d.writing.pending(now), d.probing.pending(now)}, d.recent[:]...)
	hangs := max(syncs[0], syncs[1]) >= hangingSync
	if slices.Sort(syncs); hangs || syncs[len(syncs)-2] >= slowSync {
		r.Folder = d.folder
	}
	return r
}

// sync syncs a file of the journal. Only one call may run at a time.
func (d *disk) sync(f *os.File) error { return d.measure(&d.writing, f.Sync) }

// probe writes a byte to a file of its own, and syncs it, only to measure this. Only one call may run at a time.
func (d *disk) probe(round uint64) error {
	d.mu.Lock()
	d.round = 0
	d.mu.Unlock()
	err := d.measure(&d.probing, func() error {
		f, err := os.OpenFile(filepath.Join(d.folder, "probe"), os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write([]byte{'\n'})
		return cmp.Or(err, f.Sync(), f.Close())
	})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.round = round
	return nil
}

// noteFailure sets one of the two failures from the result of a write, and reports whether the disk had none before.
func (d *disk) noteFailure(failure *string, err error) (wasSound bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	wasSound = d.writeFailure == "" && d.trialFailure == ""
	switch errno, isErrno := errors.AsType[syscall.Errno](err); {
	case isErrno: // without the name of the file, which tells operators nothing
		*failure = errno.Error()
	case err != nil:
		*failure = err.Error()
	default:
		*failure = ""
	}
	return wasSound
}

func (d *disk) measure(s *stopwatch, sync func() error) error {
	d.mu.Lock()
	*s = stopwatch{runs: true, began: d.clock.Now()}
	slowDown := d.slowDown
	d.mu.Unlock()
	if slowDown != nil {
		slowDown()
	}
	err := sync()
	d.mu.Lock()
	defer d.mu.Unlock()
	*s = stopwatch{took: s.pending(d.clock.Now())}
	copy(d.recent[1:], d.recent[:])
	d.recent[0] = s.took
	return err
}
