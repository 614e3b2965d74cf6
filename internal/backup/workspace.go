package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"ringmain/internal/localserver"
	"ringmain/internal/wording"
)

const (
	// A workspace leaves a quarter of its disk's free space, and at least minReserve bytes.
	minReserve = 4 << 20
	// entryCost is counted for each file and folder, in bytes.
	entryCost = 4 << 10
	// maxEntries limits the files and folders of a restore, and maxDepth their nesting.
	maxEntries = 1 << 18
	maxDepth   = 32
)

// workspace is the private temporary folder of a restore. It comes into being with the first newPath, and its owner must call remove.
type workspace struct {
	// freeSpace returns how many bytes can be written to the disk of a folder.
	freeSpace func(dir string) (int64, error)

	dir string
	// reserve is how many bytes stay free, whoever else writes to the disk. budget is how many more the workspace may take, which
	// also holds on a disk that compresses, or counts late.
	reserve, budget int64
	paths, entries  int
}

func freeSpace(dir string) (int64, error) {
	free, _, err := diskSpace(dir)
	return free, err
}

// newPath returns a path that is not the beginning of any other.
func (w *workspace) newPath() (_ string, err error) {
	if w.dir == "" {
		if w.dir, err = localserver.TempDir("ringmain-restore-"); err != nil {
			return "", err
		}
		free, err := w.freeSpace(w.dir)
		if err != nil {
			return "", err
		}
		w.reserve = max(free/4, minReserve)
		w.budget = free - w.reserve
	}
	w.paths++
	return filepath.Join(w.dir, strconv.Itoa(w.paths)+".input"), nil
}

// substitute returns the folder that has the workspace in place of TMPDIR, or "".
func (w *workspace) substitute() string {
	if w.dir == "" || isFolder(filepath.Join(os.TempDir(), filepath.Base(w.dir))) {
		return ""
	}
	return filepath.Dir(w.dir)
}

func (w *workspace) remove() {
	_ = os.RemoveAll(w.dir) // does nothing for ""
}

var (
	errNoRoom  = errors.New("too little room")
	errTooMany = fmt.Errorf("there are more than %d files, or more than %d nested folders", maxEntries, maxDepth)
)

// checkRoom returns an error that wraps errNoRoom unless so many more bytes fit.
func (w *workspace) checkRoom(bytes int64) error {
	free, err := w.freeSpace(w.dir)
	if err == nil && bytes > min(w.budget, free-w.reserve) {
		return fmt.Errorf("%s has %w for the temporary files, if %s are to stay free: set TMPDIR to a folder on a disk with more",
			filepath.Dir(w.dir), errNoRoom, wording.Size(w.reserve))
	}
	return err
}

func (w *workspace) take(bytes int64) error {
	err := w.checkRoom(bytes)
	if err == nil {
		w.budget -= bytes
	}
	return err
}

func (w *workspace) takeEntry() error {
	if w.entries++; w.entries > maxEntries {
		return errTooMany
	}
	return w.take(entryCost)
}

// release deletes a file if it is the workspace's own.
func (w *workspace) release(path string, bytes int64) {
	if w.has(path) && os.Remove(path) == nil {
		w.budget += bytes
	}
}

func (w *workspace) has(path string) bool {
	within, err := filepath.Rel(w.dir, path)
	return w.dir != "" && err == nil && filepath.IsLocal(within)
}

// makeFolder makes a folder at or below a newPath, with its parents.
func (w *workspace) makeFolder(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := cmp.Or(w.takeEntry(), w.makeFolder(filepath.Dir(path))); err != nil {
		return err
	}
	return cmp.Or(os.Mkdir(path, 0o700), os.Chmod(path, 0o700)) // whatever the umask is
}

// create makes a new file at or below a newPath, and has fill write it. Writes fail once ctx has ended, or the room is used up.
func (w *workspace) create(ctx context.Context, path string, fill func(io.Writer) error) error {
	if err := cmp.Or(w.takeEntry(), w.makeFolder(filepath.Dir(path))); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return cmp.Or(fill(countedWriter{ctx, w, file}), file.Chmod(0o600), file.Close())
}

// store is create for the contents of a reader.
func (w *workspace) store(ctx context.Context, path string, contents io.Reader) error {
	return w.create(ctx, path, func(to io.Writer) error {
		_, err := io.Copy(to, contents)
		return err
	})
}

// countedWriter takes room in a workspace before each write.
type countedWriter struct {
	ctx   context.Context
	space *workspace
	to    io.Writer
}

// Write implements io.Writer.
func (c countedWriter) Write(p []byte) (int, error) {
	if err := cmp.Or(c.ctx.Err(), c.space.take(int64(len(p)))); err != nil {
		return 0, err
	}
	return c.to.Write(p)
}

// copyFile writes a regular file to w, and returns its size.
func copyFile(w io.Writer, path string) (int64, error) {
	file, _, err := openRegular(path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }()
	return io.Copy(w, file)
}
