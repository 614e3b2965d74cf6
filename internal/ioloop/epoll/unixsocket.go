//go:build linux

package epoll

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sys/unix"
)

const (
	// unixMode allows the owner and the group to connect.
	unixMode = 0o660
	// lockWait is the maximum time to wait while another process creates a socket in the same directory.
	lockWait = 2 * time.Second
)

// socketFile is the file of a listening Unix socket.
type socketFile struct {
	path string
	made os.FileInfo // describes the file that bind has created
}

// listenUnix listens on a Unix socket. If there is already a file at path, listenUnix only replaces it if it is a socket
// on which nobody listens.
//
// listenUnix sets the file mode between the calls of bind and listen, when nobody can connect yet. It does not use the
// umask, which affects the whole process. It also does not create the socket in a private directory and then move it,
// because this needs a longer path, and could replace a socket that is in use.
func listenUnix(path string) (*os.File, *socketFile, error) {
	unlock, err := lockDirectory(filepath.Dir(path))
	if err != nil {
		return nil, nil, err
	}
	defer unlock()
	if err := removeStale(path); err != nil {
		return nil, nil, err
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("socket: %w", err)
	}
	file := os.NewFile(uintptr(fd), path)
	if err := unix.Bind(fd, &unix.SockaddrUnix{Name: path}); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("bind: %w", err), file.Close())
	}
	s := &socketFile{path: path}
	if s.made, err = os.Lstat(path); err == nil {
		err = os.Chmod(path, unixMode)
	}
	if err == nil {
		err = os.NewSyscallError("listen", unix.Listen(fd, unix.SOMAXCONN))
	}
	if err != nil {
		return nil, nil, errors.Join(err, s.remove(), file.Close())
	}
	return file, s, nil
}

// lockDirectory locks a directory while a socket is created. Assume that two processes create a socket at the same path
// at the same time. Without the lock, one process could mistake the new socket of the other process for a stale one, and
// remove it. The lock is on the directory itself, so there is no lock file.
func lockDirectory(dir string) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(context.Background(), lockWait)
	defer cancel()
	lock := flock.New(dir, flock.SetFlag(os.O_RDONLY|unix.O_DIRECTORY))
	if _, err := lock.TryLockContext(ctx, time.Millisecond); errors.Is(err, context.DeadlineExceeded) {
		return nil, fmt.Errorf("another process keeps the directory %s locked: %w", dir, unix.EWOULDBLOCK)
	} else if err != nil {
		return nil, fmt.Errorf("lock: %w", err)
	}
	return func() { _ = lock.Close() }, nil
}

// removeStale removes a socket at path if nobody listens on it. If there is anything else at path, removeStale returns
// an error.
func removeStale(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%s exists and is not a socket: %w", path, unix.EADDRINUSE)
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("socket: %w", err)
	}
	defer unix.Close(fd)
	switch err := unix.Connect(fd, &unix.SockaddrUnix{Name: path}); err {
	case unix.ECONNREFUSED:
		return os.Remove(path)
	case nil, unix.EAGAIN, unix.EPROTOTYPE: // in use; EAGAIN means a full queue, EPROTOTYPE another type of socket
		return fmt.Errorf("another process listens on %s: %w", path, unix.EADDRINUSE)
	default:
		return fmt.Errorf("cannot find out whether another process listens on %s: %w", path, err)
	}
}

// remove removes the file, unless another process has replaced it. Call it while the socket is still open. After the
// socket was closed, a new file could get the same inode number, and remove would mistake the new file for the old one.
func (s *socketFile) remove() error {
	current, err := os.Lstat(s.path)
	if err != nil || s.made == nil || !os.SameFile(s.made, current) {
		return nil // removed or replaced
	}
	if err := os.Remove(s.path); err != nil && !errors.Is(err, syscall.ENOENT) {
		return err
	}
	return nil
}
