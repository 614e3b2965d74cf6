//go:build linux

package epoll

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop/driver"
)

// HasTLS reports whether Handshake has succeeded.
func (a *Accepted) HasTLS() bool { return a.tls != nil }

// OffersTLS waits for the client's first byte, and reports whether it begins a handshake. The byte stays in the input. If ctx ends first,
// the result is false. After an error, such as io.EOF, the caller must call Refuse. OffersTLS must not be called on a loop.
func (a *Accepted) OffersTLS(ctx context.Context) (bool, error) {
	first, err := peek(a.fd)
	if err == unix.EAGAIN {
		if err := awaitInput(ctx, a.fd); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return false, err
		}
		first, err = peek(a.fd)
	}
	if err == unix.EAGAIN {
		return false, nil
	}
	return first == driver.TLSHandshake, err
}

// peek returns the next byte of a socket without taking it, and does not block.
func peek(fd int) (byte, error) {
	var b [1]byte
	n, _, err := unix.Recvfrom(fd, b[:], unix.MSG_PEEK)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return b[0], err
}

// awaitInput blocks until a socket has input or has ended, or until ctx ends.
func awaitInput(ctx context.Context, fd int) error {
	file, err := duplicate(fd)
	if err != nil {
		return err
	}
	defer file.Close()
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	return driver.ReadUntil(ctx, file, func() error {
		return raw.Read(func(fd uintptr) bool {
			_, err := peek(int(fd))
			return err != unix.EAGAIN
		})
	})
}
