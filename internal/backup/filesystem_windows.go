package backup

import (
	"golang.org/x/sys/windows"
)

// filesystem_unix.go describes these.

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
