package simtest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/ioloop/sim"
	"ringmain/internal/state"
	"ringmain/internal/state/record"
	"ringmain/internal/topology/rerouting"
)

// disturb schedules faults and requests of operators for the next d. Each fault ends after at most seven seconds.
func (r *poolRun) disturb(d time.Duration) {
	for range 1 + r.w.Rand().IntN(2) {
		r.chaos.After(r.between(0, d), r.moveKeys)
	}
	for range r.w.Rand().IntN(3) {
		r.chaos.After(r.between(0, d), r.otherFault)
	}
}

// suspend makes loops stand still for a while.
func (r *poolRun) suspend(lasts time.Duration, loops ...*sim.Loop) {
	for _, loop := range loops {
		loop.Pause()
		r.chaos.After(lasts, loop.Resume)
	}
}

// cut interrupts the network from a process to one of the first three servers for a while.
func (r *poolRun) cut(p *process, server int, lasts time.Duration) {
	other := r.servers[server%3].Loop.Host()
	r.w.Partition(p.host, other, true)
	r.chaos.After(lasts, func() { r.w.Partition(p.host, other, false) })
}

// operate lets an operator send a request to the last process, and wait for the answer.
func (r *poolRun) operate(request func(ctx context.Context, to rerouting.Rerouter) error) {
	p := r.processes[len(r.processes)-1]
	if !p.serves {
		return
	}
	p.pace.Go(func() {
		ctx, cancel := p.pace.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		r.w.Logf("operator", "the answer is %v", request(ctx, p.rerouter))
	})
}

// adoptServers plays the operator: twice a second, it ends drains, and empties the servers whose data Ringmain does not know.
func (r *poolRun) adoptServers() {
	statuses := r.processes[len(r.processes)-1].statuses
	for _, slot := range slices.Sorted(maps.Keys(statuses)) {
		if reason := plain(statuses[slot].Reason); strings.Contains(reason, "adopt") {
			r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Adopt(ctx, true) })
		} else if strings.Contains(reason, "drained") {
			r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Undrain(ctx, slot) })
		}
	}
	r.chaos.After(500*time.Millisecond, r.adoptServers)
}

// moveKeys makes keys move, because a server fails, is drained, joins or leaves. Meanwhile, the first process may miss the plans.
// The server itself usually goes on answering it, and reports no change.
func (r *poolRun) moveKeys() {
	rng := r.w.Rand()
	server, lasts := rng.IntN(3), r.between(time.Second, 6*time.Second)
	host := r.servers[server]
	switch kind := rng.IntN(8); {
	case kind < 2:
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, server) })
		r.chaos.After(lasts, func() {
			r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Undrain(ctx, server) })
		})
	case kind == 2: // it returns with the data that it has now
		dump := host.Snapshot()
		r.chaos.After(r.between(0, time.Second), host.Crash)
		r.chaos.After(lasts, func() { host.Restart(dump) })
	case kind == 3:
		r.suspend(lasts, host.Loop)
	case kind < 6 || !r.shared: // in a fleet, only the first process still reaches it
		for _, p := range r.processes[min(1, len(r.processes)-1):] {
			r.cut(p, server, lasts)
		}
	case kind == 6:
		r.changeList(host)
	default:
		r.editFiles(host)
	}
	if r.shared {
		r.missPlans(r.processes[0], server, lasts+r.between(0, time.Second))
	}
}

// changeList lets an operator add the spare server, and then take the keys from another server or give it more.
func (r *poolRun) changeList(host *server) {
	spare := r.servers[3]
	second := state.ListChange{Action: state.RemoveServer, Name: r.nameOf(host)}
	if r.w.Rand().IntN(2) == 0 {
		second.Action, second.Weight = state.WeighServer, 3
	}
	r.operate(func(ctx context.Context, to rerouting.Rerouter) error {
		err := to.ChangeList(ctx, state.ListChange{Action: state.AddServer, Name: r.nameOf(spare), Address: spare.Address(), Weight: 1})
		return errors.Join(err, to.ChangeList(ctx, second))
	})
}

// editFiles replaces a server by the spare one in the file of each process, which is then reloaded or restarted.
func (r *poolRun) editFiles(host *server) {
	file := r.file(slices.DeleteFunc(slices.Clone(r.servers), func(s *server) bool { return s == host }))
	for _, p := range r.processes {
		r.chaos.After(r.between(0, time.Second), func() {
			if p.file = file; r.w.Rand().IntN(3) == 0 {
				r.restart(p, 10*time.Millisecond)
			} else {
				p.reload()
			}
		})
	}
}

// missPlans may keep a process from reading plans for a while. server is the one whose keys move.
func (r *poolRun) missPlans(p *process, server int, lasts time.Duration) {
	switch r.w.Rand().IntN(7) {
	case 0: // it reaches no majority
		r.cut(p, server+1, lasts)
		r.cut(p, server+2, lasts)
	case 1: // it stops asking
		r.suspend(lasts, p.control)
	case 2:
		r.suspend(lasts, p.allLoops()...)
	case 3, 4: // its permit is for the announcement, because the next plan only reaches a server that it is cut off from
		r.store.stored = func(by *process, plan string) {
			if !strings.Contains(plan, `"change"`) {
				r.store.stored = nil
				r.cut(p, server+1, lasts)
				r.cut(by, server, lasts)
				r.cut(by, server+2, lasts)
			}
		}
	}
}

// otherFault disturbs a process, the store, a key of Ringmain or a connection.
func (r *poolRun) otherFault() {
	rng := r.w.Rand()
	p, lasts := r.processes[rng.IntN(len(r.processes))], r.between(time.Millisecond, 3*time.Second)
	switch rng.IntN(8) {
	case 0:
		r.restart(p, lasts)
	case 1:
		r.suspend(lasts, p.allLoops()...)
	case 2:
		r.store.down++
		r.chaos.After(lasts, func() { r.store.down-- })
	case 3:
		r.cut(p, rng.IntN(3), lasts)
	case 4: // it is evicted
		r.chaos.After(lasts, func() { r.servers[rng.IntN(3)].Remove(refuge, record.Key(rng.IntN(3))) })
	case 5:
		r.servers[rng.IntN(3)].Remove(refuge, []string{state.MarkerKey, state.NoticeKey}[rng.IntN(2)])
	case 6: // the store loses the plan, or gets an earlier one back
		backup := []string{"", r.store.texts["plan/main"]}[rng.IntN(2)]
		r.chaos.After(lasts, func() {
			r.store.texts["plan/main"] = backup
			r.store.revisions["plan/main"]++
		})
	default:
		r.w.ResetOne(p.host, r.servers[rng.IntN(3)].Loop.Host())
	}
}

// restart kills a process, and starts it again after a while.
func (r *poolRun) restart(p *process, down time.Duration) {
	if p.runs {
		p.kill()
		r.chaos.After(down, p.start)
	}
}
