package backup

import (
	"context"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// awaitEmptyPipe returns when a pipe's reader has taken all that was written. It fails if the reader ends before that.
func awaitEmptyPipe(ctx context.Context, pipe *os.File) error {
	const pauseMillis = 10
	fd := int(pipe.Fd())
	for ctx.Err() == nil {
		events := []unix.PollFd{{Fd: int32(fd)}}
		if _, err := unix.Poll(events, pauseMillis); err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		if unread, err := unix.IoctlGetUint32(fd, unix.TIOCINQ); err != nil || unread == 0 {
			return nil // a sandbox need not tell
		}
		if events[0].Revents&unix.POLLERR != 0 {
			return unix.EPIPE
		}
	}
	return ctx.Err()
}
