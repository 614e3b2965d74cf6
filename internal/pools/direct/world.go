package direct

import (
	"context"
	"net"

	"ringmain/health"
	"ringmain/internal/pace"
)

// World adds the network of direct connections to a pace.World. A simulation replaces it.
type World interface {
	pace.World
	// AfterFunc is like context.AfterFunc.
	AfterFunc(ctx context.Context, f func()) (stop func() bool)
	// Dialer returns the value of health.Target.Dial for a target.
	Dialer(t health.Target) func(context.Context) (net.Conn, error)
}

// Real is the real World.
type Real struct{ pace.Real }

// Dialer implements World.
func (Real) Dialer(health.Target) func(context.Context) (net.Conn, error) { return nil }
