//go:build unix

package demo

import (
	"os"

	"golang.org/x/sys/unix"
)

// IsKeyboard reports whether the demo can wait for Enter on f, which may be nil. It must be this process's terminal, with the
// process in the foreground, because a read would suspend a background job.
func IsKeyboard(f *os.File) bool {
	if f == nil {
		return false
	}
	foreground, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
	own, _ := unix.Getpgid(0) // cannot fail for this process
	return err == nil && foreground == own
}

// enterPressed takes a line from the keyboard if there is one, and does not wait. The terminal keeps its mode, so there is
// nothing to restore.
func enterPressed(f *os.File) bool {
	if !IsKeyboard(f) {
		return false
	}
	fd := int(f.Fd())
	var readable unix.FdSet
	readable.Set(fd)
	if n, err := unix.Select(fd+1, &readable, nil, nil, &unix.Timeval{}); err != nil || n == 0 { // on macOS, poll fails for terminals
		return false
	}
	n, _ := f.Read(make([]byte, 4<<10))
	return n > 0
}
