//go:build unix && !linux

package localserver

import "syscall"

// endWithParent has no means here: a server outlives a parent that gets SIGKILL.
func endWithParent(*syscall.SysProcAttr) {}
