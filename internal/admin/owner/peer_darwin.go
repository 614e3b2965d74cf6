package owner

import "golang.org/x/sys/unix"

// prefix is not in $TMPDIR, which differs between users. Closing the listener deletes the file.
const prefix = "/tmp/ringmain-"

func peerOf(fd int) (peer, error) {
	c, err := unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	if err != nil {
		return peer{}, err
	}
	return peer{uid: int(c.Uid)}, nil
}
