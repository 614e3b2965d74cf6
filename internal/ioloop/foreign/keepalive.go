package foreign

import (
	"net"
	"time"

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
	for c := range l.conns {
		if c.accepted {
			c.setKeepAlive()
		}
	}
}

// setKeepAlive applies the loop's keep-alive to an accepted connection.
func (c *conn) setKeepAlive() {
	if tcp, ok := socketOf(c.net).(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(c.l.keepAlive)
	}
}
