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
		if rng.IntN(2) == 0 { // the server can then only be emptied
			warm.Set(refuge, "foreign", "1")
		}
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
		_, hasRefugeKey := warm.Get(refuge, "foreign")
		p, empty := r.present()[0], hasRefugeKey || rng.IntN(2) == 0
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

func TestOnlyAServerThatWasNeverUsedStopsNewCounters(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 100), withScripts(func(r *sidecarRun) {
		r.startFleet(2)
		r.awaitSettled()
		r.settled = false
		host := r.cache[0]
		r.replaceAll(func() {
			r.wipe(host)()
			host.Set(0, "counter:foreign", "4711")
		})
		r.awaitAll(func(p *sidecar) bool { return p.pools.Status("main", 0).Condition.AwaitsAdoption() }, "does not report the stranger")
		p := r.serving()[0]
		r.expectReply(p, "INCR counter:cold"+sidecarTags()[1], ":1")
		r.await(func() string { return strings.TrimPrefix(fmt.Sprint(r.adoptPool(p, true)), "<nil>") })
	}))
}

func TestAdoptionThatPrecedesThePoolsStartDeletesNoNumber(t *testing.T) {
	explore(t, costlySeeds(mutantSeeds, 100), withScripts(func(r *sidecarRun) {
		key := "counter:warm" + sidecarTags()[1]
		r.cache[0].Set(0, key, "4711")
		p := r.addSidecar()
		r.await(func() string {
			if len(p.cores) == 0 {
				return "the sidecar is not built"
			}
			if err := r.adoptPool(p, true); err != nil && !strings.Contains(err.Error(), "numbers that would be lost") {
				return err.Error()
			}
			return ""
		})
		if _, isKept := r.cache[0].Get(0, key); !isKept {
			r.abort(fmt.Errorf("%w: its number is deleted", errStartsOver))
		}
		r.ask(r.cache[0].Address(), "DEL "+key)
		r.await(func() string { return strings.TrimPrefix(fmt.Sprint(r.adoptPool(p, true)), "<nil>") })
	}))
}
