package simtest

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/state"
)

// In the runs of this file, replicas skip commands. They echo and advance their offsets all the same.

const skippedCommands = "skipped commands"

// skipNext makes a server skip the next change of a client's key for which may returns true.
func (r *failoverRun) skipNext(s *groupServer, may func() bool) (end func()) {
	s.Skips = func(key string) bool {
		if !slices.Contains(serverTags(), key) || !may() {
			return false
		}
		r.w.Logf(s.Address(), "skips a change of %s", key)
		r.counts[skippedCommands]++
		s.Skips = nil
		r.chaos.After(0, func() {
			r.reviewCopies(s.group)
			r.spring("SKIP", s)
		})
		return true
	}
	return func() { s.Skips = nil }
}

var (
	skip = mishap{"skip a command", func(r *failoverRun, s *groupServer) func() {
		if others := s.group.others(); s == s.group.primary() && len(others) > 0 {
			s = oneOf(r, others...)
		}
		return r.skipNext(s, func() bool { return s.Databases < r.serverAt(s.Primary()).Databases })
	}}
	resetStats = mishap{"reset the statistics", func(r *failoverRun, s *groupServer) func() {
		if !s.down && r.minCopies == 1 { // otherwise, the replica stays until an operator restarts it
			s.ResetStats()
			s.wasReset = true
			r.reviewCopies(s.group)
		}
		return func() {}
	}}
)

var forcedSkipper = exempt("an operator has forced a primary on the node of a server that has skipped a command",
	"docs/guarantees.md", forcedFailoverLosesWrites)

// checkNoSkipperLeads checks that only an operator makes a server the primary that has skipped a command.
func (r *failoverRun) checkNoSkipperLeads(g *replicaGroup, record *state.Replication) {
	s := g.process(record.Primary)
	if s == nil || s.Primary() != "" || !s.HasSkipped() {
		return
	}
	if !forcedSkipper.when(g.forced) {
		r.fail(errLostWrite, "the primary at %s has skipped a command: %+v", s.Address(), *record)
	}
	s.ForgetSkips()
}

// afterASkip returns a play in which a replica skips a command, and then gets the turn before any controller can look.
func afterASkip(then func(r *failoverRun, skipper *groupServer)) func(*failoverRun) {
	return func(r *failoverRun) {
		s := r.victim.others()[0]
		r.busily(1500 * time.Millisecond)
		defer r.skipNext(s, func() bool { return true })()
		r.hurry(time.Second)
		r.until(s.HasSkipped)
		r.run(5 * time.Millisecond) // for the acknowledgement
		then(r, s)
	}
}

// crashPrimary lets the primary be away for long enough to be replaced.
func crashPrimary(r *failoverRun, _ *groupServer) {
	s := r.victim.primary()
	defer r.crashTo(s, s.Snapshot(), false)()
	r.busily(r.slowness() * time.Second)
}

func isUnequal(c *failoverCase) { c.unequal = true }

var (
	// In these two, nothing shows beforehand that the replica can skip.
	skipThenCrash = failoverScene{play: afterASkip(crashPrimary)}
	skipAlone     = failoverScene{play: afterASkip(func(r *failoverRun, _ *groupServer) { r.busily(time.Second) })}

	skipThenReset = failoverScene{needs: isUnequal, play: afterASkip(func(r *failoverRun, s *groupServer) {
		resetStats.begin(r, s)
		crashPrimary(r, s)
	})}
	// skipThenUnseenReset lets the statistics grow back while no controller runs.
	skipThenUnseenReset = failoverScene{needs: isUnequal, play: afterASkip(func(r *failoverRun, s *groupServer) {
		defer r.begin(killDecider, s)()
		resetStats.begin(r, s)
		pings := 0
		c := &client{s: &r.scene, address: s.Address(), think: func() time.Duration { return 0 }, done: func([]string, []byte) { pings++ }}
		c.next = func() []string {
			if pings == 500 {
				return nil
			}
			return []string{"PING"}
		}
		c.start()
		r.soon(patience, allEnded([]*client{c}))
	})}
	// skipThenResume restarts the replica with a saved role, so that it continues its stream by itself.
	skipThenResume = failoverScene{needs: isUnequal, play: afterASkip(func(r *failoverRun, s *groupServer) {
		s.SaveSettings()
		r.crashTo(s, s.Snapshot(), false)()
		r.busily(time.Second)
	})}
	skipOnAReader = failoverScene{
		needs: func(c *failoverCase) {
			c.unequal = true
			c.reads = "replica"
		},
		play: skipAlone.play,
	}
)

