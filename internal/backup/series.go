package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"ringmain/internal/disk"
	"ringmain/internal/state"
)

const (
	// MaxKeep limits the number of backups that a Series keeps.
	MaxKeep = 10000
	// seriesTime is the layout of the time in the name of a backup, in UTC.
	seriesTime = "2006-01-02T150405Z"
)

// Series is a folder with dated backups of a pool, of which it keeps the newest. It leaves everything else there alone.
type Series struct {
	Dir string
	// Keep is at least 1.
	Keep int
}

// SeriesEntry marks a backup as one that its Series may delete.
type SeriesEntry struct {
	// Name is that of its folder. Under another name, the backup is the operator's.
	Name string `json:"name"`
	// Number orders the backups, because a clock can go back.
	Number int64 `json:"number"`
	// Dismissed is the pool's latest dismissal of a fall before this backup, or zero. It orders the two, whatever the clocks say.
	Dismissed time.Time `json:"dismissed,omitzero"`
}

// Added is the result of Series.Add.
type Added struct {
	Manifest *Manifest
	Dir      string
	// FellFrom is the earlier number of keys if this backup is the first after a sharp fall, and otherwise 0.
	FellFrom int64
	// Deleted has the folders that are gone, and Spared those that stay because keys were lost after them.
	Deleted, Spared []string
	// LastOfQuorum has the folders that only stay because no later one has the counters of one of their quorums.
	LastOfQuorum []string
	// Postponed is nil, or the reason for which no backup was to be deleted this time.
	Postponed error
	// PruneError says why old backups are left. The new one is complete nevertheless.
	PruneError error
}

// ErrRunning means that Series.Add has left the folder to another process.
var ErrRunning = errors.New("another backup of this pool is running")

// Add makes a backup like Save, in a new subfolder instead of job.Dir. Only then does it delete old ones.
func (s Series) Add(ctx context.Context, job Job) (*Added, error) {
	recall := func() (state.Backups, error) {
		if job.State == nil {
			return state.Backups{}, nil
		}
		pool, err := job.State(ctx)
		return pool.Backups, err
	}
	return s.add(job.Manifest.Pool, recall, func(dir string, entry *SeriesEntry) (*Manifest, error) {
		job.Dir, job.Manifest.Series = dir, entry
		return Save(ctx, job)
	})
}

// add does the work of Add. recall returns what the pool remembers of earlier backups, and save writes the new one.
func (s Series) add(pool string, recall func() (state.Backups, error), save func(dir string, entry *SeriesEntry) (*Manifest, error)) (*Added, error) {
	known, err := recall()
	if err != nil {
		return nil, err
	}
	prefix := seriesPrefix(pool)
	lock, err := s.lock(prefix)
	if err != nil {
		return nil, err
	}
	defer func() { _ = lock.Close() }()
	earlier, killed, err := s.list(prefix)
	if err != nil {
		return nil, explainDisk(err)
	}
	var pruneError error
	for _, dir := range killed {
		pruneError = cmp.Or(pruneError, os.RemoveAll(dir))
	}

	entry := s.nextEntry(prefix, earlier)
	entry.Dismissed = known.Accepted.At
	added := &Added{Dir: filepath.Join(s.Dir, entry.Name)}
	draft := added.Dir + unfinished
	m, err := save(draft, entry)
	if err != nil {
		return nil, err
	}
	added.Manifest = m
	// Once the new backup has its name, the next run compares with that one, and would see no fall.
	if added.FellFrom, err = spareIfKeysAreLost(earlier, m, known); err == nil {
		err = os.Rename(draft, added.Dir)
	}
	if err != nil {
		_ = os.RemoveAll(draft) // otherwise, the next run does
		return nil, explainDisk(err)
	}
	// A restore may need any of the earlier backups, and may have begun while this one was saved.
	if latest, err := recall(); err != nil {
		added.Postponed = fmt.Errorf("a restore may have begun meanwhile (%w)", err)
	} else if len(known.Restores) > 0 || len(latest.Restores) > 0 {
		added.Postponed = errors.New("an incomplete restore may need one of them")
	}
	if err = disk.SyncFolder(s.Dir); err == nil && added.Postponed == nil {
		err = added.prune(earlier, s.Keep, known.Accepted.At)
	}
	added.PruneError = cmp.Or(err, pruneError)
	return added, nil
}

// seriesPrefix returns the beginning of the names of a pool's backups.
func seriesPrefix(pool string) string {
	if pool == "" {
		return "counters"
	}
	if len(pool) > 80 || oddCharacters.MatchString(pool) {
		return "pool-" + state.ShortHash(pool)
	}
	return pool
}

// lock keeps other runs for the same pool out until it is closed, or this process ends.
func (s Series) lock(prefix string) (*flock.Flock, error) {
	if exists(filepath.Join(s.Dir, ManifestName)) {
		return nil, fmt.Errorf("%s is a backup itself: with --keep, name the folder for all backups", s.Dir)
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return nil, explainDisk(err)
	}
	if err := checkOwner(s.Dir); err != nil {
		return nil, err
	}
	lock := flock.New(filepath.Join(s.Dir, "."+prefix+".lock"), flock.SetFlag(os.O_RDWR|os.O_CREATE))
	switch locked, err := lock.TryLock(); {
	case errors.As(err, new(*fs.PathError)):
		return nil, explainDisk(err)
	case err != nil:
		return nil, fmt.Errorf("cannot lock %s (%w): name a folder on another file system, or leave --keep out", lock, err)
	case !locked:
		return nil, fmt.Errorf("%w in %s: wait for its end", ErrRunning, s.Dir)
	}
	return lock, nil
}

// list returns the backups of the series, the newest first, and the folders of killed attempts. The caller must have the lock.
func (s Series) list(prefix string) (backups []dated, killed []string, _ error) {
	entries, err := os.ReadDir(s.Dir)
	if err != nil {
		return nil, nil, err
	}
	own := regexp.MustCompile(`^` + regexp.QuoteMeta(prefix) + `-\d{4}-\d\d-\d\dT\d{6}Z(?:-\d+)?(` + regexp.QuoteMeta(unfinished) + `)?$`)
	for _, entry := range entries {
		dir := filepath.Join(s.Dir, entry.Name())
		switch match := own.FindStringSubmatch(entry.Name()); {
		case match == nil || !entry.IsDir():
		case match[1] != "":
			killed = append(killed, dir)
		default:
			if m, err := readManifest(dir); err == nil && m.Series != nil && m.Series.Name == entry.Name() {
				backups = append(backups, dated{dir, m})
			}
		}
	}
	slices.SortStableFunc(backups, func(a, b dated) int { return cmp.Compare(b.Series.Number, a.Series.Number) })
	return backups, killed, nil
}

// nextEntry returns an entry whose name is free. Within one second, the names end with their numbers.
func (s Series) nextEntry(prefix string, earlier []dated) *SeriesEntry {
	base := prefix + "-" + time.Now().UTC().Format(seriesTime)
	entry := &SeriesEntry{Name: base, Number: 1}
	isTaken := exists(filepath.Join(s.Dir, base))
	if len(earlier) > 0 {
		entry.Number = earlier[0].Series.Number + 1
		isTaken = isTaken || earlier[0].Series.Name >= base
	}
	for n := entry.Number; isTaken; n++ {
		entry.Name = fmt.Sprintf("%s-%06d", base, n)
		isTaken = exists(filepath.Join(s.Dir, entry.Name))
	}
	return entry
}
