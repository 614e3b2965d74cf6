package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Counters are those of a quorum in a backup. They can be read until their Finder is closed.
type Counters struct {
	SavedQuorum
	// Path is their file as the user knows it, and location is where it is.
	Path, location string
}

// FindCounters returns the counters for a quorum in a backup's folder or archive: those with its name, or else the only ones. It does not
// read them. Call it once, in place of Find.
func (f *Finder) FindCounters(ctx context.Context, path, quorum string) (*Counters, error) {
	f.space.freeSpace = freeSpace
	c, err := f.findCounters(ctx, path, quorum)
	if _, isShown := errors.AsType[severalBackups](err); err != nil && !isShown {
		return nil, errors.New(f.show(err.Error()))
	}
	return c, err
}

func (f *Finder) findCounters(ctx context.Context, path, quorum string) (*Counters, error) {
	dir, m, err := f.manifestAt(ctx, path)
	if err != nil {
		return nil, err
	}
	saved, err := m.countersFor(quorum)
	if err != nil {
		return nil, fmt.Errorf("the backup in %s %w", dir, err)
	}
	path = filepath.Join(dir, saved.File)
	location, err := f.locate(ctx, path, saved.Pieces)
	if errors.Is(err, os.ErrNotExist) || err == nil && !exists(location) {
		err = fmt.Errorf("%s is missing: use another copy of the backup", path)
	}
	return &Counters{saved, f.show(path), location}, err
}

// manifestAt returns the folder and the manifest of the one backup at a path.
func (f *Finder) manifestAt(ctx context.Context, path string) (dir string, m *Manifest, err error) {
	if dir, err = f.folderAt(ctx, path); err == nil {
		dir, err = f.backupBelow(dir)
	}
	if err == nil {
		m, err = readManifest(dir)
	}
	return dir, m, err
}

// folderAt returns the folder that a path names, is in, or has as an archive.
func (f *Finder) folderAt(ctx context.Context, path string) (string, error) {
	switch {
	case path == "-":
		return f.unpack(ctx, "stdin", interruptibleReader{ctx, f.Stdin})
	case isFolder(path):
		return path, nil
	case filepath.Base(path) == ManifestName, strings.HasSuffix(path, countersEnding):
		return filepath.Dir(path), nil
	}
	file, err := sniffFile(path)
	if err != nil {
		return "", err
	}
	if file.kind != tarFile {
		return path, nil
	}
	return f.unpackFile(ctx, file)
}

// backupBelow returns the folder with a manifest: dir, or the only one below it.
func (f *Finder) backupBelow(dir string) (string, error) {
	for below, depth := dir, 0; depth < maxDepth && isFolder(below); depth++ {
		if err := refuseUnfinished(below); err != nil || exists(filepath.Join(below, ManifestName)) {
			return below, err
		}
		entries, err := os.ReadDir(below)
		if err = cmp.Or(err, f.refuseSeveral(below, entries)); err != nil {
			return "", err
		}
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !e.IsDir() || clutter.MatchString(e.Name()) })
		if len(entries) != 1 {
			break
		}
		below = filepath.Join(below, entries[0].Name())
	}
	return "", fmt.Errorf("%s has no %s: name the folder or the archive of one complete backup. A server's own files may lack the latest changes", dir, ManifestName)
}

// countersFor returns errors that lack their subject.
func (m *Manifest) countersFor(quorum string) (SavedQuorum, error) {
	var names []string
	for _, q := range m.Quorums {
		if q.Name == quorum {
			return q, nil
		}
		names = append(names, q.Name)
	}
	for _, q := range m.QuorumsMissed {
		if q.Name == quorum || len(m.Quorums) == 0 {
			return SavedQuorum{}, fmt.Errorf("lacks the counters of quorum %q, which could not be read then: use an earlier backup", q.Name)
		}
		names = append(names, q.Name)
	}
	switch len(names) {
	case 0:
		return SavedQuorum{}, fmt.Errorf("has no counters: it is from Ringmain %.40q, and only 0.7.0 and later save them, if the configuration has a quorum", m.Ringmain)
	case 1:
		return m.Quorums[0], nil
	}
	return SavedQuorum{}, fmt.Errorf("has no quorum %q: give the new quorum the name of the old one, which is one of %s", quorum, strings.Join(names, ", "))
}

// Read passes each counter to found, and returns the highest fencing number. The checksum is only known at the end, so the counters
// must not be used after an error.
func (c *Counters) Read(ctx context.Context, found CounterFunc) (fence int64, _ error) {
	file, _, err := openRegular(c.location)
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }()
	_, contents, err := openStream(file)
	if err != nil {
		return 0, fmt.Errorf("%s cannot be read (%w): %s", c.Path, err, useAnother)
	}
	sum := sha256.New()
	fence, err = readCounters(io.TeeReader(io.LimitReader(contents, c.Bytes+1), sum), func(database int, key string, value *int64) error {
		return cmp.Or(ctx.Err(), found(database, key, value))
	})
	switch {
	case errors.Is(err, errBadCounters):
		return 0, fmt.Errorf("%s %w: %s", c.Path, err, useAnother)
	case err == nil && hex.EncodeToString(sum.Sum(nil)) != c.SHA256:
		return 0, fmt.Errorf("%s is damaged, because its checksum differs from that in %s: %s", c.Path, ManifestName, useAnother)
	}
	return fence, err
}
