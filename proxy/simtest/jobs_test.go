package simtest

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/resp"
)

// losingPops returns a network that loses a fifth of the replies to pops, whatever they say, until the function stop is called. It
// calls lose in place of passing such a reply on.
func losingPops(lose func(c *wire, reply []byte)) (network failoverMutant, stop func()) {
	stopped := false
	network.gets = func(c *wire, request []string, reply []byte) {
		if !stopped && (is(request, "BLPOP") || is(request, "BLMOVE")) && c.r.w.Rand().IntN(5) == 0 {
			lose(c, reply)
		} else {
			c.Handler.Data(reply)
		}
	}
	return network, func() { stopped = true }
}

// breakWithin breaks the connection before, within or right after a reply.
func breakWithin(c *wire, reply []byte) {
	c.Handler.Data(reply[:oneOf(c.r, 0, c.r.w.Rand().IntN(len(reply)), len(reply))])
	c.Handler.HalfClosed()
}

// assumeNothingTaken is the mutant of breakWithin: the proxy takes a missing reply for proof, and repeats the pop.
func assumeNothingTaken(c *wire, _ []byte) {
	c.Handler.Data(resp.AppendNullArray(nil, 2))
	c.Handler.HalfClosed()
}

// jobCaseOf returns the pool for a seed. Fleets are rarer, because their runs take longer.
func jobCaseOf(seed uint64) failoverCase {
	c := failoverCaseOf(seed, seed%5 == 0)
	return failoverCase{proxies: c.proxies, members: c.members, nodes: c.nodes, replicas: c.replicas, reads: c.reads, request: c.request, minCopies: c.minCopies}
}

// runLosingPops loses replies to pops during failovers, planned switches and moves.
func runLosingPops(seed uint64, trace io.Writer, lose func(*wire, []byte)) (*failoverRun, error) {
	c := jobCaseOf(seed)
	network, stop := losingPops(lose)
	c.mutant = network
	c.play = withJobs(func(r *jobRun) error {
		defer stop()
		failOver := func(r *failoverRun) error {
			return r.outlast(oneOf(r, crash, crashAhead, hang, isolate), r.victim.primary())
		}
		return oneOf(r.failoverRun, failOver, (*failoverRun).storm, stormWith(switchOver), stormWith(editNodes))(r.failoverRun)
	})
	return runFailover(seed, trace, c)
}

func TestNoJobVanishesWithoutAFailedPop(t *testing.T) {
	var explained atomic.Int64
	seeds := max(8, failoverSeeds(110, 4000))
	explore(t, seeds, func(seed uint64, trace io.Writer) error {
		r, err := runLosingPops(seed, trace, breakWithin)
		explained.Add(int64(r.counts["explained losses"]))
		return err
	})
	if _, _, replay := oneSeed(t); !replay && explained.Load() < int64(seeds) {
		t.Errorf("%d lost jobs in %d runs are too few to prove anything", explained.Load(), seeds)
	}
}

func TestAProxyThatRepeatsAPopWithoutProofIsCaught(t *testing.T) {
	const within = 10
	_, err := firstFailure(within, func(seed uint64, trace io.Writer) error {
		_, err := runLosingPops(seed, trace, assumeNothingTaken)
		return err
	})
	if !errors.Is(err, errVanishedJob) {
		t.Fatalf("in %d seeds: %v", within, err)
	}
}

func TestPlannedChangesDisturbNoWorker(t *testing.T) {
	announceStop := mishap{"announced stop", func(r *failoverRun, s *groupServer) func() {
		r.stopWhenOut(s)
		return func() {}
	}}
	editReads := mishap{"reload of reads and timeouts", func(r *failoverRun, _ *groupServer) func() {
		r.reads, r.readsLast = oneOf(r, "primary", "replica", "any"), false
		r.request *= 2
		r.reloadAll()
		return func() {}
	}}
	explore(t, max(6, failoverSeeds(80, 2000)), func(seed uint64, trace io.Writer) error {
		c := jobCaseOf(seed)
		handsOver(&c)
		c.play = withJobs(func(r *jobRun) error {
			r.begin(oneOf(r.failoverRun, switchOver, editNodes, editReplicas, editReads, announceStop), r.victim.primary())()
			r.pause(r.slowness() * 500 * time.Millisecond)
			return nil
		})
		r, err := runFailover(seed, trace, c)
		if failed, wrong := r.counts["failed pops"], r.counts["nulls in spite of a job"]; err == nil && failed+wrong > 0 {
			return fmt.Errorf("%d pops fail, and %d miss a queued job", failed, wrong)
		}
		return err
	})
}