// overlooks returns a mutant whose controller does not see the fields of INFO that match a pattern.
func overlooks(fields string) func() failoverMutant {
	line := regexp.MustCompile("(" + fields + "):.*\n")
	return misreads(forControl, func(_ *wire, _ *state.Replication, info string) string { return line.ReplaceAllString(info, "") })
}

// blamesAModule lets each skipped command pass for one of a module that all servers have, and that the primary has refused, too.
func blamesAModule(c *wire, _ *state.Replication, info string) string {
	const lines = "module:name=m,ver=1,api=1\r\ncmdstat_m.add:calls=%d,rejected_calls=0,failed_calls=%[1]d\r\n"
	return info + fmt.Sprintf(lines, c.r.counts[skippedCommands])
}

func skipHunts() []failoverHunt {
	const sole, fleet = false, true
	comparesNothing := omits("CONFIG", "GET")
	return []failoverHunt{
		{"skipped commands are not counted", overlooks("unexpected_error_replies"), fleet, skipThenCrash, nil, errLostWrite},
		{"a reset goes unnoticed", overlooks("total_commands_processed|cmdstat_config.resetstat"), sole, skipThenReset, nil, errLostWrite},
		{"only a lower count shows a reset", overlooks("cmdstat_config.resetstat"), sole, skipThenUnseenReset, nil, errNoProgress},
		{"a partial resync closes a gap", omits("REPLICAOF", "NO"), sole, skipAlone, nil, errNoProgress},
		{"a restart closes a gap", comparesNothing, sole, skipThenResume, nil, errNoProgress},
		{"any error is a refused command of a module", misreads(forControl, blamesAModule), sole, skipAlone, nil, errNoProgress},
		{"a weaker replica answers reads", comparesNothing, sole, skipOnAReader, nil, errOldValue},
	}
}

func TestScenesWithASkippedCommandServeNoOldValue(t *testing.T) {
	var cases []failoverCase
	for _, h := range skipHunts() {
		for _, h.fleet = range []bool{false, true} {
			cases = append(cases, h.runs())
		}
	}
	explore(t, len(cases)*max(1, failoverSeeds(3, 50)), func(seed uint64, trace io.Writer) error {
		_, err := runFailover(seed, trace, cases[int(seed)%len(cases)])
		return err
	})
}

func TestReplicasThatSkipCommandsAtAnyMomentServeNoOldValue(t *testing.T) {
	var skipped atomic.Int64
	seeds := costlySeeds(150, 6_000)
	explore(t, seeds, func(seed uint64, trace io.Writer) error {
		c := failoverCaseOf(seed, seed%4 == 0)
		c.unequal = true
		c.savesUsers = false
		c.play = func(r *failoverRun) error {
			r.snares = append(r.snares, &snare{step: "SKIP", does: oneOf(r, crash, switchOver, resetStats, r.anyMishap())})
			r.inflict(skip, r.victim.primary())
			if seed%7 == 0 {
				return stormWith(editNodes)(r)
			}
			return r.storm()
		}
		r, err := runFailover(seed, trace, c)
		skipped.Add(int64(r.counts[skippedCommands]))
		return err
	})
	t.Logf("%d %s", skipped.Load(), skippedCommands)
	if _, _, replay := oneSeed(t); !replay && skipped.Load() < int64(seeds/4) {
		t.Errorf("%d skipped commands in %d runs are too few to prove anything", skipped.Load(), seeds)
	}
}
