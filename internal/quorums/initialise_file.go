package quorums

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ringmain/internal/disk"
)

// InitFile is the path of an InitRecord. Its folder must exist: a missing one may be a volume that is not mounted.
type InitFile string

const initFileText = "A quorum of Ringmain has been initialised. While this file exists, that is not repeated, even if its servers are empty.\n"

// Exists implements InitRecord. The contents of the file do not matter.
func (path InitFile) Exists(context.Context) (bool, error) {
	info, err := os.Lstat(string(path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("the record cannot be read: %w", err)
	case info.IsDir():
		return false, fmt.Errorf("the record %s is a folder: name a file in it", path)
	}
	return true, nil
}

// Create implements InitRecord.
func (path InitFile) Create(context.Context) error {
	file, err := os.OpenFile(string(path), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return fmt.Errorf("the record cannot be created: %w", err)
	}
	_, err = file.WriteString(initFileText)
	if err = errors.Join(err, file.Sync(), file.Close(), disk.SyncFolder(filepath.Dir(string(path)))); err != nil {
		return errors.Join(fmt.Errorf("the record cannot be written: %w", err), os.Remove(string(path)))
	}
	return nil
}
