//go:build unix

package redistest

import "syscall"

// Signals that suspend and resume a program.
const (
	sigStop = syscall.SIGSTOP
	sigCont = syscall.SIGCONT
)
