//go:build !linux

package redistest

import (
	"errors"
	"net"
)

func openedBy(*net.TCPConn, []*Server) (bool, error) {
	return false, errors.New("only Linux tells which process has opened a connection")
}
