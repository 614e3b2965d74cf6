package production

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// EarlierFolder is in a set-up's folder. It has a copy of the set-up from before each step, under the number in its StepFile.
const EarlierFolder = ".earlier"

// The folders of an Update that is under way, or was interrupted: the files that are to come, and those that have made room.
const (
	updateFolder = ".update"
	comingFolder = updateFolder + "/new"
	goneFolder   = updateFolder + "/old"
)

// Update replaces the set-up in dir, and returns where the earlier one is. Other files in dir stay. After an error, nothing has changed.
func (s *Setup) Update(dir string) (earlier string, err error) {
	before, err := Open(dir)
	if err != nil {
		return "", err
	}
	nodes, _ := nodesIn(s.first()[ConfigFile].text) // none if the operator has their own layout
	for _, n := range nodes {
		if s.folders[n.Primary] == nil || s.folders[n.Replica] == nil {
			return "", fmt.Errorf("node %.80q is on %.80q and %.80q, but %s lacks the folder of one, which would miss the change: put it back. %s",
				n.Name, n.Primary, n.Replica, dir, IfFolderIsLost)
		}
	}
	work, coming, gone := filepath.Join(dir, updateFolder), filepath.Join(dir, comingFolder), filepath.Join(dir, goneFolder)
	if err := os.Mkdir(work, 0o700); err != nil {
		return "", err
	}
	earlier = filepath.Join(dir, EarlierFolder, strconv.Itoa(before.stepCount()))
	var moves []move
	for _, name := range slices.Concat(topNames, before.Hosts) {
		moves = append(moves, move{filepath.Join(dir, name), filepath.Join(gone, name)})
	}
	for _, name := range slices.Concat(topNames, s.Hosts, []string{newQuorumFile}) {
		moves = append(moves, move{filepath.Join(coming, name), filepath.Join(dir, name)})
	}
	// No earlier copy is deleted, because the machines may have its secrets.
	moves = append(moves, move{earlier, UnusedName(earlier)}, move{gone, earlier})
	isWhole := true
	if err = errors.Join(s.writeFiles(coming), s.keepLinks(before, dir, coming), os.Mkdir(gone, 0o700), os.MkdirAll(filepath.Dir(earlier), 0o700)); err == nil {
		isWhole, err = moveAll(moves)
	}
	if isWhole {
		err = errors.Join(err, os.RemoveAll(work))
	}
	return earlier, err
}

// keepLinks gives a draft the symbolic links in dir whose files stay the same, such as those of certificates that another program renews.
func (s *Setup) keepLinks(before *Setup, dir, draft string) (err error) {
	for host, files := range before.folders {
		for name, f := range files {
			if target, errLink := os.Readlink(filepath.Join(dir, host, name)); errLink == nil && s.folders[host][name] == f {
				path := filepath.Join(draft, host, name)
				err = errors.Join(err, os.Remove(path), os.Symlink(target, path))
			}
		}
	}
	return err
}

// UnusedName returns path with the first suffix such as .~1~ that no file has.
func UnusedName(path string) string {
	for n := 1; ; n++ {
		name := fmt.Sprintf("%s.~%d~", path, n)
		if _, err := os.Lstat(name); err != nil {
			return name
		}
	}
}

type move struct{ from, to string }

// moveAll renames those of the files that exist. After an error, it moves them back. isWhole is false if that has failed, too.
func moveAll(moves []move) (isWhole bool, _ error) {
	var done []move
	for _, m := range moves {
		if _, err := os.Lstat(m.from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.Rename(m.from, m.to); err != nil {
			for _, m := range slices.Backward(done) {
				if errBack := os.Rename(m.to, m.from); errBack != nil {
					return false, errors.Join(err, errBack)
				}
			}
			return true, err
		}
		done = append(done, m)
	}
	return true, nil
}

// OpenEarlier returns the set-up in dir as it was before its latest step.
func OpenEarlier(dir string) (*Setup, error) {
	s, err := Open(dir)
	if err != nil {
		return nil, err
	}
	place := filepath.Join(dir, EarlierFolder, strconv.Itoa(s.stepCount()-1))
	earlier, err := read(place)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s has no files from before a step", dir)
	case s.top[sumFile].text != s.checksum():
		return nil, fmt.Errorf("the files have changed since the latest step, and --back would undo that, too: "+
			"copy %s to a new folder, repeat those changes there, and use that one from then on", place)
	}
	return earlier, err
}

func (s *Setup) checksum() string {
	sum := sha256.New()
	for _, host := range slices.Sorted(maps.Keys(s.folders)) {
		for _, name := range slices.Sorted(maps.Keys(s.folders[host])) {
			fmt.Fprintf(sum, "%q %q %q\n", host, name, s.folders[host][name].text)
		}
	}
	return fmt.Sprintf("%x\n", sum.Sum(nil))
}
