//go:build linux

package epoll

import (
	"net"
	"time"

	"golang.org/x/sys/unix"

	"ringmain/internal/ioloop/driver"
)

// SetClientKeepAlive sets the period of driver.ClientKeepAlive for the loop's present and future clients. At first, it is 0. Call it on the
// loop, or before Run.
func (l *Loop) SetClientKeepAlive(period time.Duration) {
	k := driver.ClientKeepAlive(period)
	if k == l.keepAlive {
		return
	}
	l.keepAlive = k
	for _, c := range l.conns {
		if c != nil && c.accepted {
			setKeepAlive(c.fd, k) // has no effect on a Unix socket
		}
	}
}

// tune sets the TCP options of a connection.
func tune(fd int, k net.KeepAliveConfig) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	setKeepAlive(fd, k)
}

func setKeepAlive(fd int, k net.KeepAliveConfig) {
	if !k.Enable {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0)
		return
	}
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(k.Idle/time.Second))
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(k.Interval/time.Second))
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, k.Count)
}
