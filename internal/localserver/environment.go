package localserver

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// environment returns the variables for a server program. Since 7.2, a server exits if its locale is not installed, which is common
// after ssh. It must not report to the service manager of this process either. The rest stays, for wrapper scripts and libraries.
func environment() []string {
	kept := slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "NOTIFY_SOCKET=") })
	return append(kept, "LC_ALL=C") // the last value counts
}

// TempDir makes a folder that only this user can enter, and returns its absolute path. If TMPDIR is missing or read-only, it tries the
// usual places. The caller must remove the folder.
func TempDir(prefix string) (string, error) {
	var first error
	for _, parent := range []string{os.TempDir(), "/tmp", "/var/tmp", "/dev/shm"} {
		dir, err := Absolute(parent)
		if err == nil {
			dir, err = os.MkdirTemp(dir, prefix)
		}
		if err == nil {
			_ = os.Chmod(dir, 0o700) // against an odd umask; not all file systems have modes
			return filepath.Clean(dir), nil
		}
		first = cmp.Or(first, err)
	}
	return "", fmt.Errorf("there is no place for temporary files (%w): set TMPDIR to a folder that this user can write to", first)
}

// Absolute returns a path that names the same file from any folder. filepath.Abs gets ".." wrong if a link has led to the working directory.
func Absolute(path string) (string, error) {
	if !strings.HasPrefix(filepath.Clean(path), "..") {
		return filepath.Abs(path)
	}
	dir, err := os.Getwd()
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	return filepath.Join(dir, path), err
}
