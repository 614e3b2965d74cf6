//go:build unix && !linux

package demo

import "syscall"

// endWithParent has no means here: a server outlives a demo that gets SIGKILL.
func endWithParent(*syscall.SysProcAttr) {}
