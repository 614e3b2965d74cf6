package quorums

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"ringmain/health"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
)

// World is all that quorums use besides their event loops. A simulation replaces it, so the rules of pace.World hold for the start,
// the stop, reloads, the store and clients' commands.
type World interface {
	pace.World
	// AfterFunc is like context.AfterFunc.
	AfterFunc(ctx context.Context, f func()) (stop func() bool)
	// Dialer returns the value of health.Target.Dial for a target.
	Dialer(t health.Target) func(context.Context) (net.Conn, error)
}

// realWorld is the World of the program.
type realWorld struct{ pace.Real }

// Dialer implements World.
func (realWorld) Dialer(health.Target) func(context.Context) (net.Conn, error) { return nil }

// Uint64 implements World. Tokens and ballots derive from it, and must differ between processes.
func (realWorld) Uint64() uint64 {
	var b [8]byte
	_, _ = crand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// random64 returns 64 random bits in hex.
func (all *Quorums) random64() string { return fmt.Sprintf("%016x", all.World.Uint64()) }

// newRand returns a generator with a random seed.
func (all *Quorums) newRand() *rand.Rand {
	var seed [32]byte
	for i := 0; i < len(seed); i += 8 {
		binary.BigEndian.PutUint64(seed[i:], all.World.Uint64())
	}
	return rand.New(rand.NewChaCha8(seed))
}

// incarnation returns a random number other than zero.
func (all *Quorums) incarnation() uint64 {
	for {
		if n := all.World.Uint64(); n != 0 {
			return n
		}
	}
}

// clock is the clock of an event loop. It implements voting.Clock.
type clock struct {
	world World
	loop  ioloop.Loop
	began time.Time
}

// Now implements voting.Clock.
func (c *clock) Now() voting.Instant {
	now := c.world.Now()
	return voting.Instant{Monotonic: now.Sub(c.began), Wall: time.Duration(now.UnixNano())}
}

// After implements voting.Clock. The loop would count d from the beginning of its current iteration, so After adds the
// time that has passed since then.
func (c *clock) After(d time.Duration, f func()) voting.Timer {
	return c.loop.After(d+c.world.Now().Sub(c.loop.Now()), f)
}
