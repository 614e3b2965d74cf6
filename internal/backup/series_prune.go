package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ringmain/internal/disk"
	"ringmain/internal/state"
)

// sparedName is the file that keeps a Series from deleting a backup. It begins with the time from which a dismissal ends that.
const sparedName = "spared"

// dated is a backup of a Series.
type dated struct {
	dir string
	*Manifest
}

// spareIfKeysAreLost spares the predecessor of a new backup if it may be the last one with many of its keys. earlier has the newest
// first, and known is from the pool. The result is Added.FellFrom.
func spareIfKeysAreLost(earlier []dated, m *Manifest, known state.Backups) (fellFrom int64, _ error) {
	k := slices.IndexFunc(earlier, func(d dated) bool { return d.PoolID == m.PoolID && d.hasAllFiles() })
	if k < 0 { // a pool that has lost all its servers begins with a new id
		k = slices.IndexFunc(earlier, dated.hasAllFiles)
	}
	if k < 0 {
		return 0, nil
	}
	previous := earlier[k]
	keys, since := previous.Keys(), previous.Began
	dismissed := known.Accepted.At
	if dismissed.After(previous.Series.Dismissed) && dismissed.After(since.Add(time.Second)) { // Began lacks its fraction
		keys, since = min(keys, known.Accepted.Keys), dismissed // another machine may have seen the fall first
	}
	if state.IsSharpFall(keys, m.Keys()) {
		return keys, previous.spare(dismissed)
	}
	// New keys can hide both of these.
	fellElsewhere := known.Fall.At.After(since) && state.IsSharpFall(keys, known.Fall.To)
	wasEmptied := slices.ContainsFunc(m.Files, func(f File) bool { return f.EmptiedAt.After(since) })
	if fellElsewhere || wasEmptied {
		return 0, previous.spare(dismissed)
	}
	return 0, nil
}

// prune deletes the pool's earlier backups that are neither spared nor among the newest keep, of which the new one is the first.
// accepted is when an operator has last dismissed the falls.
func (a *Added) prune(earlier []dated, keep int, accepted time.Time) (failed error) {
	kept := 1
	saved := quorumSet{}
	saved.add(a.Manifest)
	for _, d := range earlier {
		isSpared := d.isSpared(accepted)
		if isSpared {
			a.Spared = append(a.Spared, d.dir)
		}
		isLastOfQuorum := d.PoolID == a.Manifest.PoolID && d.hasAllCounters() && saved.add(d.Manifest)
		switch {
		case d.PoolID != a.Manifest.PoolID:
		case kept < keep && !d.isRepeatedBy(a.Manifest):
			if d.hasAllFiles() {
				kept++
			}
		case isSpared:
		case isLastOfQuorum:
			a.LastOfQuorum = append(a.LastOfQuorum, d.dir)
		default:
			err := d.remove()
			if err == nil {
				a.Deleted = append(a.Deleted, d.dir)
			}
			failed = cmp.Or(failed, err)
		}
	}
	return failed
}

// quorumSet has the random names of quorums. One that has started over has a new one, so it never pushes out the counters from before.
type quorumSet map[string]bool

// add reports whether a backup has a quorum that the set lacked.
func (s quorumSet) add(m *Manifest) (isNew bool) {
	for _, q := range m.Quorums {
		isNew = isNew || !s[q.ID]
		s[q.ID] = true
	}
	return isNew
}

// isRepeatedBy reports whether the backup has missed a quorum, and m follows so soon that it is a scheduler's next attempt. If each
// attempt counted, a few nights would push out all earlier backups of the pool.
func (d dated) isRepeatedBy(m *Manifest) bool {
	const retryTime = 30 * time.Minute
	return len(d.QuorumsMissed) > 0 && m.Began.Sub(d.Began).Abs() < retryTime
}

// hasAllFiles compares the sizes of the pool's files with the manifest, or without a pool those of the counters. It reads no file.
func (d dated) hasAllFiles() bool {
	return !slices.ContainsFunc(d.Files, d.lacks) && (len(d.Files) > 0 || d.hasAllCounters())
}

func (d dated) hasAllCounters() bool {
	return !slices.ContainsFunc(d.Quorums, func(q SavedQuorum) bool { return d.lacks(q.file()) })
}

func (d dated) lacks(f File) bool {
	info, err := os.Stat(filepath.Join(d.dir, f.Name))
	return err != nil || info.Size() != f.Bytes
}

// spare keeps the backup until a dismissal after the latest one, whose time is from another clock, and so may be in the future.
func (d dated) spare(dismissed time.Time) error {
	at := time.Now()
	if !at.After(dismissed) {
		at = dismissed.Add(time.Nanosecond)
	}
	file, err := os.OpenFile(filepath.Join(d.dir, sparedName), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(file, "%s\nThe pool has lost keys after this backup, so it stays until you run: ringmain dismiss keys_fell\n",
		at.UTC().Format(time.RFC3339Nano))
	return cmp.Or(err, file.Sync(), file.Close(), disk.SyncFolder(d.dir))
}

// isSpared reports whether the backup was spared after a time. In doubt, it was.
func (d dated) isSpared(after time.Time) bool {
	file, _, err := openRegular(filepath.Join(d.dir, sparedName))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer func() { _ = file.Close() }()
	var word string
	_, _ = fmt.Fscanf(file, "%64s", &word) // "" is no time
	at, err := time.Parse(time.RFC3339Nano, word)
	return err != nil || at.After(after)
}

// remove deletes the manifest last, so that the next run completes an interrupted removal. Files that others have added stay.
func (d dated) remove() error {
	var names []string
	for _, f := range d.allFiles() {
		names = append(names, f.Name)
	}
	for _, name := range append(names, sparedName, ManifestName) {
		if err := os.Remove(filepath.Join(d.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	_ = os.Remove(d.dir) // fails unless it is empty
	return nil
}
