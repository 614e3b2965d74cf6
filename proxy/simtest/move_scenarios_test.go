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

// Random faults rarely lead to the situations in this file. Each test brings one about, and fails if it has not reached it.

// exploreScenario lets bringAbout disturb a pool under load, and then makes the checks of runMoves.
func exploreScenario(t *testing.T, c moveCase, bringAbout func(r *moveRun) error) {
	t.Helper()
	explore(t, tier.Seeds(5, 200), func(seed uint64, trace io.Writer) error {
		r := newMoveRun(seed, trace, c)
		defer r.killProcesses()
		if err := r.beginLoad(); err != nil {
			return err
		}
		r.calm = false
		if err := bringAbout(r); err != nil {
			return fmt.Errorf("%w: %s", err, r.describe())
		}
		return r.settleAndCheck()
	})
}

// reloadWith gives all processes a file with these servers.
func (r *moveRun) reloadWith(list []*server) {
	r.listed = slices.Clone(list)
	file := r.file(r.listed)
	for _, p := range r.processes {
		p.file = file
		p.reload()
	}
}

// catch is await for a condition that holds only briefly.
func (r *moveRun) catch(cond func() bool) bool {
	for end := r.w.Now() + 20*time.Second; !cond() && r.w.Now() < end; {
		r.run(100 * time.Microsecond)
	}
	return cond()
}

// hasSwitched reports whether a move has switched, and has not finished its sweep.
func (r *moveRun) hasSwitched() bool {
	status := r.copier().rerouter.Move()
	return status != nil && status.Switched()
}

// hasColdCopies reports whether a cold key is on more than one server.
func (r *moveRun) hasColdCopies() bool {
	for i := range coldKeys {
		holders := 0
		for _, host := range r.servers {
			if _, has := host.Get(0, fmt.Sprint("cold", i)); has {
				holders++
			}
		}
		if holders > 1 {
			return true
		}
	}
	return false
}

// The proxy is killed during a switch, and its successor reaches none of the servers. The next change replaces all of them.
func TestAllServersAreReplacedAfterThePoolHasWaited(t *testing.T) {
	exploreScenario(t, moveCase{durable: true}, func(r *moveRun) error {
		p := r.processes[0]
		r.reloadWith(r.servers[:2])
		if !r.await(func() bool { return r.settled(true) }) {
			return errors.New("the first move does not end")
		}
		before := r.switches
		r.reloadWith(r.servers[:3])
		if !r.catch(func() bool { return r.switches > before }) {
			return errors.New("the move does not switch")
		}
		const outage = 20 * time.Second
		r.faultsEnd = r.w.Now() + outage
		for _, host := range r.listed {
			r.partition(p.host, host.Loop.Host(), outage)
		}
		r.restart(p, time.Millisecond)
		if !r.await(func() bool { return p.serves }) || r.usesAServer() {
			return errors.New("the successor does not wait for the servers")
		}
		r.reloadWith(r.servers[3:])
		if !r.await(func() bool { return p.refusal != "" }) || r.usesAServer() {
			return errors.New("the servers can be replaced while the pool waits for them")
		}
		return nil
	})
}

// The file still lists a retired server, and the one that has got its keys restarts empty while no proxy runs. The keys may as well have moved
// on from there, so only the operator can begin anew.
func TestStartWaitsForTheOperatorIfOnlyARetiredServerKnowsThePool(t *testing.T) {
	exploreScenario(t, moveCase{durable: true}, func(r *moveRun) error {
		p := r.processes[0]
		for _, size := range []int{2, 1} {
			r.reloadWith(r.servers[:size])
			if !r.await(func() bool { return r.settled(true) }) {
				return errors.New("a move does not end")
			}
		}
		r.listed = slices.Clone(r.servers[:2])
		p.file = r.file(r.listed)
		r.restart(p, time.Second)
		wipeServer(r, r.servers[0], time.Millisecond)
		if !r.await(func() bool { return p.serves && p.rerouter.Obstacle().Code == state.NodesRetired }) || r.usesAServer() {
			return errors.New("the start does not wait for the operator")
		}
		return nil
	})
}

