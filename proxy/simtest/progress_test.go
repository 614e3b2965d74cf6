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
		storm: (*progressRun).rage,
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
	var despiteFaults, copies atomic.Int64
	seeds := tier.Seeds(80, 5_000) // 16 in make test
	if tier.IsAll() {
		seeds = tier.Seeds(300, 5_000)
	}
	explore(t, seeds, func(seed uint64, trace io.Writer) error {
		r, err := runProgress(seed, trace, progressCaseOf(seed))
		despiteFaults.Add(int64(min(1, r.lastRepairs)))
		if !r.isExcused {
			copies.Add(1)
		}
		return err
	})
	if _, _, replay := oneSeed(t); replay {
		return
	}
	t.Logf("of %d runs, %d demand service while faults last, and %d demand all copies", seeds, despiteFaults.Load(), copies.Load())
	if seeds < 300 && (seeds < 16 || tier.FirstSeed(t) != 1) { // a few random seeds can miss these shares by chance
		return
	}
	if n := int64(seeds); 3*despiteFaults.Load() < n || 10*copies.Load() < 9*n {
		t.Error("too many runs are excused, or have all their faults repaired")
	}
}

// killPrimary lets the machine of the victim's primary die silently.
func killPrimary(r *progressRun, _ bool) { r.strike(r.machineOf(r.victim.primary()), machineDead) }

func TestScenesWithLastingFaultsPass(t *testing.T) {
	for name, scene := range map[string]progressScene{
		"the primary of a sole proxy dies":                     {progressCase{nodes: 2}, killPrimary},
		"the primary of a fleet dies":                          {progressCase{members: 1, followers: 1, nodes: 2}, killPrimary},
		"another node is stuck in a switchover":                stuckSwitchoverScene,
		"many primaries are silent":                            manySilentPrimariesScene,
		"all copies restart":                                   fullRestartScene,
		"the sole proxy restarts with a primary":               rebootWithProxyScene,
		"a start is interrupted before it promotes a replica":  interruptedStartScene,
		"the restarted primary is ahead of its replica":        undecidedScene,
		"most nodes miss a server without the store":           deadMachineScene,
		"the coordinator dies before it publishes a drop":      unpublishedDropScene,
		"a replica is cut off from primary and coordinator":    cutLinkScene,
		"only the coordinator misses the next primary":         hiddenCandidateScene,
		"only the coordinator misses a replica that must join": hiddenJoinerScene,
		"only the coordinator misses a primary":                hiddenPrimaryScene,
		"only the coordinator misses the last server in use":   hiddenLonePrimaryScene,
		"the disk of a primary is full":                        fullDiskScene,
		"a short script is pending on a silent primary":        shortScriptScene,
		"a write is overdue while a replica fails":             overdueWriteScene,
		"a replica freezes with its subscription intact":       frozenSubscriptionScene,
		"a dropped replica misses the restart of its primary":  droppedFollowerScene,
	} {
		t.Run(name, func(t *testing.T) {
			explore(t, tier.Seeds(10, 200), func(seed uint64, trace io.Writer) error {
				_, err := runProgress(seed, trace, scene.with(seed%5 == 0))
				return err
			})
		})
	}
}

// A primary that refuses connections costs no timeout, so the limits for a silent one would be far too generous.
func TestCrashedPrimaryIsReplacedWithoutATimeout(t *testing.T) {
	crash := func(r *progressRun, _ bool) { r.strike(r.machineOf(r.victim.primary()), machineCrashed) }
	explore(t, 2*tier.Seeds(3, 100), func(seed uint64, trace io.Writer) error {
		pool, limit := progressCase{nodes: 2}, 750*time.Millisecond
		if seed%2 == 0 {
			pool, limit = progressCase{members: 1, followers: 1, nodes: 2}, 2500*time.Millisecond
		}
		r, err := runProgress(seed, trace, progressScene{pool, crash}.with(false))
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
		c := progressScene{progressCase{nodes: 1, mutant: failoverMutant{sends: sends}}, killPrimary}.with(false)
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
