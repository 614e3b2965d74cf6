package simtest

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

// slowSpan is how long a slowness lasts if nothing else happens.
const slowSpan = 12 * time.Second

var (
	// slowFleet is the generated set-up: three machines, each with a member, a primary and a replica.
	slowFleet = progressCase{members: 3, nodes: 3, spread: 3}
	// slowSole gives the proxy and each server a machine.
	slowSole = progressCase{nodes: 2}
)

// slowness begins a kind of slowness, and slowEvent plays what happens during it.
type (
	slowness  func(*slowRun)
	slowEvent func(*slowRun)
)

func beCalm(*slowRun)                {}
func starveBriefly(r *slowRun)       { r.starve(shortStall) }
func starveLong(r *slowRun)          { r.starve(longStall) }
func hiccupOfAnother(r *slowRun)     { r.hiccup(r.otherMachine()) }
func hiccupOfCoordinator(r *slowRun) { r.hiccup(r.coordinatorsMachine()) }
func nothingHappens(r *slowRun)      { r.pause(slowSpan) }
func anotherMachineDies(r *slowRun)  { r.loseMachine(r.otherMachine()) }
func coordinatorDies(r *slowRun)     { r.loseMachine(r.coordinatorsMachine()) }
func readTakesTwoSeconds(r *slowRun) { r.readAtACost(2 * time.Second) }
func readTakesTenSeconds(r *slowRun) { r.readAtACost(10 * time.Second) }

// hiccupWithSlowHandshakes lets each connection that is opened during a stall make it longer.
func hiccupWithSlowHandshakes(r *slowRun) {
	r.slowDownHandshakes()
	hiccupOfAnother(r)
}

// during returns the case in which an event happens soon after a slowness has begun.
func during(pool progressCase, begin slowness, event slowEvent) slowCase {
	return slowCase{pool, func(r *slowRun) {
		begin(r)
		r.pause(r.between(0, oneOf(r.failoverRun, 0, 3*time.Second)))
		event(r)
	}}
}

// slowCases returns the cases with one kind of slowness, by name.
func slowCases() map[string]slowCase {
	cases := map[string]slowCase{
		"fleet-starve-die-coordinator": during(slowFleet, starveBriefly, coordinatorDies),
		"fleet-calm-die-coordinator":   during(slowFleet, beCalm, coordinatorDies),
		"fleet-syncs":                  during(slowFleet, (*slowRun).slowDownSyncs, nothingHappens),
		"fleet-syncs-die":              during(slowFleet, (*slowRun).slowDownSyncs, anotherMachineDies),
		"fleet-syncs-die-coordinator":  during(slowFleet, (*slowRun).slowDownSyncs, coordinatorDies),
	}
	for name, pool := range map[string]progressCase{"fleet": slowFleet, "sole": slowSole} {
		cases[name+"-calm-die"] = during(pool, beCalm, anotherMachineDies)
		cases[name+"-starve"] = during(pool, starveBriefly, nothingHappens)
		cases[name+"-starve-die"] = during(pool, starveBriefly, anotherMachineDies)
		cases[name+"-starve-switch"] = during(pool, starveBriefly, (*slowRun).planFailover)
		cases[name+"-starve-long"] = during(pool, starveLong, nothingHappens)
		cases[name+"-hiccup"] = during(pool, hiccupOfAnother, nothingHappens)
		cases[name+"-hiccup-coordinator"] = during(pool, hiccupOfCoordinator, nothingHappens)
		cases[name+"-handshakes"] = during(pool, (*slowRun).slowDownHandshakes, nothingHappens)
		cases[name+"-handshakes-die"] = during(pool, (*slowRun).slowDownHandshakes, anotherMachineDies)
		cases[name+"-handshakes-hiccup"] = during(pool, hiccupWithSlowHandshakes, nothingHappens)
		cases[name+"-read-2s"] = during(pool, beCalm, readTakesTwoSeconds)
		cases[name+"-read-10s"] = during(pool, beCalm, readTakesTenSeconds)
	}
	return cases
}

func TestSlowStaysSlow(t *testing.T) {
	cases := slowCases()
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		t.Run(name, func(t *testing.T) {
			surveySlowness(t, tier.Seeds(5, 200), func(uint64) slowCase { return cases[name] })
		})
	}
}

