// Package owner is the Unix socket on which root and Ringmain's own user operate it without a token. The kernel says who
// has connected, so no secret is stored or sent.
package owner

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"regexp"
	"strconv"
)

// Listen opens a new socket. Its id is no secret, but is random, so that nobody can occupy it beforehand. On systems other
// than Linux and macOS, the error is errors.ErrUnsupported.
func Listen() (l net.Listener, id string, err error) {
	if prefix == "" {
		return nil, "", errors.ErrUnsupported
	}
	id = rand.Text()
	l, err = net.Listen("unix", prefix+id)
	return l, id, err
}

// validID keeps an id from the network from naming any other socket.
var validID = regexp.MustCompile(`^[A-Z2-7]{26,64}$`)

// Dial connects to the socket that Listen has opened on this machine.
func Dial(ctx context.Context, id string) (net.Conn, error) {
	switch {
	case prefix == "":
		return nil, errors.ErrUnsupported
	case !validID.MatchString(id):
		return nil, errors.New("invalid id of a socket")
	}
	return new(net.Dialer).DialContext(ctx, "unix", prefix+id)
}

// peer is the process that has opened a connection.
type peer struct {
	uid int
	// unmapped is set if uid may stand for any user that this process's user namespace does not know.
	unmapped bool
	// outside is set if this process cannot see the other one, which is then in another container.
	outside bool
}

// Check returns the user id of the process at the other end of c, which must come from a listener of Listen. Unless that
// process may operate Ringmain, the error tells its user what to do.
func Check(c net.Conn) (uid int, err error) {
	raw, err := c.(*net.UnixConn).SyscallConn()
	if err != nil {
		return -1, err
	}
	var p peer
	var failed error
	if err := errors.Join(raw.Control(func(fd uintptr) { p, failed = peerOf(int(fd)) }), failed); err != nil {
		return -1, fmt.Errorf("the system does not say who has connected (%w): set admin.token_file, then send SIGHUP to Ringmain", err)
	}
	return p.uid, p.mayOperate(os.Geteuid())
}

// mayOperate returns an error unless p may operate a process of the user own.
func (p peer) mayOperate(own int) error {
	switch {
	case p.outside:
		return errors.New("this Ringmain runs in another container: run the command in that container")
	case p.unmapped, p.uid != 0 && p.uid != own:
		return fmt.Errorf("only %s may operate this Ringmain: run the command with sudo", admitted(own))
	}
	return nil
}

// admitted names the users who may operate a process of the user own.
func admitted(own int) string {
	if own == 0 {
		return "root"
	}
	name := strconv.Itoa(own)
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}
	return "root and the user " + name
}
