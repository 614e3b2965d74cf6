package simtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
	"ringmain/internal/topology/rerouting"
)

// In these scenes, the coordinator dies after it has begun an operator's order, and before it has answered.

// askAnotherMember makes sure that the last process, which gets the operator's requests, is not the coordinator. It returns the
// coordinator. The last two processes must be members.
func (r *poolRun) askAnotherMember() (coordinator *process) {
	decides := func(p *process) bool { return p.rerouter.View().Decides }
	if last := len(r.processes) - 1; decides(r.processes[last]) {
		slices.Reverse(r.processes[last-1:])
	}
	return r.processes[slices.IndexFunc(r.processes, decides)]
}

func (r *poolRun) hasUnansweredOrder() bool {
	text := r.store.texts["orders/main"]
	return strings.Contains(text, `"started":true`) && !strings.Contains(text, `"done":true`)
}

func isUnknownOutcome(answer error) bool {
	return answer != nil && strings.Contains(answer.Error(), "the outcome is unknown")
}

func TestFailoverOrderRunsAtMostOnceWhenItsCoordinatorDies(t *testing.T) {
	for name, c := range map[string]struct {
		dies         func(r *failoverRun) bool
		least, most  int // failovers
		mayBeUnknown bool
	}{
		"it has claimed the order": {func(r *failoverRun) bool { return r.hasUnansweredOrder() }, 0, 0, true},
		"it has a candidate":       {func(r *failoverRun) bool { return r.victim.planned.Candidate != "" }, 0, 1, true},
		"it has a new primary":     {func(r *failoverRun) bool { return r.counts["failovers"] == 1 }, 1, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			exploreWith(t, tier.Seeds(5, 200), func(r *failoverRun) error {
				coordinator := r.askAnotherMember()
				former, answer := r.victim.primary(), errNoProgress
				r.orderWithin(time.Minute, r.victim, state.Failover{}, func(err error) { answer = err })
				if !r.until(func() bool { return c.dies(r) }) || !r.hasUnansweredOrder() {
					return fmt.Errorf("the scene is not reached: the answer is %v", answer)
				}
				r.restart(coordinator, r.between(0, 4*time.Second))
				r.soon(2*patience, func() bool { return answer != errNoProgress })
				hasChanged := r.victim.primary() != former
				r.pause(5 * time.Second)
				failovers := r.counts["failovers"]
				truthful := answer == nil && hasChanged || isUnknownOutcome(answer) && c.mayBeUnknown
				if failovers < c.least || failovers > c.most || !truthful {
					return fmt.Errorf("the order leads to %d failovers, and has the answer %v", failovers, answer)
				}
				return nil
			}, func(c *failoverCase) {
				*c = failoverCase{proxies: 2, members: 2, nodes: 1, replicas: 2, minCopies: 1, reads: "primary", request: time.Second, play: c.play}
			})
		})
	}
}

// orderSettings are those of a cache that keeps the keys that move.
const orderSettings = "    on_node_down: reroute\n    distribution: ketama\n    timeouts: {connect: 100ms, request: 200ms, slow: 1s}\n"

// exploreOrders plays a scene in a fleet with orderSettings. play must start the processes.
func exploreOrders(t *testing.T, play func(*poolRun) error) {
	explore(t, tier.Seeds(5, 200), func(seed uint64, trace io.Writer) error {
		r := newPoolServers(seed, trace, true, poolMutant{})
		r.settings = func() string { return orderSettings }
		defer func() {
			for _, p := range r.processes {
				p.kill()
			}
		}()
		return play(r)
	})
}

// interruptOrder sends a request, and restarts the coordinator as soon as dies holds. The result waits for the answer.
func (r *poolRun) interruptOrder(request func(context.Context, rerouting.Rerouter) error, dies func() bool) (await func() error, _ error) {
	coordinator := r.askAnotherMember()
	asker, answer := r.processes[len(r.processes)-1], errNoProgress
	asker.pace.Go(func() { answer = request(context.Background(), asker.rerouter) })
	if !r.w.RunUntil(dies, patience) || !r.hasUnansweredOrder() {
		return nil, fmt.Errorf("the scene is not reached: the answer is %v: %s", answer, r.describe())
	}
	r.restart(coordinator, r.between(0, 4*time.Second))
	return func() error {
		r.await(func() bool { return answer != errNoProgress })
		return answer
	}, nil
}

// Another application writes to the server after it was emptied. The operator has not given that key up.
func TestAdoptionDeletesOnlyOnceWhenItsCoordinatorDies(t *testing.T) {
	exploreOrders(t, func(r *poolRun) error {
		host, key := r.servers[1], serverTags()[0]
		hasKey := func() bool {
			_, has := host.Get(0, key)
			return has
		}
		host.Set(0, key, "given up")
		r.startProcesses(r.servers[:3])
		awaitsAdoption := func(p *process) bool { return strings.Contains(p.statuses[1].Reason, "adopt") }
		if !r.await(func() bool { return awaitsAdoption(r.processes[1]) && awaitsAdoption(r.processes[2]) }) {
			return fmt.Errorf("the server needs no adoption: %s", r.describe())
		}
		adopt := func(ctx context.Context, to rerouting.Rerouter) error { return to.Adopt(ctx, true) }
		await, err := r.interruptOrder(adopt, func() bool { return !hasKey() })
		if err != nil {
			return err
		}
		host.Set(0, key, "new")
		answer := await()
		if r.run(5 * time.Second); !hasKey() || !isUnknownOutcome(answer) {
			return fmt.Errorf("the new key is kept: %v; the answer is %v", hasKey(), answer)
		}
		return nil
	})
}

func TestMoveThatTheNextCoordinatorCompletesIsAnsweredWithSuccess(t *testing.T) {
	removal := state.ListChange{Action: state.RemoveServer, Name: "b"}
	for name, c := range map[string]struct {
		request func(context.Context, rerouting.Rerouter) error
		done    func(state.Planned) bool
	}{
		"drain": {
			func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, 1) },
			func(s state.Planned) bool { return s.Drained },
		},
		"remove": {
			func(ctx context.Context, to rerouting.Rerouter) error { return to.ChangeList(ctx, removal) },
			func(s state.Planned) bool { return s.Weight == 0 },
		},
	} {
		t.Run(name, func(t *testing.T) {
			exploreOrders(t, func(r *poolRun) error {
				if r.startProcesses(r.servers[:3]); !r.await(r.healthy) {
					return errors.New("the pool does not start")
				}
				if _, err := r.eachColdKey(r.processes[0], "+OK\r\n", "SET", "", "cold"); err != nil {
					return err
				}
				await, err := r.interruptOrder(c.request, func() bool { return strings.Contains(r.store.texts["plan/main"], `"intent"`) })
				if err != nil {
					return err
				}
				answer := await()
				if plan, err := state.DecodePlan(r.store.texts["plan/main"]); err != nil || answer != nil || !c.done(plan.Servers[1]) {
					return fmt.Errorf("the answer is %v: %s", answer, r.describe())
				}
				return nil
			})
		})
	}
}
