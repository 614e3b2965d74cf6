package installer

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ringmain/internal/cli/production"
	"ringmain/internal/disk"
)

// journal replaces files, and can put the earlier ones back. All drafts are on the disk before the first takes its place, so a full disk
// changes nothing. A reader always finds a whole file.
type journal struct {
	drafts []draft
	done   []replaced
}

// draft is the next version of the file at path.
type draft struct {
	path string
	pendingFile
}

// pendingFile is a renameio.PendingFile, which does not exist on Windows.
type pendingFile interface {
	CloseAtomicallyReplace() error
	Cleanup() error
}

// replaced is a file, and where its earlier version is, or "" if it had none.
type replaced struct{ path, earlier string }

// permissions say who may read a file.
type permissions struct {
	mode        fs.FileMode
	user, group int
}

// draft writes a file beside its place, unless that has it already.
func (j *journal) draft(path, text string, p permissions) error {
	if present, err := os.ReadFile(path); err == nil && string(present) == text && hasPermissions(path, p) {
		return nil
	}
	if err := makePublicFolder(filepath.Dir(path)); err != nil {
		return err
	}
	removeStaleDrafts(path)
	f, err := writeDraft(path, text, p)
	if err == nil {
		j.drafts = append(j.drafts, draft{path, f})
	}
	return err
}

// removeStaleDrafts removes what killed runs have left, which can have passwords. The name of a draft ends with a random int64.
func removeStaleDrafts(path string) {
	stale, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+strings.Repeat("[0-9]", 12)+"*"))
	for _, name := range stale {
		_ = os.Remove(name) // the next run tries again
	}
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
	i := slices.IndexFunc(j.drafts, func(d draft) bool { return d.path == path })
	if i < 0 {
		return nil
	}
	earlier := production.UnusedName(path)
	if err := os.Link(path, earlier); errors.Is(err, fs.ErrNotExist) {
		earlier = ""
	} else if err != nil {
		return err
	}
	if err := j.drafts[i].CloseAtomicallyReplace(); err != nil {
		_ = os.Remove(earlier) // only a second name
		return err
	}
	j.drafts, j.done = slices.Delete(j.drafts, i, i+1), append(j.done, replaced{path, earlier})
	return disk.SyncFolder(filepath.Dir(path))
}

func (j *journal) replaceRest() (err error) {
	for len(j.drafts) > 0 && err == nil {
		err = j.replace(j.drafts[0].path)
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
	for _, d := range j.drafts {
		_ = d.Cleanup() // the next run tries again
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
