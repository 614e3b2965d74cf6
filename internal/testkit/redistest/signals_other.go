//go:build !unix

package redistest

import "syscall"

// These systems cannot suspend a program: sending these signals returns an error.
const (
	sigStop = syscall.Signal(0x13)
	sigCont = syscall.Signal(0x12)
)
