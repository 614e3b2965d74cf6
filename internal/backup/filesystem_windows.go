package backup

import (
	"os"

	"golang.org/x/sys/windows"
)

// filesystem_unix.go describes these.

const errLocked = windows.ERROR_LOCK_VIOLATION

func lockFile(f *os.File) error {
	const how = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), how, 0, 1, 0, new(windows.Overlapped))
}

func diskSpace(dir string) (free, size int64, _ error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, 0, err
	}
	var available, total uint64
	err = windows.GetDiskFreeSpaceEx(name, &available, &total, nil)
	return int64(available), int64(total), err
}

func checkOwner(string) error { return nil }
