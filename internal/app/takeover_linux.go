//go:build !foreign

package app

import (
	"net"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop/epoll"
)

// upgradeRequests returns a channel that gets a signal for each requested upgrade. After a call of stop, the channel
// gets no more signals.
func upgradeRequests() (requests <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, unix.SIGUSR2)
	return c, func() { signal.Stop(c) }
}

// inheritedFile returns the file with the descriptor fd, which this process has inherited from the process that started
// it. Processes that this process starts do not inherit the file.
func inheritedFile(fd int, name string) *os.File {
	unix.CloseOnExec(fd)
	return os.NewFile(uintptr(fd), name)
}

// duplicateListener returns another file descriptor of the listening socket, for a new process.
func duplicateListener(l *netListener) (*os.File, error) { return l.Duplicate() }

// duplicateTCP does the same as duplicateListener for a listener of package net.
func duplicateTCP(l net.Listener) (*os.File, error) {
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err != nil {
		return nil, err
	}
	return epoll.DuplicateSocket(raw)
}

// inheritListener returns a listener for an inherited socket. The caller must not use or close the file afterwards, even if
// there is an error.
func inheritListener(address string, file *os.File) (*netListener, error) {
	return epoll.Inherit(address, file)
}

// handOver ends l.Serve. If connections are still waiting in the kernel's queue, the new process accepts them.
func handOver(l *netListener) error { return l.HandOver() }

// When the session of a client has ended, the loop waits until the client closes its connection. setLingerTime limits this
// wait.
func setLingerTime(l *netLoop, d time.Duration) { l.SetLingerTime(d) }

// ownFile makes l.Close delete the file of a Unix socket. Call it when the previous process no longer needs this file.
func ownFile(l *netListener) { l.OwnFile() }
