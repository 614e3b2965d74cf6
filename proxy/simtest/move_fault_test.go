package simtest

import (
	"context"
	"math"
	"reflect"
	"runtime"
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/topology/rerouting"
)

// ambush is a fault that waits for a step of a move.
type ambush struct {
	step  string // see moveRun.executes
	skips int    // how often the step may happen first
	fault moveFault
}

// moveFault disturbs a move. host is the server that is about to execute its step.
type moveFault func(r *moveRun, host *server, lasts time.Duration)

var (
	moveSteps     = []string{"RECORD", "LISTEN", "SCAN", "DUMP", "RESTORE", "UNLINK", "PING", "ANNOUNCE", "SWITCH"}
	allMoveFaults = []moveFault{killCopier, killCopier, freezeCopier, freezeServer, delayCommands, delayClients, delayReplies, resetConn, restartServer, wipeServer,
		fillServer, evictKey, stopStore, loseStore, cancelMove, delayCopy}
)

// plantAmbushes prepares the faults for the next change.
func (r *moveRun) plantAmbushes() {
	rng := r.w.Rand()
	if r.ambushes = nil; len(r.faults) == 0 {
		return
	}
	for range 1 + rng.IntN(3) {
		step := moveSteps[rng.IntN(len(moveSteps))]
		if r.mutant.step != "" {
			step = r.mutant.step
		}
		r.ambushes = append(r.ambushes, &ambush{step, rng.IntN(4), r.faults[rng.IntN(len(r.faults))]})
	}
}

// spring causes the faults that have waited for a step.
func (r *moveRun) spring(step string, host *server) {
	if len(r.ambushes) == 0 || step == "PING" && r.w.Now() > r.denseUntil { // health checks send it, too
		return
	}
	r.ambushes = slices.DeleteFunc(r.ambushes, func(a *ambush) bool {
		if a.step != step {
			return false
		}
		if a.skips--; a.skips >= 0 {
			return false
		}
		if r.w.Rand().IntN(3) == 0 {
			host = r.servers[r.w.Rand().IntN(len(r.servers))]
		}
		victim, lasts := host, r.between(time.Millisecond, 4*time.Second)
		if r.ambushed, r.calm, r.faultsEnd = r.ambushed+1, false, r.w.Now()+5*time.Second; !r.durable {
			r.mayLose(cacheForgets)
		}
		r.chaos.After(r.between(0, 500*time.Microsecond), func() {
			r.w.Logf("chaos", "%s on %s after %s, for %v", runtime.FuncForPC(reflect.ValueOf(a.fault).Pointer()).Name(), r.nameOf(victim), step, lasts)
			a.fault(r, victim, lasts)
		})
		return true
	})
}

// copier returns the process that moves the keys, or any if there is none.
func (r *moveRun) copier() *process {
	for _, p := range r.processes {
		if p.serves && (!r.shared || p.rerouter.View().Decides) {
			return p
		}
	}
	return r.processes[len(r.processes)-1]
}

// killCopier kills the process. Its commands can still arrive afterwards, and its successor may not reach all servers at first.
func killCopier(r *moveRun, host *server, lasts time.Duration) {
	p := r.copier()
	if !r.shared && !r.listsRecord() {
		return
	}
	if r.w.Rand().IntN(2) == 0 {
		delayCommands(r, host, r.between(0, 4*time.Second))
	}
	r.mutant.finishAnnounced(r)
	r.noteRestart(p)
	r.restart(p, lasts/4)
	if r.w.Rand().IntN(3) == 0 {
		r.chaos.After(lasts/4+r.between(0, 300*time.Millisecond), func() {
			if r.shared || r.listsRecord() { // the file can have changed meanwhile
				r.restart(p, time.Millisecond)
			}
		})
	}
}

func freezeCopier(r *moveRun, _ *server, lasts time.Duration) {
	r.suspend(lasts, r.copier().allLoops()...)
}
func freezeServer(r *moveRun, host *server, lasts time.Duration) { r.suspend(lasts, host.Loop) }

func (r *moveRun) partition(from, to string, lasts time.Duration) {
	r.w.Partition(from, to, true)
	r.chaos.After(lasts, func() { r.w.Partition(from, to, false) })
}

func delayCommands(r *moveRun, host *server, lasts time.Duration) {
	r.partition(r.copier().host, host.Loop.Host(), lasts)
}

func delayReplies(r *moveRun, host *server, lasts time.Duration) {
	r.partition(host.Loop.Host(), r.copier().host, lasts)
}

// delayClients delays the commands of the proxies that do not copy. If their health checks stand still meanwhile, they do not give
// these commands up.
func delayClients(r *moveRun, host *server, lasts time.Duration) {
	for _, p := range r.processes {
		if p == r.copier() || r.w.Rand().IntN(3) == 0 {
			continue
		}
		if r.partition(p.host, host.Loop.Host(), lasts); r.w.Rand().IntN(2) == 0 {
			r.suspend(lasts, p.control)
		}
	}
}

func resetConn(r *moveRun, host *server, _ time.Duration) {
	r.w.ResetOne(r.copier().host, host.Loop.Host())
}

// restartServer restarts a server with all its data. In a cache, it can be old.
func restartServer(r *moveRun, host *server, lasts time.Duration) {
	if dump := host.Snapshot(); r.durable {
		r.restartWith(host, dump, lasts)
	} else {
		r.chaos.After(r.between(0, 100*time.Millisecond), func() { r.restartWith(host, dump, lasts) })
	}
}

// wipeServer restarts a server without its data.
func wipeServer(r *moveRun, host *server, lasts time.Duration) {
	r.mayLose(unsavedKeys)
	r.wiped = true
	r.chaos.After(lasts+time.Nanosecond, func() { r.recordLost = r.recordLost || !r.shared && !r.listsRecord() })
	r.restartWith(host, simredis.Snapshot{}, lasts)
}

func (r *moveRun) restartWith(host *server, dump simredis.Snapshot, down time.Duration) {
	if !r.crashed[host] {
		r.crashed[host] = true
		host.Crash()
		r.chaos.After(down, func() {
			host.Restart(dump)
			r.crashed[host] = false
		})
	}
}

// fillServer makes a server refuse some copies.
func fillServer(r *moveRun, host *server, lasts time.Duration) {
	host.Full = func() bool { return r.w.Rand().IntN(3) == 0 }
	r.chaos.After(lasts, func() { host.Full = nil })
}

func evictKey(r *moveRun, host *server, _ time.Duration) {
	key := r.key()
	if _, has := host.Get(0, key); evictedKey.when(has) {
		r.history.Forget(r.w.Now(), math.MaxInt64, key) // the loss of a copy only shows after the switch
	}
	host.Remove(0, key)
}

func stopStore(r *moveRun, _ *server, lasts time.Duration) {
	r.store.down++
	r.chaos.After(lasts, func() { r.store.down-- })
}

func loseStore(r *moveRun, host *server, lasts time.Duration) {
	stopStore(r, host, lasts)
	r.chaos.After(lasts/2, func() { delete(r.store.texts, "plan/main") })
}

func cancelMove(r *moveRun, _ *server, _ time.Duration) {
	r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Steer(ctx, move.Order{Cancel: true}) })
}
