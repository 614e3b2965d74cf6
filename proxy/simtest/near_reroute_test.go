package simtest

import (
	"errors"
	"io"
	"testing"
	"time"

	"ringmain/internal/testkit/history"
	"ringmain/proxy"
	"ringmain/proxy/near"
)

// soleNear is the near cache of a proxy that reroutes alone. All writes go through this proxy, so reads must be as current
// as without the cache, except after a write whose client has gone.
type soleNear struct {
	hits int // in the processes that have ended
	// lagsUntil is the time until which the cache may not know of a write whose client has gone.
	lagsUntil time.Duration
}

// useNear gives a new process its near cache, if the run has one.
func (f *fleet) useNear(cfg *proxy.Config) {
	if f.mutant.near {
		cfg.Near = f.cacheAll(cfg)
		f.history.LateLosses(near.MaxDelay)
	}
}

// clientGone is called when the proxy has closed a client's connection. It no longer waits for the client's writes.
func (f *fleet) clientGone() {
	if f.mutant.near {
		f.sole.lagsUntil = f.w.Now() + slowTimeout + near.MaxDelay
	}
}

// began returns the time from which a command that is sent now must see all changes.
func (f *fleet) began(args []string) time.Duration {
	if now := f.w.Now(); args[0] != "GET" || now >= f.sole.lagsUntil {
		return now
	}
	return f.w.Now() - near.MaxDelay
}

// nearHits returns the hits of all processes.
func (f *fleet) nearHits() int {
	if f.proxy == nil {
		return f.sole.hits
	}
	return f.sole.hits + nearHits(f.proxy.cores)
}

func TestNearCacheThatIgnoresWritesIsCaughtInAPoolThatReroutes(t *testing.T) {
	const within = 100
	m := fleetMutant{conditions: conditions{near: true}, started: func(p *incarnation) { reportElsewhere(p.f.clients.Now(), p.cores) }}
	seed, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
		_, err := reroute(seed, trace, m)
		return err
	})
	if lie := (*history.Fault)(nil); !errors.As(err, &lie) {
		t.Fatalf("not caught in %d seeds: %v", within, err)
	}
	t.Logf("seed %d: %v", seed, err)
}
