package health

import (
	"context"
	"math"
	"net"
	"time"
)

// World has the clock, the goroutines and the waits of a Prober and a Monitor, which block in no other way. The methods are those of
// pace.Real. A simulation replaces them, and sets Target.Dial.
type World interface {
	Now() time.Time
	Clock() time.Duration
	Wait(ctx context.Context, until time.Duration, signal <-chan struct{}) bool
	Go(f func()) <-chan struct{}
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	AfterFunc(ctx context.Context, f func()) (stop func() bool)
}

// never is a time that World.Clock does not reach.
const never = time.Duration(math.MaxInt64)

// timedConn replaces each deadline that the client library sets by one on a World's clock.
type timedConn struct {
	net.Conn
	world   World
	timeout func() time.Duration
}

// SetReadDeadline implements net.Conn.
func (c timedConn) SetReadDeadline(t time.Time) error { return c.Conn.SetReadDeadline(c.replace(t)) }

// SetWriteDeadline implements net.Conn.
func (c timedConn) SetWriteDeadline(t time.Time) error { return c.Conn.SetWriteDeadline(c.replace(t)) }

func (c timedConn) replace(deadline time.Time) time.Time {
	if deadline.IsZero() {
		return deadline
	}
	return c.world.Now().Add(c.timeout())
}
