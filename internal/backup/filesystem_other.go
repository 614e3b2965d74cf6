//go:build !(linux || darwin || freebsd || windows)

package backup

import (
	"errors"
	"os"
)

// filesystem_unix.go describes these.

var errLocked = errors.New("it is locked")

func lockFile(*os.File) error { return errors.ErrUnsupported }

func diskSpace(string) (free, size int64, _ error) { return 0, 0, errors.ErrUnsupported }

func checkOwner(string) error { return nil }
