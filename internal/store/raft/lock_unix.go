//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package raftstore

import (
	"os"
	"syscall"
)

// lockFile locks a file until it is closed. It returns an error if another process has locked it.
func lockFile(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }
