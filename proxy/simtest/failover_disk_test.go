package simtest

import (
	"io"
	"maps"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/simredis"
	"ringmain/internal/testkit/tier"
)

// In the runs of this file, servers take time to load and to write their first file. They start without their volume and later with it,
// or with an older disk, and the store goes back. Writes are lost then, but no full copy may delete one.

// disks has what a server can load besides its present file.
type disks struct {
	// earlier has files that it has had.
	earlier []simredis.Snapshot
	// volume is its own disk while it runs without that, and otherwise nil.
	volume *simredis.Snapshot
}

// useSlowDisk gives a server an append-only file.
func (r *failoverRun) useSlowDisk(s *groupServer) {
	s.RewriteTime = r.between(time.Millisecond, oneOf(r, 100*time.Millisecond, 2*time.Second))
}

// crashToFile ends a server's process. The next one loads its append-only file.
func (r *failoverRun) crashToFile(s *groupServer) (restart func()) {
	if s.down {
		return func() {}
	}
	return r.crashTo(s, s.OnDisk(), s.LacksFirstFile())
}

// unmount ends a server's process. The next one starts without the volume, and so is empty.
func (r *failoverRun) unmount(s *groupServer) (restart func()) {
	if s.down {
		return func() {}
	}
	if s.volume == nil {
		s.volume = new(s.OnDisk())
	}
	return r.crashTo(s, simredis.Snapshot{}, true)
}

// remount ends the process of a server that runs without its volume. The next one has it again.
func (r *failoverRun) remount(s *groupServer) (restart func()) {
	if s.down || s.volume == nil {
		return func() {}
	}
	data := *s.volume
	s.volume = nil
	r.counts["returning volumes"]++
	r.returnVolume(s.group)
	return r.crashTo(s, data, true)
}

// crashToOlderDisk ends a server's process. The next one loads any file that the server has had.
func (r *failoverRun) crashToOlderDisk(s *groupServer) (restart func()) {
	if s.down || len(s.earlier) == 0 {
		return func() {}
	}
	r.counts["older disks"]++
	return r.crashTo(s, oneOf(r, s.earlier...), true)
}

// everyServer returns a mishap that strikes all servers of a node at once.
func everyServer(m mishap) mishap {
	return mishap{m.name + " on all servers", func(r *failoverRun, s *groupServer) func() {
		var ends []func()
		for _, each := range s.group.listed {
			ends = append(ends, m.begin(r, each))
		}
		return func() {
			for _, end := range ends {
				end()
			}
		}
	}}
}

var (
	powerCut      = mishap{"crash to the file", (*failoverRun).crashToFile}
	missingVolume = mishap{"start without the volume", (*failoverRun).unmount}
	foundVolume   = mishap{"start with the volume", (*failoverRun).remount}
	olderDisk     = mishap{"start with an older disk", (*failoverRun).crashToOlderDisk}
	copyDisk      = mishap{"copy the disk", func(r *failoverRun, s *groupServer) func() {
		if !s.down {
			s.earlier = append(s.earlier, oneOf(r, s.OnDisk(), s.Snapshot()))
		}
		return func() {}
	}}
	rewriteFile = mishap{"rewrite the file", func(_ *failoverRun, s *groupServer) func() {
		s.Rewrite()
		return func() {}
	}}
	copyStore = mishap{"back up the store", func(r *failoverRun, _ *groupServer) func() {
		r.storeBackups = append(r.storeBackups, modelStore{texts: maps.Clone(r.store.texts), revisions: maps.Clone(r.store.revisions)})
		return func() {}
	}}
	olderStore = mishap{"the store goes back", func(r *failoverRun, _ *groupServer) func() {
		r.restoreStore(oneOf(r, r.storeBackups...))
		return func() {}
	}}
)

// restoreStore replaces the content of the store by a backup, and restarts all proxies.
func (r *failoverRun) restoreStore(backup modelStore) {
	r.counts["restored stores"]++
	r.trustOutdatedStore()
	for _, p := range r.processes {
		r.restart(p, r.between(0, 500*time.Millisecond))
	}
	r.store.texts, r.store.revisions = maps.Clone(backup.texts), maps.Clone(backup.revisions)
}

// restartProxiesWithLaterPlans plays the operator of a fleet whose store has gone back unnoticed, because its servers have restarted, too.
func (r *failoverRun) restartProxiesWithLaterPlans() {
	for _, p := range r.processes {
		if laterPlan.when(r.hasOutdatedStore && p.rerouter != nil && p.rerouter.Trouble().Text != "") {
			r.restart(p, 0)
		}
	}
}

// anyDiskMishap returns a mishap of a disk or the store, or one that changes the roles.
func (r *failoverRun) anyDiskMishap() mishap {
	all := []mishap{
		powerCut, powerCut, everyServer(powerCut), missingVolume, everyServer(missingVolume), foundVolume, foundVolume, foundVolume,
		olderDisk, olderDisk, everyServer(olderDisk), copyDisk, everyServer(copyDisk), rewriteFile,
		isolate, cutLink, resetLink, lag, killDecider, switchOver,
	}
	if r.shared {
		all = append(all, copyStore, olderStore, olderStore, storeLost)
	}
	return oneOf(r, all...)
}

// diskStorm plays mishaps of disks. Some overlap, and after others the node has the time to heal. In the end, all volumes return.
func (r *failoverRun) diskStorm() error {
	everyServer(copyDisk).begin(r, r.victim.primary())
	copyStore.begin(r, nil)
	wait := func() { r.pause(r.between(0, oneOf(r, 50*time.Millisecond, time.Second, r.slowness()*2*time.Second))) }
	for range 3 + r.w.Rand().IntN(6) {
		wait()
		r.inflict(r.anyDiskMishap(), r.anyServer())
	}
	r.soon(time.Minute, func() bool { return r.faults == 0 })
	for _, s := range r.allServers() {
		if s.volume != nil {
			wait()
			r.inflict(foundVolume, s)
		}
	}
	return nil
}

// diskCaseOf returns the kind of run for a seed. Every fourth has a fleet.
func diskCaseOf(seed uint64) failoverCase {
	rng := rand.New(rand.NewPCG(seed, 66))
	c := failoverCase{proxies: 1, nodes: 1 + rng.IntN(2), replicas: 1 + rng.IntN(4)/3, minCopies: 1, reads: "primary", request: time.Second}
	if seed%4 == 0 {
		c.proxies, c.members = 2, 1+rng.IntN(2)
	}
	c.hasSlowDisks = true
	c.play = (*failoverRun).diskStorm
	return c
}

func TestNoFullCopyDeletesAWriteWhateverTheDisksHave(t *testing.T) {
	seeds := failoverSeeds(600, 5_000) // only about one run in fifty has a rebuild
	seen := map[string]*atomic.Int64{"returning volumes": {}, "older disks": {}, "restored stores": {}, "rebuilds": {}}
	explore(t, seeds, func(seed uint64, trace io.Writer) error {
		r, err := runFailover(seed, trace, diskCaseOf(seed))
		for what, total := range seen {
			total.Add(int64(r.counts[what]))
		}
		return err
	})
	if _, _, replay := oneSeed(t); replay || seeds < 200 {
		return
	}
	for what, total := range seen {
		t.Logf("%s: %d", what, total.Load())
		if total.Load() < int64(seeds)/100 {
			t.Errorf("%s: %d times in %d runs is too seldom to prove anything", what, total.Load(), seeds)
		}
	}
}

// rollingReboot follows the manual: the replica reboots, the operator asks for a failover until that succeeds, and the former primary
// reboots. Meanwhile, the new one crashes.
var rollingReboot = failoverScene{
	needs: hasTwoSlowDisks,
	play: func(r *failoverRun) {
		former, next := r.victim.primary(), r.victim.others()[0]
		r.until(func() bool { return !next.LacksFirstFile() })
		r.busily(500 * time.Millisecond)
		next.RewriteTime = 15 * time.Second
		r.crashToFile(next)()
		r.untilState(next, state.ReplicaOut)
		r.untilState(next, state.ReplicaInSync)
		for end := r.w.Now() + time.Minute; r.fault == nil && r.victim.primary() != next && r.w.Now() < end; r.pause(time.Second) {
			r.order(r.victim, state.Failover{From: former.Address()}, nil)
		}
		if r.victim.primary() != next {
			r.fail(errNoProgress, "the failover is still refused: %s", r.describe())
		}
		r.soon(patience, r.isWhole)
		boot := r.crashToFile(former)
		r.untilState(former, state.ReplicaOut)
		r.busily(time.Second)
		r.closing = true // the clients end, so that each write has had its reply
		r.crashToFile(next)()
		boot()
		r.needAllWrites()
	},
}

func hidesRewrites(_ *wire, _ *state.Replication, info string) string {
	return strings.Replace(info, "aof_rewrite_in_progress:1", "aof_rewrite_in_progress:0", 1)
}

func TestFailoverBeforeTheFirstFileIsCaught(t *testing.T) {
	catchFailoverMutants(t, []failoverHunt{
		{"a copy counts before it is on disk", misreads(forControl, hidesRewrites), false, rollingReboot, nil, errLostWrite},
	})
}

func TestRollingRebootLosesNoWriteToACrash(t *testing.T) {
	explore(t, tier.Seeds(10, 200), func(seed uint64, trace io.Writer) error {
		_, err := runFailover(seed, trace, failoverHunt{scene: rollingReboot, fleet: seed%5 == 0}.runs())
		return err
	})
}
