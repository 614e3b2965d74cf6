package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"ringmain/internal/disk"
)

// folder is a backup that is being written. All its files end in unfinished until complete renames them, the manifest last. The
// unfinished manifest exists from the beginning, and so keeps a second backup out.
type folder struct {
	path string
	// made is set if the folder did not exist.
	made bool
	snapshotNames
}

// snapshotNames has the final names of the snapshots that may exist.
type snapshotNames struct{ files []string }

// claimFolder takes a folder that is new or empty. The caller must call complete or discard.
func claimFolder(path string) (*folder, error) {
	entries, err := os.ReadDir(path)
	f := &folder{path: path, made: errors.Is(err, fs.ErrNotExist)}
	if f.made {
		err = os.MkdirAll(path, 0o700)
	}
	if err != nil {
		return nil, explainDisk(err)
	}
	for _, entry := range entries {
		if entry.Name() != "lost+found" { // the folder is a disk of its own
			return nil, f.whyTaken()
		}
	}
	claim, err := os.OpenFile(f.unfinished(ManifestName), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, f.whyTaken()
	}
	if err == nil {
		err = claim.Close()
	}
	if err != nil {
		f.discard()
		return nil, explainDisk(err)
	}
	return f, nil
}

func (f *folder) whyTaken() error {
	switch {
	case exists(f.unfinished(ManifestName)):
		return fmt.Errorf("%s has a backup that is running, or was killed: name a new folder, or delete this one once no backup runs", f.path)
	case exists(filepath.Join(f.path, ManifestName)):
		return fmt.Errorf("%s already has a backup, which is never overwritten: name a new folder", f.path)
	}
	return fmt.Errorf("%s is not empty: name a new folder, such as %s", f.path, filepath.Join(f.path, "$(date +%F)"))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func (f *folder) unfinished(name string) string { return filepath.Join(f.path, name+unfinished) }

// oddCharacters matches what file names should not have. Windows reserves some names for devices.
var oddCharacters = regexp.MustCompile(`^[.-]|[^A-Za-z0-9_.-]|^(?i:con|prn|aux|nul|com\d|lpt\d)$`)

// reserve returns a name for a node's snapshot that differs from all others, also where case does not count.
func (f *snapshotNames) reserve(node string) string { return f.reserveAs(node, ".rdb") }

// reserveAs is reserve with another ending.
func (f *snapshotNames) reserveAs(owner, ending string) string {
	const longest = 80
	base := cmp.Or(oddCharacters.ReplaceAllString(owner, "_"), "_")
	base = base[:min(len(base), longest)]
	name := base + ending
	for n := 2; f.has(name); n++ {
		name = fmt.Sprintf("%s-%d%s", base, n, ending)
	}
	f.files = append(f.files, name)
	return name
}

func (f *snapshotNames) release(name string) {
	f.files = slices.DeleteFunc(f.files, func(other string) bool { return other == name })
}

func (f *snapshotNames) has(name string) bool {
	for _, other := range f.files {
		if strings.EqualFold(name, other) {
			return true
		}
	}
	return false
}

// create opens the file for a name from reserve. Several goroutines may call it at once.
func (f *folder) create(name string) (*os.File, error) {
	return os.OpenFile(f.unfinished(name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
}

func (f *folder) open(file *File, _ int) (snapshotFile, error) { return f.create(file.Name) }

func (f *folder) drop(file *File) {
	_ = os.Remove(f.unfinished(file.Name)) // it need not exist
	f.release(file.Name)
}

// clear removes the snapshots.
func (f *folder) clear() {
	for _, name := range f.files {
		_ = os.Remove(f.unfinished(name)) // it need not exist
		_ = os.Remove(filepath.Join(f.path, name))
	}
	f.files = nil
}

// discard removes all that the backup has written.
func (f *folder) discard() {
	f.clear()
	_ = os.Remove(f.unfinished(ManifestName))
	_ = os.Remove(filepath.Join(f.path, ManifestName))
	if f.made {
		_ = os.Remove(f.path)
	}
}

// complete gives the files their names. The snapshots must be on the disk, so that the manifest never gets there before them.
func (f *folder) complete(m *Manifest) error {
	text, err := m.encode()
	if err != nil {
		return err
	}
	file, err := f.create(ManifestName)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	if err := cmp.Or(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	for _, names := range [][]string{f.files, {ManifestName}} {
		for _, name := range names {
			if err := os.Rename(f.unfinished(name), filepath.Join(f.path, name)); err != nil {
				return err
			}
		}
		if err := disk.SyncFolder(f.path); err != nil {
			return err
		}
	}
	if f.made {
		_ = disk.SyncFolder(filepath.Dir(filepath.Clean(f.path))) // its parent need not be readable
	}
	return nil
}

// explainDisk adds advice to an error of the file system.
func explainDisk(err error) error {
	switch {
	case errors.As(err, new(lasting)): // it has its advice
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("the disk is full (%w): make room, or name a folder on another disk", err)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS), errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w: name a folder that this user can write to", err)
	}
	return err
}
