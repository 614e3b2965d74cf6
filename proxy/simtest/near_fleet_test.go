package simtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/history"
	"ringmain/internal/topology/rerouting"
	"ringmain/proxy/near"
)

// hidePlans keeps the first process from learning that a server's keys have moved. The server goes on answering it, and the
// reports of the refuge do not reach it, so only the plan and the permit can stop its cache.
func (r *poolRun) hidePlans(server int, keepsPermit bool) {
	const lasts = time.Minute
	p := r.processes[0]
	isolate := func(other int) {
		r.cut(p, other, lasts)
		r.w.Partition(r.servers[other%3].Loop.Host(), p.host, true)
	}
	if !keepsPermit {
		isolate(server + 1)
		isolate(server + 2)
		r.suspend(lasts, p.control)
		return
	}
	hidden := server + 1 + r.w.Rand().IntN(2) // in half of the runs, this is the refuge
	r.store.stored = func(by *process, plan string) {
		if !strings.Contains(plan, `"change"`) { // the plan after the announcement only reaches the hidden server
			r.store.stored = nil
			isolate(hidden)
			r.cut(by, hidden+1, lasts)
			r.cut(by, hidden+2, lasts)
		}
	}
}

// repeat starts a client that sends what next returns, and records it. Its reads may be near.MaxDelay late.
func (r *poolRun) repeat(p *process, next func() []string) {
	r.sessions++
	session, call := r.sessions, (*history.Call)(nil)
	c := &client{s: &r.scene, address: p.address(0), think: func() time.Duration { return r.between(0, 200*time.Millisecond) }}
	c.next = func() []string {
		began, args := r.w.Now(), next()
		if nearCacheLags.when(args[0] == "GET") {
			began -= near.MaxDelay
		}
		call = r.history.Send(began, session, args...)
		return args
	}
	c.done = func(_ []string, reply []byte) { call.Reply(r.w.Now(), history.Parse(reply)) }
	c.start()
}

// missDrain drains the server of a key that the first process has cached. The other processes then write the key in its refuge.
func missDrain(seed uint64, trace io.Writer) (hits int, err error) {
	cached := 2 * seed
	if !nearOn(cached) {
		cached++
	}
	r := newPoolRun(cached, trace, true, poolMutant{})
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.await(r.healthy) {
		return 0, errors.New("the pool does not start")
	}
	server, drained := r.w.Rand().IntN(3), false
	key := serverTags()[server]
	for _, p := range r.processes[1:] {
		written := false
		r.repeat(p, func() []string {
			if written && !drained {
				return []string{"PING"}
			}
			written, r.values = true, r.values+1
			return []string{"SET", key, fmt.Sprint("v", r.values)}
		})
	}
	r.repeat(r.processes[0], func() []string { return []string{"GET", key} })
	r.run(time.Second)
	r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, server) })
	r.hidePlans(server, seed%3 > 0)
	r.chaos.After(time.Second, func() { drained = true })
	r.run(5 * time.Second)
	return nearHits(r.processes[0].cores), r.history.Check()
}

func TestProxyThatMissesAPlanStopsUsingItsNearCache(t *testing.T) {
	exploreNear(t, costlySeeds(30, 2_000), 5, missDrain)
}
