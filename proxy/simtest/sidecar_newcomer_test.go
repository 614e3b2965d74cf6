package simtest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// adoptPool runs ringmain adopt beside a sidecar.
func (r *sidecarRun) adoptPool(p *sidecar, empty bool) (err error) {
	ended := false
	p.pace.Go(func() { err, ended = p.pools.Operator().Adopt(context.Background(), "main", empty), true })
	for !ended {
		r.director.sleep(50 * time.Millisecond)
	}
	return err
}

func TestCountersOfAWarmServerGoOnWhereverTheirKeysBelong(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 300), withScripts(func(r *sidecarRun) {
		rng := r.w.Rand()
		warm := r.cache[rng.IntN(len(r.cache))]
		each := func(f func(key string)) {
			for _, tag := range sidecarTags() {
				f("counter:warm" + tag)
			}
		}
		each(func(key string) { warm.Set(0, key, "4711") })
		expectRefusals := func() {
			for range 1 + rng.IntN(3) {
				r.awaitStart(r.addSidecar())
			}
			for range 5 {
				for _, p := range r.present() {
					each(func(key string) { r.expectReply(p, "INCR "+key, "-") })
				}
				r.director.sleep(r.between(0, 2*time.Second))
			}
		}
		if expectRefusals(); rng.IntN(2) == 0 {
			for _, p := range r.present() {
				r.note("%s is killed", p.host)
				p.kill()
			}
			expectRefusals()
		}
		p, empty := r.present()[0], rng.IntN(2) == 0
		r.awaitMembers()
		if err := r.adoptPool(p, empty); err == nil || !strings.Contains(err.Error(), "run ringmain quorum adopt") {
			r.abort(fmt.Errorf("%w: before the counters, the pool is adopted with %v", errStartsOver, err))
		}
		for _, step := range []func() error{(&deployment{sidecarRun: r}).adopt, func() error { return r.adoptPool(p, empty) }} {
			r.await(func() string { return strings.TrimPrefix(fmt.Sprint(step()), "<nil>") })
		}
		r.awaitCache()
		each(func(key string) { r.expectReply(p, "INCR "+key, ":4712") })
		r.expectReply(p, "INCR counter:cold", ":1")
	}))
}