// A cache does not wait for a silent server. So it begins anew, and that server then has the marker of the former pool.
func TestOperatorCanAdoptAFormerServerAfterACacheHasBegunAnew(t *testing.T) {
	exploreScenario(t, moveCase{}, func(r *moveRun) error {
		p, former := r.processes[0], r.servers[2]
		r.reloadWith([]*server{r.servers[0], former})
		if !r.await(func() bool { return r.settled(true) }) {
			return errors.New("the first move does not end")
		}
		const outage = 20 * time.Second
		r.faultsEnd = r.w.Now() + outage
		r.mayLose(cacheForgets)
		r.partition(p.host, former.Loop.Host(), outage)
		r.run(2 * time.Second)
		r.reloadWith(r.servers[:1])
		if !r.await(func() bool { return r.settled(true) }) {
			return errors.New("the second move does not end")
		}
		r.listed = slices.Clone(r.servers[1:4])
		p.file = r.file(r.listed)
		r.restartWithFile(p)
		if !r.await(func() bool { return p.serves && p.statuses[1].Condition.Code == state.OtherPool }) {
			return errors.New("the former server does not wait for the operator")
		}
		return nil
	})
}

func TestNextCoordinatorSweepsAfterTheStoreWasLostInAMove(t *testing.T) {
	exploreScenario(t, moveCase{fleet: true}, func(r *moveRun) error {
		r.reloadWith(r.servers)
		if !r.catch(r.hasSwitched) {
			return errors.New("the move does not switch")
		}
		const outage = 4 * time.Second
		r.faultsEnd = r.w.Now() + outage
		r.mayLose(cacheForgets)
		loseStore(r, nil, outage)
		r.restart(r.copier(), time.Millisecond)
		r.run(outage - time.Millisecond)
		if _, has := r.store.texts["plan/main"]; has || !r.hasColdCopies() {
			return errors.New("the store has kept the plan, or nothing is left to sweep")
		}
		return nil
	})
}

// A server restarts without most of the keys that it has just got. Neither the drain that waits for the sweep in a sole proxy, nor
// the order that has begun the move in a fleet, may keep out the adopt.
func TestOperatorCanAdoptAServerForWhichTheSweepWaits(t *testing.T) {
	for name, c := range map[string]moveCase{"sole": {durable: true}, "fleet": {durable: true, fleet: true}} {
		t.Run(name, func(t *testing.T) { exploreScenario(t, c, loseCopiesBeforeTheSweep) })
	}
}

func loseCopiesBeforeTheSweep(r *moveRun) error {
	r.reloadWith(r.servers[:3])
	if !r.await(func() bool { return r.settled(true) }) {
		return errors.New("the first move does not end")
	}
	taker := r.servers[3]
	before := r.restored
	if r.shared {
		step := state.ListChange{Action: state.AddServer, Name: r.nameOf(taker), Address: taker.Address(), Weight: 1}
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.ChangeList(ctx, step) })
	}
	r.reloadWith(r.servers)
	if !r.catch(func() bool { return r.restored > before }) {
		return errors.New("the move copies nothing")
	}
	dump := taker.Snapshot()
	if !r.catch(r.hasSwitched) {
		return errors.New("the move does not switch")
	}
	r.operate(func(ctx context.Context, to rerouting.Rerouter) error {
		return to.Drain(ctx, to.Slot(r.nameOf(r.servers[0])))
	})
	r.run(5 * time.Millisecond)
	r.mayLose(unsavedKeys)
	r.wiped = true
	r.restartWith(taker, dump, time.Millisecond)
	needsAdopt := func() bool {
		for _, status := range r.copier().statuses {
			if strings.Contains(status.Reason, "would now see") {
				return true
			}
		}
		return false
	}
	if !r.await(needsAdopt) {
		return errors.New("the server does not wait for the operator")
	}
	for i := range hotKeys { // ringmain adopt accepts the old values in the dump, which the history would report
		taker.Remove(0, fmt.Sprint("k", i))
	}
	r.run(2 * time.Second)
	if !needsAdopt() || !r.copier().rerouter.Move().Active() {
		return errors.New("the sweep does not wait for the server")
	}
	r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Adopt(ctx, false) })
	r.run(5 * time.Second)
	if needsAdopt() {
		return errors.New("the server cannot be adopted")
	}
	return nil
}
