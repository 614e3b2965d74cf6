//go:build !(linux || darwin || freebsd || windows)

package backup

import (
	"errors"
)

// filesystem_unix.go describes these.

func diskSpace(string) (free, size int64, _ error) { return 0, 0, errors.ErrUnsupported }

func checkOwner(string) error { return nil }
