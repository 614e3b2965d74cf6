package simtest

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"ringmain/internal/replication/replio"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
)

// The scenes in this file are about the write counter, which orders the copies of a node after a restart. They have no controls.

var (
	errNeedlessChange = errors.New("needless change")
	errSameTerm       = errors.New("a restarted primary serves in the term of its former process")
	errUncounted      = errors.New("a write is acknowledged, but not counted")
	errRefused        = errors.New("an operator's command fails")
)

// write sends the victim a write through the witness, and waits for a moment.
func (r *progressRun) write() {
	r.visit(r.witness, r.victim, func() {})
	r.pause(50 * time.Millisecond)
}

// restartFrom ends the sole proxy and the victim's servers, of which one loads an earlier file. The next primary must have all
// acknowledged writes.
func (r *progressRun) restartFrom(s *groupServer, file simredis.Snapshot) {
	r.endProxy(r.homes[r.witness.host])
	s.saved = file
	r.endServer(s, false)
	for _, each := range r.victim.listed {
		r.endServer(each, true)
	}
	r.bootMachines(len(r.machines))
	r.checkOutcome = r.checkAllWrites
}

// checkAllWrites returns an error unless the victim's primary has all acknowledged writes.
func (r *progressRun) checkAllWrites() (err error) {
	r.eachWrite(r.victim, func(w *appended) {
		if w.kept != 0 && !w.isOn(r.victim.primary()) {
			err = fmt.Errorf("%w: a file had write %s, but the primary lacks it", errLostWrite, w.token)
		}
	})
	return err
}

// The power fails, and only the replica's file has the latest writes.
var replicaAheadScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	primary := r.victim.primary()
	file := primary.Snapshot()
	r.write()
	r.restartFrom(primary, file)
}}

// The replica loses its power first, and is dropped. The primary is back long before it, with a file from before the drop.
var staggeredPowerCutScene = progressScene{progressCase{members: 1, nodes: 1}, func(r *progressRun, _ bool) {
	primary, replica := r.victim.primary(), r.victim.others()[0]
	file := primary.Snapshot()
	r.write()
	r.closing = true // the clients end, so that the primary has no write of its own
	r.pause(time.Second)
	r.strike(r.machineOf(replica), machineCrashed)
	r.untilState(replica, state.ReplicaOut)
	primary.saved = file
	r.endServer(primary, false)
	r.repair(r.machineOf(primary))
	r.pause(fleetFailoverTime)
	r.checkOutcome = r.checkAllWrites
}}

// The successor of a dead primary loses its power at once, with a file that lacks its promotion and the latest write. It is back
// long before the former primary.
var lostPromotionScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	former, successor := r.victim.primary(), r.victim.others()[0]
	file := successor.Snapshot()
	r.write()
	r.closing = true // the clients end, so that the successor has no write of its own
	r.pause(time.Second)
	r.endServer(former, true)
	r.until(func() bool { return r.victim.primary() == successor })
	r.pause(100 * time.Millisecond)
	successor.saved = file
	r.endServer(successor, false)
	r.repair(r.machineOf(successor))
	r.pause(fleetFailoverTime)
	r.checkOutcome = r.checkAllWrites
}}

// A primary that is cut off has counted more writes than its successor. Then everything restarts.
var deposedAheadScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	deposed := r.victim.primary()
	for _, m := range r.machines {
		r.setCut(r.machineOf(deposed), m, true)
	}
	deposed.Set(0, state.CounterKey, strconv.FormatInt(deposed.counter()+1000, 10))
	r.servesSoon(r.witness, r.victim)
	r.pause(time.Second)
	r.write()
	r.restartFrom(deposed, deposed.Snapshot())
	r.healTogether(r.machines)
}}

// After a planned failover, the primary is not the first server in the file. Then everything restarts with equal data.
var tieScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	g, first := r.victim, r.victim.primary()
	r.switchOver(g)
	r.until(func() bool { return g.primary() != first })
	r.pause(time.Second)
	primary, term := g.primary(), g.term()
	r.restartInOrder()
	r.checkOutcome = func() error {
		switch {
		case g.primary() != primary:
			return fmt.Errorf("%w: the former replica leads", errNeedlessChange)
		case g.term() == term:
			return errSameTerm
		}
		return nil
	}
}}

