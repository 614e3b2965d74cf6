//go:build linux

package epoll

import (
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The system calls in this file never block, or only briefly. So they are made without telling the Go scheduler. If the
// scheduler knew about them, it could give the loop's processor to another goroutine in the middle of a write.

// poll returns the current events without waiting.
func (l *Loop) poll() (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epfd),
		uintptr(unsafe.Pointer(&l.events[0])), maxEvents, 0, 0, 0)
	if errno == unix.EINTR {
		return 0, nil
	}
	if errno != 0 {
		return 0, fmt.Errorf("epoll_wait: %w", errno)
	}
	return int(n), nil
}

// At first, the loop waits for events for up to shortWait without telling the Go scheduler. If the scheduler knew about
// the wait, it could give the loop's processor to another goroutine, and the loop would then have to wait for a free
// one. Under load, most waits are shorter than shortWait. If shortWait were longer, it would delay the garbage
// collector.
const shortWait = 200 * time.Microsecond

// waitShort waits for events for at most shortWait. Before Linux 5.11, it does not wait, because
// the kernel does not support waits below a millisecond.
func (l *Loop) waitShort() (int, error) {
	if l.noShortWait {
		return 0, nil
	}
	timeout := unix.NsecToTimespec(int64(shortWait))
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT2, uintptr(l.epfd),
		uintptr(unsafe.Pointer(&l.events[0])), maxEvents, uintptr(unsafe.Pointer(&timeout)), 0, 0)
	switch errno {
	case 0:
		return int(n), nil
	case unix.EINTR:
		return 0, nil
	case unix.ENOSYS, unix.EPERM, unix.EINVAL:
		l.noShortWait = true
		return 0, nil
	}
	return 0, fmt.Errorf("epoll_pwait2: %w", errno)
}

// read calls recv, which is faster than the system call read.
func read(fd int, b []byte) (int, unix.Errno) {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd),
			uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0, 0, 0)
		if errno != unix.EINTR {
			return int(n), errno
		}
	}
}

// write calls send, which is faster than the system call write.
func write(fd int, b []byte) (int, unix.Errno) {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd),
			uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), unix.MSG_NOSIGNAL, 0, 0)
		if errno != unix.EINTR {
			return int(n), errno
		}
	}
}

// writev writes several chunks with one system call. It returns the number of bytes written.
func writev(fd int, iov []unix.Iovec) (int, unix.Errno) {
	for {
		n, _, errno := unix.RawSyscall(unix.SYS_WRITEV, uintptr(fd),
			uintptr(unsafe.Pointer(unsafe.SliceData(iov))), uintptr(len(iov)))
		if errno != unix.EINTR {
			return int(n), errno
		}
	}
}