// surveySlowness is like explore, but goes on after a failure, and logs the figures of all runs.
func surveySlowness(t *testing.T, n int, caseOf func(seed uint64) slowCase) {
	t.Helper()
	var mu sync.Mutex
	var all []slowFigures
	faults := map[uint64]error{}
	explore(t, n, func(seed uint64, trace io.Writer) error {
		var figures slowFigures
		err := guarded(func(seed uint64, trace io.Writer) (err error) {
			figures, err = runSlow(seed, trace, caseOf(seed))
			return err
		}, seed, trace)
		mu.Lock()
		defer mu.Unlock()
		if all = append(all, figures); err != nil {
			faults[seed] = err
		}
		return nil
	})
	t.Log(summaryOf(all))
	checkUsualFailover(t, failoversOf(all, false))
	if len(faults) == 0 {
		return
	}
	seeds := slices.Sorted(maps.Keys(faults))
	text := fmt.Sprintf("%d of %d seeds fail; to replay one: RINGMAIN_SEED=%d go test -run '^%s$' ./proxy/simtest",
		len(seeds), len(all), seeds[0], strings.ReplaceAll(t.Name(), "/", "$/^"))
	shown := map[string]int{} // by the kind of fault, so that a frequent one hides no other
	for _, seed := range seeds {
		cause, story, _ := strings.Cut(faults[seed].Error(), "\n")
		kind := digits.ReplaceAllString(cause[:min(len(cause), 60)], "")
		if shown[kind]++; shown[kind] > 5 {
			continue
		}
		if text += fmt.Sprintf("\nseed %d: %.200s", seed, cause); len(all) == 1 {
			text += "\n" + story
		}
	}
	t.Error(text)
}

// failoversOf returns the times of the failovers in the runs with a slow store, or in the others.
func failoversOf(all []slowFigures, hasSlowStore bool) (times pauses) {
	for _, f := range all {
		if f.failover > 0 && f.hasSlowStore == hasSlowStore {
			times = append(times, f.failover)
		}
	}
	return times
}

// checkUsualFailover demands usualSlowFailover, as far as the number of failovers allows a verdict.
func checkUsualFailover(t *testing.T, times pauses) {
	t.Helper()
	const enoughForMedian, enoughForMost = 5, 100
	if len(times) >= enoughForMedian && times.median() > usualSlowFailover || len(times) >= enoughForMost && times.percentile(90) > usualSlowFailover {
		t.Errorf("too many failovers take more than %v", usualSlowFailover)
	}
}

// summaryOf returns the sums and distributions of some runs' figures.
func summaryOf(all []slowFigures) string {
	sum := slowFigures{failed: map[string]int{}}
	var waits pauses
	for _, f := range all {
		sum.answered += f.answered
		sum.promotions += f.promotions
		sum.drops += f.drops
		sum.takeovers += f.takeovers
		sum.redials += f.redials
		for reply, n := range f.failed {
			sum.failed[reply] += n
		}
		waits = append(waits, f.longestWait)
	}
	text := fmt.Sprintf("%d runs: %d commands succeed, %d promotions, %d drops, %d new coordinators, %d dials\nlongest wait of a run: %s",
		len(all), sum.answered, sum.promotions, sum.drops, sum.takeovers, sum.redials, waits.distribution())
	if times := failoversOf(all, false); times != nil {
		usual := howMany(times, func(d time.Duration) bool { return d <= usualSlowFailover })
		text += fmt.Sprintf("\nfailover: %s; %d of %d within %v", times.distribution(), usual, len(times), usualSlowFailover)
	}
	if times := failoversOf(all, true); times != nil {
		text += "\nfailover with a slow store: " + times.distribution()
	}
	for _, reply := range slices.Sorted(maps.Keys(sum.failed)) {
		text += fmt.Sprintf("\n%d commands fail: %s", sum.failed[reply], reply)
	}
	return text
}

// distribution describes some pauses, of which there must be one.
func (p pauses) distribution() string {
	at := func(percent int) float64 { return p.percentile(percent).Seconds() }
	return fmt.Sprintf("least %.1f s, median %.1f s, 90 %% %.1f s, 99 %% %.1f s, most %.1f s", at(0), at(50), at(90), at(99), at(100))
}

// percentile returns the pause that a percentage of them do not exceed.
func (p pauses) percentile(percent int) time.Duration {
	return slices.Sorted(slices.Values(p))[(len(p)-1)*percent/100]
}
