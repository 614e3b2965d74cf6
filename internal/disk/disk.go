// Package disk makes changes to folders outlast a power cut.
package disk

import (
	"cmp"
	"errors"
	"os"
	"runtime"
	"syscall"
)

// SyncFolder writes the names in a folder to the disk, where the file system offers that.
func SyncFolder(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	err = cmp.Or(dir.Sync(), dir.Close())
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}
