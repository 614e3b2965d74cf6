package simtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
	"ringmain/internal/topology"
	"ringmain/internal/topology/rerouting"
)

// In a pool of 33 nodes, a fleet keeps its majority throughout. In one of 16, all its permits expire.
func TestSixteenSilentPrimariesAreReplacedAboutAsFastAsOne(t *testing.T) {
	const silent = 16
	for _, c := range []struct {
		name string
		pool progressCase
		long bool
	}{
		{"sole proxy, all nodes", progressCase{nodes: silent}, false},
		{"sole proxy, most nodes", progressCase{nodes: silent + 4}, false},
		{"fleet, all nodes", progressCase{members: 1, followers: 1, nodes: silent}, false},
		{"fleet, a minority", progressCase{members: 1, followers: 1, nodes: 2*silent + 1}, true},
		{"three members, all nodes", progressCase{members: 3, nodes: silent}, true},
	} {
		for _, fault := range []machineState{machineFrozen, machineDead} {
			t.Run(fmt.Sprintf("%s, each %s", c.name, fault), func(t *testing.T) {
				if c.long {
					tier.Long(t)
				}
				together := pauseCase{pool: c.pool, victims: silent, fault: fault}
				explorePauses(t, tier.Seeds(1, 50), together, newBaseline(c.pool, fault), time.Second)
			})
		}
	}
}

// otherWork has situations in which the controller is busy, or waits for another node, when a primary fails.
var otherWork = []struct {
	name    string
	prepare func(*pauseRun) error
}{
	{"a switchover begins with a frozen replica", func(r *pauseRun) error { return r.stallSwitchover(stuckAfter) }},
	{"a switchover is stuck on a frozen replica", func(r *pauseRun) error { return r.stallSwitchover(1200 * time.Millisecond) }},
	{"a move copies", func(r *pauseRun) error {
		err := r.beginMove(move.Copying)
		r.pause(r.between(0, time.Second))
		return err
	}},
	{"a move copies with a frozen replica", func(r *pauseRun) error { return r.freezeInMove(move.Copying, r.other.others()[0]) }},
	{"a move copies from a frozen primary", func(r *pauseRun) error { return r.freezeInMove(move.Copying, r.other.primary()) }},
	{"a move copies to a frozen primary", func(r *pauseRun) error { return r.freezeInMove(move.Copying, r.spare.servers[0]) }},
	{"a move switches", func(r *pauseRun) error { return r.beginMove(move.Switching) }},
	{"a replica freezes in a switch", func(r *pauseRun) error { return r.freezeInSwitch(r.other.others()[0]) }},
	{"a primary freezes in a switch", func(r *pauseRun) error { return r.freezeInSwitch(r.other.primary()) }},
	{"a move switches with a frozen replica", func(r *pauseRun) error {
		if err := r.freezeInMove(move.Copying, r.other.others()[0]); err != nil {
			return err
		}
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Steer(ctx, move.Order{Rate: new(0)}) })
		r.reaches(move.Switching, time.Second) // it may as well wait for the drop
		r.pause(r.between(0, 50*time.Millisecond))
		return nil
	}},
	{"a node joins, and its primary confirms no subscription", func(r *pauseRun) error {
		return r.stallSubscription(r.spare.servers[0], func() {
			r.moves = true
			r.spare.listed = r.spare.servers[:r.replicas+1]
			r.reloadAll()
		})
	}},
	{"the next primary of a switchover confirms no subscription", func(r *pauseRun) error {
		return r.stallSubscription(r.other.others()[0], func() { r.order(r.other, state.Failover{}, nil) })
	}},
	{"a sweep waits for a frozen replica", func(r *pauseRun) error { return r.freezeInMove(move.Sweeping, r.other.others()[0]) }},
	{"a sweep waits for a frozen primary", func(r *pauseRun) error { return r.freezeInMove(move.Sweeping, r.other.primary()) }},
	{"a search for strays waits for a frozen primary", func(r *pauseRun) error {
		return r.askWithFrozenPrimary(func(ctx context.Context, to rerouting.Rerouter) error {
			_, err := to.TendStrays(ctx, topology.StrayOrder{Preview: true})
			return err
		})
	}},
	{"a drain waits for a frozen primary", func(r *pauseRun) error {
		r.moves = true
		return r.askWithFrozenPrimary(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, to.Slot(r.other.name)) })
	}},
}

// freeze stops a server. Those of spare have no machine.
func (r *pauseRun) freeze(s *groupServer) {
	r.note("%s of node %s is frozen", s.Address(), s.group.name)
	s.Loop.Pause()
}