// The counter is evicted, and begins again. The primary's file is from before that, so its counter is higher than the replica's.
var evictedCounterScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	primary := r.victim.primary()
	file := primary.Snapshot()
	r.witness.control.Pause()
	primary.Remove(0, state.CounterKey)
	r.write()
	r.restartFrom(primary, file)
	r.checkOutcome = nil // nothing proves that the replica is ahead, so it only keeps its data
}}

// expectCountedWrites sends writes for a while. Once the marker says so, none may be acknowledged before the counter has risen.
func (r *progressRun) expectCountedWrites(d time.Duration) {
	primary := r.victim.primary()
	for end := r.w.Now() + d; r.fault == nil && r.w.Now() < end; r.pause(50 * time.Millisecond) {
		counts, before := r.victim.marked.Counting == state.CountOrders, primary.counter()
		r.visit(r.witness, r.victim, func() {
			if counts && primary.counter() == before {
				r.fail(errUncounted, "the counter is still %d", before)
			}
		})
	}
}

// The primary's disk fills up between a write and its barrier.
var refusedRaiseScene = progressScene{progressCase{nodes: 1}, func(r *progressRun, _ bool) {
	r.observe = func(host *server, id int64, args [][]byte) {
		if string(args[0]) == "MULTI" {
			r.setDiskFull(r.serverAt(host.Address()), true)
			r.observe = r.executes
		}
		r.executes(host, id, args)
	}
	r.expectCountedWrites(50 * time.Millisecond)
	r.pause(time.Second)
}}

// carryOut asks for a change, and returns the answer.
func (r *progressRun) carryOut(change state.ListChange) error {
	answer := errNoProgress
	r.askFor(30*time.Second, change, func(err error) { answer = err })
	r.soon(31*time.Second, func() bool { return answer != errNoProgress })
	return answer
}

// mustCarryOut is carryOut for a change that must succeed.
func (r *progressRun) mustCarryOut(change state.ListChange) {
	if err := r.carryOut(change); err != nil {
		r.fail(errRefused, "%+v: %v", change, err)
	}
}

// runUnseenCounter lets a node begin its write counter late. A follower does not hear of that, and writes until its permit expires.
func runUnseenCounter(seed uint64, trace io.Writer) error {
	isAllowed := false
	forbids := func(_ *wire, args []string) []string {
		if !isAllowed && is(args, "EVAL", replio.BeginCounter) {
			return []string{"FORBIDDEN"}
		}
		return args
	}
	pool := progressCase{members: 1, followers: 1, nodes: 1, mutant: failoverMutant{sends: forbids}}
	return progressScene{pool, func(r *progressRun, _ bool) {
		r.pause(time.Second)
		isAllowed = true
		if !r.soon(time.Minute, func() bool { return r.victim.marked.Counts() }) {
			r.fail(errNoProgress, "the counter does not begin")
		}
		r.witness.control.Pause()
		defer r.witness.control.Resume()
		r.expectCountedWrites(time.Second)
	}}.run(seed, trace)
}

// An operator rebuilds the replica of droppedFollowerScene, which has kept a write. The primary's process stays in its term.
var rebuildScene = progressScene{droppedFollowerScene.pool, func(r *progressRun, _ bool) {
	g := r.victim
	droppedFollowerScene.play(r, false)
	r.healTogether(r.machines)
	if !r.until(func() bool { return r.keepsOnlyCopy(g) }) {
		r.fail(errLostWrite, "the replica does not keep its write")
	}
	r.pause(2 * time.Second)
	term := g.term()
	r.rebuild(g.others()[0])
	r.checkOutcome = func() error {
		if !r.soon(rejoinTime, r.isWhole) || g.term() != term {
			return fmt.Errorf("%w: after a rebuild", errMissingCopy)
		}
		return nil
	}
}}

// runSkipperAhead restarts all servers after a weaker replica has skipped a command. Its file has the higher counter.
func runSkipperAhead(seed uint64, trace io.Writer) error {
	scene := failoverScene{needs: isUnequal, play: func(r *failoverRun) {
		primary := r.victim.primary()
		r.busily(1500 * time.Millisecond)
		file := primary.Snapshot()
		afterASkip(func(r *failoverRun, skipper *groupServer) {
			defer r.crashTo(skipper, skipper.Snapshot().AppendOnly(), false)()
			defer r.crashTo(primary, file.AppendOnly(), true)()
		})(r)
	}}
	return scene.run(seed, trace)
}
