//go:build linux || darwin || freebsd

package backup

import (
	"fmt"
	"os"
	"syscall"
)

// diskSpace returns the bytes that an ordinary user can still write to the disk of a folder, and the size of that disk.
func diskSpace(dir string) (free, size int64, _ error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(dir, &s)
	return int64(s.Bavail) * int64(s.Bsize), int64(s.Blocks) * int64(s.Bsize), err
}

// checkOwner keeps root out of the private folder of another user, whose timer could neither read nor delete root's files.
func checkOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if s, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 && s.Uid != 0 && info.Mode().Perm() == 0o700 {
		return fmt.Errorf("%s belongs to another user, who could not delete root's backups: run the command with sudo -u '#%d'", dir, s.Uid)
	}
	return nil
}