// writeToOther keeps writing a key that stays on the other node, and one that would move from there to spare.
func (r *pauseRun) writeToOther() {
	r.keepWriting(r.other)
	r.keepWriting(r.spare)
}

// stallSwitchover asks for a switchover of the other node just after its replica has frozen, and lets at least d pass.
func (r *pauseRun) stallSwitchover(d time.Duration) error {
	r.freeze(r.other.others()[0])
	r.writeToOther()
	r.pause(200 * time.Millisecond)
	return r.askInVain(d, func(ctx context.Context, to rerouting.Rerouter) error {
		return to.ChangeList(ctx, state.ListChange{Action: state.FailOver, Name: r.other.name})
	})
}

// stallSubscription lets a client subscribe on all servers, and calls bringIntoUse. It returns when a proxy subscribes on s in vain.
func (r *pauseRun) stallSubscription(s *groupServer, bringIntoUse func()) error {
	subscriber := &client{s: &r.scene, address: r.processes[0].address(0), greeting: []string{"HELLO", "3"}}
	subscriber.think = func() time.Duration { return 0 }
	subscriber.pushed = func([]byte) {}
	subscriber.done = func([]string, []byte) {}
	subscriber.next = func() []string { return []string{"PSUBSCRIBE", "news*"} } // its reply is a push, so the client goes on waiting
	subscriber.start()
	r.pause(100 * time.Millisecond)
	stalled := false
	r.stall(10*time.Second, func(c *wire, requests []byte) bool {
		hits := c.to == s && bytes.Contains(requests, []byte("psubscribe"))
		stalled = stalled || hits
		return hits
	})
	if bringIntoUse(); !r.until(func() bool { return stalled }) {
		return errors.New("no proxy subscribes, so the scene shows nothing")
	}
	return nil
}

// freezeInSwitch freezes a server as a move under load begins to switch.
func (r *pauseRun) freezeInSwitch(s *groupServer) error {
	r.writeToOther()
	err := r.beginMove(move.Switching)
	r.freeze(s)
	r.pause(r.between(0, 50*time.Millisecond))
	return err
}

// freezeInMove freezes a server as a move enters a phase, and lets the move run into it.
func (r *pauseRun) freezeInMove(phase move.Phase, s *groupServer) error {
	err := r.beginMove(phase)
	r.freeze(s)
	r.writeToOther()
	r.pause(r.between(100*time.Millisecond, 500*time.Millisecond))
	return err
}

// askWithFrozenPrimary freezes the other node's primary, and sends an operator's request before anybody has noticed.
func (r *pauseRun) askWithFrozenPrimary(request func(context.Context, rerouting.Rerouter) error) error {
	r.freeze(r.other.primary())
	return r.askInVain(stuckAfter, request)
}

// stuckAfter is how long a request must stay unanswered to count as stuck.
const stuckAfter = 100 * time.Millisecond

// askInVain sends an operator's request that must get stuck, and lets at least d pass.
func (r *pauseRun) askInVain(d time.Duration, request func(context.Context, rerouting.Rerouter) error) error {
	var answer error
	r.note("an operator sends a request")
	r.operate(func(ctx context.Context, to rerouting.Rerouter) error {
		err := request(ctx, to)
		answer = errors.Join(errors.New("the request is not stuck, so the scene shows nothing"), err)
		return err
	})
	if r.pause(stuckAfter); answer != nil {
		return answer
	}
	r.pause(d - stuckAfter + r.between(0, 400*time.Millisecond))
	return nil
}

// Five nodes leave a fleet its majority.
func TestFailoverWaitsForNoOtherWork(t *testing.T) {
	// A crash is noticed at once, so its margin can be shorter than the rest of one wait for a silent server.
	const crashMargin, freezeMargin = 300 * time.Millisecond, time.Second
	for _, kind := range []struct {
		name string
		pool progressCase
	}{
		{"sole proxy", progressCase{nodes: 5}},
		{"fleet", progressCase{members: 1, followers: 1, nodes: 5}},
	} {
		crash, freeze := newBaseline(kind.pool, machineCrashed), newBaseline(kind.pool, machineFrozen)
		for _, work := range otherWork {
			c := pauseCase{pool: kind.pool, victims: 1, prepare: work.prepare}
			t.Run(kind.name+", "+work.name+", crash", func(t *testing.T) {
				c.fault = machineCrashed
				explorePauses(t, tier.Seeds(2, 100), c, crash, crashMargin)
			})
			t.Run(kind.name+", "+work.name+", freeze", func(t *testing.T) {
				tier.Long(t)
				c.fault = machineFrozen
				explorePauses(t, tier.Seeds(1, 100), c, freeze, freezeMargin)
			})
		}
	}
}
