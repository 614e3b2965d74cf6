package simtest

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// progressCaseOf returns the kind of run for a seed. Fleets and large pools are rarer, because their runs take longer.
func progressCaseOf(seed uint64) progressCase {
	rng := rand.New(rand.NewPCG(seed, 7))
	pick := func(list ...int) int { return list[rng.IntN(len(list))] }
	c := progressCase{
		nodes: pick(1, 2, 2, 3, 3, 4), spread: pick(0, 0, 3, 3, 5),
		persistence: []persistence{fsyncAlways, fsyncEverySecond, snapshotsOnly}[rng.IntN(3)],
		twoReplicas: rng.IntN(5) == 0, twoCopies: rng.IntN(8) == 0, readsAny: rng.IntN(4) == 0,
		storm: (*progressRun).rage, known: knownStalls,
	}
	if rng.IntN(12) == 0 {
		c.nodes = pick(6, 8, 16)
	}
	if seed%3 == 0 {
		c.members, c.followers = 3, pick(0, 0, 1)
		if rng.IntN(3) == 0 {
			c.members, c.followers = 1, 1
		}
	}
	return c
}

func TestNodeServesOnceItHasWhatItNeeds(t *testing.T) {
	var service, despiteFaults, copies atomic.Int64
	seeds := tier.Seeds(80, 5_000) // 16 in make test
	if tier.IsAll() {
		seeds = tier.Seeds(300, 5_000)
	}
	explore(t, seeds, func(seed uint64, trace io.Writer) error {
		r, err := runProgress(seed, trace, progressCaseOf(seed))
		if len(r.mayStall) == 0 {
			service.Add(1)
			despiteFaults.Add(int64(min(1, r.lastRepairs)))
		}
		if len(r.mayLackCopy) == 0 {
			copies.Add(1)
		}
		return err
	})
	if _, _, replay := oneSeed(t); replay {
		return
	}
	t.Logf("of %d runs, %d demand service in the usual time, %d of them while faults last, and %d demand all copies",
		seeds, service.Load(), despiteFaults.Load(), copies.Load())
	if seeds < 300 && (seeds < 16 || tier.FirstSeed(t) != 1) { // a few random seeds can miss these shares by chance
		return
	}
	if n := int64(seeds); 5*service.Load() < 3*n || 3*despiteFaults.Load() < n || 5*copies.Load() < 3*n {
		t.Error("too many runs are excused by a known stall, or have all their faults repaired")
	}
}

// knownStallsBut returns knownStalls without one entry.
func knownStallsBut(k *knownStall) []*knownStall {
	return slices.DeleteFunc(slices.Clone(knownStalls), func(other *knownStall) bool { return other == k })
}

// A stall can depend on what the controller is doing at the moment of the fault, so each scene gets a few seeds.
func TestKnownStallsStillHappen(t *testing.T) {
	for _, k := range knownStalls {
		t.Run(k.name, func(t *testing.T) {
			seed, err := firstFailure(10, func(seed uint64, trace io.Writer) error {
				_, err := runProgress(seed, trace, k.scene.with(knownStallsBut(k), false))
				return err
			})
			if err == nil {
				t.Fatal("the scene passes: delete its entry in knownStalls, and add the scene to TestScenesWithLastingFaultsPass")
			}
			if !errors.Is(err, k.harm()) {
				t.Fatalf("seed %d fails for another reason: %v", seed, err)
			}
			t.Logf("seed %d: %.90v", seed, err)
			if _, err := runProgress(seed, nil, k.scene.with(knownStalls, false)); err != nil {
				t.Errorf("seed %d: the entry does not cover its scene: %v", seed, err)
			}
			if r, err := runProgress(seed, nil, k.scene.with(knownStalls, true)); err != nil || len(r.mayStall)+len(r.mayLackCopy) > 0 {
				t.Errorf("seed %d: the control must pass without an excuse: %v", seed, err)
			}
		})
	}
}

// Storms that never led to a known stall would not find its like either. Large pools and fleets cost too much for this search.
func TestStormsFindKnownStalls(t *testing.T) {
	tier.Long(t)
	for _, k := range knownStalls {
		if !k.isCommon {
			continue
		}
		seed, err := firstFailure(1000, func(seed uint64, trace io.Writer) (err error) {
			if c := progressCaseOf(seed); c.members == 0 && c.nodes <= 3 && !c.twoCopies {
				c.known = knownStallsBut(k)
				_, err = runProgress(seed, trace, c)
			}
			return err
		})
		if !errors.Is(err, k.harm()) {
			t.Errorf("%s: want %q, got %v", k.name, k.harm(), err)
		}
		t.Logf("%s: seed %d", k.name, seed)
	}
}

// killPrimary lets the machine of the victim's primary die silently.
func killPrimary(r *progressRun, _ bool) { r.strike(r.machineOf(r.victim.primary()), machineDead) }

func TestScenesWithLastingFaultsPass(t *testing.T) {
	scenes := []progressScene{
		{progressCase{nodes: 2}, killPrimary},
		{progressCase{members: 1, followers: 1, nodes: 2}, killPrimary},
		stuckSwitchoverScene,
		manySilentPrimariesScene,
	}
	explore(t, len(scenes)*tier.Seeds(3, 100), func(seed uint64, trace io.Writer) error {
		_, err := runProgress(seed, trace, scenes[seed%uint64(len(scenes))].with(nil, false))
		return err
	})
}

// A primary that refuses connections costs no timeout, so the limits for a silent one would be far too generous.
func TestCrashedPrimaryIsReplacedWithoutATimeout(t *testing.T) {
	crash := func(r *progressRun, _ bool) { r.strike(r.machineOf(r.victim.primary()), machineCrashed) }
	explore(t, 2*tier.Seeds(3, 100), func(seed uint64, trace io.Writer) error {
		pool, limit := progressCase{nodes: 2}, 750*time.Millisecond
		if seed%2 == 0 {
			pool, limit = progressCase{members: 1, followers: 1, nodes: 2}, 2500*time.Millisecond
		}
		r, err := runProgress(seed, trace, progressScene{pool, crash}.with(nil, false))
		if err == nil && r.longestPause > limit {
			return fmt.Errorf("the node pauses for %v, want at most %v", r.longestPause, limit)
		}
		return err
	})
}

// needsFormerPrimary promotes no replica while a server of its node is down. That loses no write, and passes unnoticed if all faults end
// before anybody asks for service.
func needsFormerPrimary(c *wire, args []string) []string {
	if is(args, "REPLICAOF", "NO") && slices.ContainsFunc(c.to.group.listed, func(s *groupServer) bool { return s.down }) {
		return []string{"REPLICAOF"}
	}
	return args
}

// givesUpRestartedServers attaches no server that has been restarted.
func givesUpRestartedServers(c *wire, args []string) []string {
	if is(args, "REPLICAOF") && args[1] != "NO" && c.to.ended != nil {
		return []string{"REPLICAOF"}
	}
	return args
}

func TestMistakesThatStallANodeAreCaught(t *testing.T) {
	for harm, sends := range map[error]func(*wire, []string) []string{errStalled: needsFormerPrimary, errMissingCopy: givesUpRestartedServers} {
		c := progressScene{progressCase{nodes: 1, mutant: failoverMutant{sends: sends}}, killPrimary}.with(knownStalls, false)
		if _, err := runProgress(1, nil, c); !errors.Is(err, harm) {
			t.Errorf("want %q, got %v", harm, err)
		}
	}
}

func TestRunsWithMachinesDependOnlyOnTheSeed(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(3) {
		outcome := func() string {
			r, _ := runProgress(seed, nil, progressCaseOf(seed))
			return fmt.Sprint(r.story, r.counts, r.w.Now(), r.w.Rand().Uint64())
		}
		if first, second := outcome(), outcome(); first != second {
			t.Errorf("seed %d: %s, and then %s", seed, first, second)
		}
	}
}
