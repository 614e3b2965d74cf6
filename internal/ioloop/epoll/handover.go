//go:build linux

package epoll

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop/driver"
)

// Duplicate returns another descriptor of the listening socket. The socket stays open until both descriptors are closed.
// The new descriptor can be passed to another process.
func (l *Listener) Duplicate() (*os.File, error) { return DuplicateSocket(l.raw) }

// DuplicateSocket returns another descriptor of a socket. The method File of package net cannot be used for this: if the
// file that it returns is passed to another process, the socket becomes blocking, also in this process.
func DuplicateSocket(raw syscall.RawConn) (*os.File, error) {
	var fd int
	var err error
	if controlErr := raw.Control(func(s uintptr) { fd, err = unix.FcntlInt(s, unix.F_DUPFD_CLOEXEC, 0) }); controlErr != nil {
		return nil, controlErr
	}
	if err != nil {
		return nil, os.NewSyscallError("fcntl", err)
	}
	return os.NewFile(uintptr(fd), "listener"), nil
}

// Inherit returns a Listener for the socket of an earlier Listener, which may belong to this process or to another one.
// address is the address that was passed to Listen. file is the socket. Inherit becomes its owner, even if there is an
// error. For a Unix socket, there is also a socket file at its path. The earlier Listener may still need this file, so
// Close removes it only if OwnFile was called.
func Inherit(address string, file *os.File) (*Listener, error) {
	l := &Listener{address: address, file: file, done: make(chan struct{})}
	path, isUnix, err := driver.UnixPath(address)
	if isUnix {
		l.socket = &socketFile{path: path}
	}
	if err == nil {
		l.raw, err = file.SyscallConn()
	}
	if err == nil && !isUnix {
		err = l.raw.Control(func(fd uintptr) { l.address = addressOf(int(fd), unix.Getsockname, true) })
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return l, nil
}

// OwnFile makes Close remove the socket file of a Unix socket. Call HandOver of the earlier Listener first, then OwnFile,
// and then Serve.
func (l *Listener) OwnFile() {
	if l.socket != nil && l.socket.made == nil {
		l.socket.made, _ = os.Lstat(l.socket.path) // if the file is gone, there is nothing to remove
	}
}

// HandOver makes Serve return at once. The Listener that has inherited the socket accepts the connections that are still
// in the kernel's queue. This new Listener is also responsible for the socket file of a Unix socket. Close must still be
// called.
func (l *Listener) HandOver() error {
	l.handedOver.Store(true)
	return l.file.SetReadDeadline(time.Unix(1, 0))
}
