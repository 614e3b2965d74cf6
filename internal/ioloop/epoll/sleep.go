//go:build linux

package epoll

import (
	"fmt"
	"syscall"
	"unsafe"
)

// sleep is wait for a loop that is not busy. It gives its processor up at once. An ordinary system call would keep it until Go's
// monitor thread takes it away after 10 ms, and that thread wakes up about 60 times meanwhile.
func (l *Loop) sleep(ms int) (int, error) {
	n, errno := blockInEpoll(l.epfd, unsafe.Pointer(&l.events[0]), ms)
	switch errno {
	case 0:
		return n, nil
	case syscall.EINTR:
		return 0, nil
	}
	return 0, fmt.Errorf("epoll_wait: %w", errno)
}

// blockInEpoll waits without a processor for at most ms milliseconds. events has room for maxEvents, and is not on a stack. Nothing
// between the two calls of the runtime may grow the stack, allocate or write a pointer.
//
//go:nosplit
//go:norace
func blockInEpoll(epfd int, events unsafe.Pointer, ms int) (int, syscall.Errno) {
	entersyscallblock()
	n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, uintptr(epfd), uintptr(events), maxEvents, uintptr(ms), 0, 0)
	exitsyscall()
	return int(n), errno
}

// Go has no public way to say that a system call will block, but keeps these two functions for other packages: see go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
