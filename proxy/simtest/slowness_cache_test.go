package simtest

import (
	"io"
	"testing"
	"time"

	"ringmain/internal/ioloop/sim"
)

// starveUntil lets each process and each server of a cache stand still again and again, until the time end. The stalls are long for the
// short timeouts of a poolRun, so keys move all the time.
func (r *poolRun) starveUntil(end time.Duration) {
	longest := []time.Duration{150 * time.Millisecond, shortStall, longStall}[r.w.Rand().IntN(3)]
	var stutter func(loops ...*sim.Loop)
	stutter = func(loops ...*sim.Loop) {
		if r.w.Now() >= end {
			return
		}
		d := r.between(0, longest)
		for _, loop := range loops {
			loop.Stall(d)
		}
		r.chaos.After(d+r.between(100*time.Millisecond, time.Second), func() { stutter(loops...) })
	}
	for _, p := range r.processes {
		stutter(p.allLoops()...)
	}
	for _, s := range r.servers {
		stutter(s.Loop)
	}
}

func TestStarvingCacheNeverReturnsAnOlderValue(t *testing.T) {
	explore(t, costlySeeds(40, 5_000), func(seed uint64, trace io.Writer) error {
		r := newPoolRun(seed, trace, seed/8%2 == 0, poolMutant{})
		r.starves = true
		return r.play()
	})
}
