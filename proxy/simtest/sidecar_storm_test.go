package simtest

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
)

// serverFault begins a fault of a server, and returns the function that ends it.
type serverFault func(r *sidecarRun, host *server) (end func())

func (r *sidecarRun) hang(host *server) (end func()) {
	r.note("%s hangs", host.Address())
	host.Loop.Pause()
	r.failed[host] = r.w.Now()
	return func() {
		delete(r.failed, host)
		r.note("%s continues", host.Address())
		host.Loop.Resume()
	}
}

// crash keeps what the server has saved: everything in a quorum, and an earlier dump in the cache.
func (r *sidecarRun) crash(host *server) (end func()) {
	r.note("%s crashes", host.Address())
	host.Crash()
	r.failed[host] = r.w.Now()
	if host.SyncsAlways {
		host.saved = host.OnDisk()
	}
	return func() {
		r.note("%s restarts", host.Address())
		delete(r.failed, host)
		host.Restart(host.saved)
	}
}

// dump saves the data of a server, unless it is in the cache and lacks its marker: with such a dump, it would be taken for a stranger.
func (r *sidecarRun) dump(host *server) {
	if _, isMarked := host.Get(refuge, state.MarkerKey); isMarked || host.SyncsAlways {
		host.saved = host.Snapshot()
	}
}

func (r *sidecarRun) wipe(host *server) (end func()) {
	end = r.crash(host)
	r.note("%s loses its disk", host.Address())
	host.saved = simredis.Snapshot{}
	return end
}

// startFleet starts n sidecars together, and waits until they serve.
func (r *sidecarRun) startFleet(n int) {
	for range n {
		r.addSidecar()
	}
	r.awaitStart(r.present()...)
	r.awaitService()
}

// replaceOneByOne is a rolling deployment, which only waits until each new sidecar listens.
func (r *sidecarRun) replaceOneByOne() {
	rng, list := r.w.Rand(), r.present()
	surges := rng.IntN(2) == 0
	for _, i := range rng.Perm(len(list)) {
		if !surges {
			list[i].leave()
		}
		r.awaitStart(r.addSidecar())
		if surges {
			list[i].leave()
		}
		r.director.sleep(r.between(0, time.Second))
	}
}

// replaceAll ends all sidecars, calls meanwhile, and starts as many new ones.
func (r *sidecarRun) replaceAll(meanwhile func()) {
	list := r.present()
	for _, p := range list {
		p.leave()
	}
	meanwhile()
	for range list {
		r.addSidecar()
	}
}

// storm replaces all sidecars one by one, or at once and perhaps with a time with none, or in both ways, or rarely not at all. Meanwhile, one server of each
// kind has a fault. In half of the runs, all this begins before the fleet has formed, or has settled its patterns. Most runs add the
// faults of sidecar_faults_test.go, and some have impatient applications, or another limit for waiting.
func (r *sidecarRun) storm() {
	rng := r.w.Rand()
	r.audit.SetSearching(rng.IntN(2) == 0)
	r.chooseWait()
	r.impatient = rng.IntN(2) == 0
	for range []int{1, 1, 2, 2, 2, 3, 3, 4, 4, 4, 4, 4, 4, 5, 5, 10}[rng.IntN(16)] {
		r.addSidecar()
	}
	settling := r.director.Go(r.awaitSettled)
	switch rng.IntN(4) {
	case 0:
	case 1:
		r.awaitService()
	default:
		r.director.Wait(context.Background(), pace.Never, settling)
	}
	replaced := false
	faults := pace.Group{World: r.director}
	faults.Go(func() { r.disturbUntil(&replaced, r.cache, func() { r.awaitCache(); r.review() }) })
	faults.Go(func() { r.disturbUntil(&replaced, r.quorum, r.awaitQuorum) })
	isRough := rng.IntN(4) > 0
	r.planned = r.ambush(&replaced, isRough)
	if isRough {
		faults.Go(func() { r.meddleUntil(&replaced) })
	}
	withNone := r.between(0, []time.Duration{0, time.Second, 5 * time.Second, 20 * time.Second}[rng.IntN(4)])
	deployments := []func(){r.replaceOneByOne, func() { r.replaceAll(func() { r.director.sleep(withNone) }) }}
	order := rng.Perm(len(deployments))
	if rng.IntN(4) > 0 {
		order = order[:1]
	}
	if rng.IntN(5) == 0 { // the coordinator then keeps its records, and the rosters have no dead holders
		order = nil
		r.director.sleep(r.between(4*time.Second, 12*time.Second))
	}
	for _, i := range order {
		r.director.sleep(r.between(0, 4*time.Second))
		deployments[i]()
	}
	replaced = true
	faults.Wait()
}

// disturbUntil gives one server after the other a fault. Half of the faults last until the fleet serves everything in spite of them.
func (r *sidecarRun) disturbUntil(enough *bool, servers []*server, awaitRecovery func()) {
	faults := []serverFault{(*sidecarRun).hang, (*sidecarRun).crash, (*sidecarRun).wipe}
	if slices.Contains(r.cache, servers[0]) {
		faults = append(faults, (*sidecarRun).loseAddress, (*sidecarRun).swallow, (*sidecarRun).swallow, (*sidecarRun).isolate, (*sidecarRun).isolate,
			(*sidecarRun).drain, (*sidecarRun).restartAll)
	}
	for rng := r.w.Rand(); !*enough; awaitRecovery() {
		host := servers[rng.IntN(len(servers))]
		leavers := r.prepareLeavers(host)
		r.dump(host)
		r.director.sleep(r.between(0, 2*time.Second))
		if slices.Contains(r.cache, host) {
			for _, l := range leavers {
				r.chaos.After(r.between(20*time.Millisecond, pickOne(r, []time.Duration{50 * time.Millisecond, 2 * time.Second})), l.leave)
			}
			r.leaveWritesUnderWay(host)
		} else {
			r.quorumStruck = r.w.Now()
		}
		end := faults[rng.IntN(len(faults))](r, host)
		if rng.IntN(2) == 0 {
			r.awaitService()
		}
		r.director.sleep(r.between(0, 3*time.Second) >> rng.IntN(3))
		if slices.Contains(r.cache, host) && rng.IntN(4) == 0 {
			r.ambushReturn()
		}
		end()
	}
}
