//go:build unix

package looptest

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// SocketPath returns an unused path that is short enough for a Unix socket.
func SocketPath(t testing.TB) string {
	t.Helper()
	// The path of t.TempDir would be too long, because it contains the name of the test.
	dir, err := os.MkdirTemp("", "looptest-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "s")
}

// unixPeer is a Peer with a Unix socket.
type unixPeer struct{ *net.UnixConn }

// DialUnix implements Harness.DialPeer for Unix sockets.
func DialUnix(t testing.TB, path string) Peer {
	t.Helper()
	c, err := net.DialTimeout("unix", path, Patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(Patience)); err != nil {
		t.Fatal(err)
	}
	return unixPeer{c.(*net.UnixConn)}
}

// Reset closes the socket, because Unix sockets do not support resets.
func (p unixPeer) Reset() error { return p.Close() }

// RefusingUnix implements Harness.Refusing for Unix sockets: nobody listens on the path.
func RefusingUnix(t testing.TB) string {
	t.Helper()
	_, path := boundUnix(t)
	return path
}

// SilentUnix implements Harness.Silent for Unix sockets: the queue of the path's listener is full.
func SilentUnix(t testing.TB) string {
	t.Helper()
	fd, path := boundUnix(t)
	if err := syscall.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	for range 16 {
		c := unixSocket(t)
		err := syscall.Connect(c, &syscall.SockaddrUnix{Name: path})
		if errors.Is(err, syscall.EAGAIN) {
			return path
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the listener's queue does not become full")
	return ""
}

// boundUnix returns a socket that is bound to a new path, but does not listen yet.
func boundUnix(t testing.TB) (fd int, path string) {
	t.Helper()
	fd, path = unixSocket(t), SocketPath(t)
	if err := syscall.Bind(fd, &syscall.SockaddrUnix{Name: path}); err != nil {
		t.Fatal(err)
	}
	return fd, path
}

// unixSocket returns a non-blocking socket that is closed after the test.
func unixSocket(t testing.TB) (fd int) {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	syscall.CloseOnExec(fd)
	t.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.SetNonblock(fd, true); err != nil {
		t.Fatal(err)
	}
	return fd
}
