package installer

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"ringmain/internal/cli/production"
)

// journal replaces files, and can put the earlier ones back. All drafts are on the disk before the first takes its place, so a full disk
// changes nothing. A reader always finds a whole file.
type journal struct {
	drafts []string // the paths of the files that have one
	done   []replaced
}

// replaced is a file, and where its earlier version is, or "" if it had none.
type replaced struct{ path, earlier string }

// permissions say who may read a file.
type permissions struct {
	mode        fs.FileMode
	user, group int
}

func draftOf(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".new")
}

// draft writes a file beside its place, unless that has it already.
func (j *journal) draft(path, text string, p permissions) error {
	if present, err := os.ReadFile(path); err == nil && string(present) == text && hasPermissions(path, p) {
		return nil
	}
	if err := makePublicFolder(filepath.Dir(path)); err != nil {
		return err
	}
	_ = os.Remove(draftOf(path)) // of a run that was killed
	f, err := os.OpenFile(draftOf(path), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Chown(p.user, p.group), f.Chmod(p.mode), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	j.drafts = append(j.drafts, path)
	return nil
}

// makePublicFolder is os.MkdirAll without the umask.
func makePublicFolder(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makePublicFolder(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// replace puts the draft for a path in its place, if there is one. The earlier file stays as FILE.~1~, FILE.~2~ and so on.
func (j *journal) replace(path string) error {
	i := slices.Index(j.drafts, path)
	if i < 0 {
		return nil
	}
	earlier := production.UnusedName(path)
	if err := os.Link(path, earlier); errors.Is(err, fs.ErrNotExist) {
		earlier = ""
	} else if err != nil {
		return err
	}
	if err := os.Rename(draftOf(path), path); err != nil {
		_ = os.Remove(earlier) // only a second name
		return err
	}
	j.drafts, j.done = slices.Delete(j.drafts, i, i+1), append(j.done, replaced{path, earlier})
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func (j *journal) replaceRest() (err error) {
	for len(j.drafts) > 0 && err == nil {
		err = j.replace(j.drafts[0])
	}
	return err
}

func (j *journal) takeBack() (err error) {
	for _, r := range slices.Backward(j.done) {
		if r.earlier == "" {
			err = errors.Join(err, os.Remove(r.path))
		} else {
			err = errors.Join(err, os.Rename(r.earlier, r.path))
		}
	}
	j.done = nil
	return err
}

func (j *journal) discardDrafts() {
	for _, path := range j.drafts {
		_ = os.Remove(draftOf(path)) // the next run tries again
	}
}

// names returns those of the files that were replaced.
func (j *journal) names() (names []string) {
	for _, r := range j.done {
		names = append(names, filepath.Base(r.path))
	}
	slices.Sort(names)
	return names
}
