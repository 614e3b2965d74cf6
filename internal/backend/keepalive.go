package backend

import (
	"sync/atomic"
	"time"

	"ringmain/internal/metric"
)

// If nothing has arrived on a connection for idlePing, Ringmain sends a PING. This time is shorter than the usual idle
// timeouts of Redis servers and of load balancers.
const idlePing = 5 * time.Second

// unusedTimeout is how long an unused dedicated or spare connection stays open.
const unusedTimeout = 30 * time.Second

// idleTimeout is the server's setting `timeout`: how long a connection can be idle before the server closes it. The zero
// value means that the setting is not known, or that the server never closes idle connections. Any goroutine may use an
// idleTimeout.
type idleTimeout struct{ nanoseconds atomic.Int64 }

// SetIdleTimeout stores how long a connection can be idle before the server closes it. If this time is not known, or if
// the server never closes idle connections, d is 0.
func (f *Facts) SetIdleTimeout(d time.Duration) { f.idle.nanoseconds.Store(int64(d)) }

// pingInterval returns how long a connection is idle before Ringmain sends a PING. It is at most a third of the server's
// idle timeout, so that the server never closes a connection while Ringmain sends a request on it.
func (f *Facts) pingInterval() time.Duration {
	if timeout := time.Duration(f.idle.nanoseconds.Load()); timeout > 0 {
		return min(idlePing, timeout/3)
	}
	return idlePing
}

// maxUnused returns how long an unused dedicated or spare connection stays open. Ringmain sends no PING on such a
// connection, and closes it before the server would.
func (f *Facts) maxUnused() time.Duration {
	if timeout := time.Duration(f.idle.nanoseconds.Load()); timeout > 0 {
		return min(unusedTimeout, timeout/3)
	}
	return unusedTimeout
}

// isNewLoss is called when a ready connection was lost. It updates the metrics, and reports whether the loss should be
// logged as a warning.
func (c *Conn) isNewLoss() bool {
	c.server.stats.Errors[metric.ErrorLost]++
	if c.closedIdle() {
		return false
	}
	c.problem = c.closeInfo.reason
	return c.atCurrentAddress() && c.server.opt.Facts.problems.isNew("lost: "+c.closeInfo.reason)
}

// closedIdle reports whether the server has closed the connection because it was idle. This is normal, and Ringmain
// opens a new connection at once.
func (c *Conn) closedIdle() bool {
	return c.closeInfo.reason == reasonClosed && c.closeInfo.cause == nil && !c.hasClientRequests() &&
		c.server.loop.Elapsed()-c.lastByte >= MinIdleTimeout
}

// reasonClosed is the reason that errors give when the server has closed the connection.
const reasonClosed = "closed the connection"

// MinIdleTimeout is the shortest possible idle timeout of a server, because the setting is in whole seconds. Callers of
// SetIdleTimeout use this value until they know the server's setting.
const MinIdleTimeout = time.Second
