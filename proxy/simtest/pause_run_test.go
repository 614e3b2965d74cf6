package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ringmain/internal/move"
	"ringmain/resp"
)

const (
	// writeInterval is the pause of a steadyWriter between a reply and its next write.
	writeInterval = 50 * time.Millisecond
	// maxMeasuredPause ends a measurement.
	maxMeasuredPause = time.Minute
	// pauseMoveRate and pauseMoveKeys make the copy and the sweep of a move last several seconds each.
	pauseMoveRate, pauseMoveKeys = 10, 200
	// A baseline needs medianSamples failovers for its median, and maxSamples to include the slowest way to notice a fault.
	medianSamples, maxSamples = 5, 64
)

// pauseCase is a measurement of how long some nodes acknowledge no write after their primaries have failed.
type pauseCase struct {
	pool    progressCase
	victims int // the number of nodes whose primaries fail
	fault   machineState
	// prepare brings about the situation in which they fail. It may be nil.
	prepare func(*pauseRun) error
}

// pauseRun plays a pauseCase with the default timeouts. It sees only what clients and operators see, and the audit checks all commands.
type pauseRun struct {
	*progressRun
	// other is a node that is no victim, or nil. If spare joins, it gets spare's key from other.
	other, spare *replicaGroup
}

// steadyWriter is a client that keeps writing one key.
type steadyWriter struct {
	acknowledged time.Duration // the time of the latest reply that is no error
	sent         time.Duration // when that write was sent
	longest      time.Duration // the longest wait for such a reply
}

// pauses are times without an acknowledged write.
type pauses []time.Duration

func (p pauses) median() time.Duration { return slices.Sorted(slices.Values(p))[len(p)/2] }

// measurePauses returns the longest pause of each victim from the fault on, through any of the proxies. It is at most about
// maxMeasuredPause. story has the faults.
func measurePauses(seed uint64, trace io.Writer, c pauseCase) (measured pauses, story string, err error) {
	c.pool.moveRate = pauseMoveRate
	r := &pauseRun{progressRun: newProgressRun(seed, trace, c.pool)}
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	victims := r.cast(c.victims)
	if !r.soon(time.Minute, r.isWhole) {
		return nil, "", cmp.Or(r.fault, errors.New("the pool does not start: "+r.describe()))
	}
	var writers []*steadyWriter
	for _, g := range victims {
		writers = append(writers, r.keepWriting(g)...)
	}
	r.pause(r.between(time.Second, 2*time.Second)) // any moment between two health checks
	if c.prepare != nil {
		err = c.prepare(r)
	}
	if err == nil {
		for _, g := range victims {
			r.strike(r.machineOf(g.primary()), c.fault)
		}
		for ofNode := range slices.Chunk(r.longestWaits(writers), len(r.processes)) {
			measured = append(measured, slices.Max(ofNode))
		}
	}
	return measured, strings.Join(r.story, "\n"), cmp.Or(r.fault, err)
}

// cast gives the nodes their parts, and keys that stay when spare joins. It returns n victims.
func (r *pauseRun) cast(n int) (victims []*replicaGroup) {
	r.spare, r.keys = r.groups[r.nodes], keyOfEachNode(r.groups)
	r.writes = make([][]*appended, len(r.keys))
	victims = r.listedGroups()
	if n < r.nodes {
		r.other = victims[placeOf(victims).Home(0, []byte(r.keys[r.spare.key])).Server]
		victims = slices.DeleteFunc(victims, func(g *replicaGroup) bool { return g == r.other })
	}
	r.w.Rand().Shuffle(len(victims), func(i, k int) { victims[i], victims[k] = victims[k], victims[i] })
	r.victim = victims[0]
	return victims[:n]
}

// keepWriting starts a writer of a node's key on each proxy.
func (r *pauseRun) keepWriting(g *replicaGroup) (writers []*steadyWriter) {
	for _, p := range r.processes {
		var done func(reply []byte)
		var sent time.Duration
		w := &steadyWriter{}
		c := &client{s: &r.scene, address: p.address(g.key), think: func() time.Duration { return r.between(0, writeInterval) }}
		c.next = func() (args []string) {
			sent = r.w.Now()
			args, done = r.command(p, g.key, true)
			return args
		}
		c.done = func(_ []string, reply []byte) {
			if done(reply); reply != nil && !resp.IsError(reply) {
				*w = steadyWriter{acknowledged: r.w.Now(), sent: sent, longest: max(w.longest, r.w.Now()-w.acknowledged)}
			}
		}
		c.start()
		writers = append(writers, w)
	}
	return writers
}

// longestWaits returns the longest wait of each writer from now on. It goes on for a second after all are served, in case that does not last.
func (r *pauseRun) longestWaits(writers []*steadyWriter) (waits pauses) {
	began := r.w.Now()
	for _, w := range writers {
		*w = steadyWriter{acknowledged: began}
	}
	awaitService := func() {
		since := r.w.Now()
		r.soon(began+maxMeasuredPause-since, func() bool {
			return !slices.ContainsFunc(writers, func(w *steadyWriter) bool { return w.sent <= since })
		})
	}
	awaitService()
	r.pause(time.Second)
	awaitService()
	for _, w := range writers {
		waits = append(waits, max(w.longest, r.w.Now()-w.acknowledged))
	}
	return waits
}

// beginMove fills the pool, adds spare to all files, and returns as the move enters a phase.
func (r *pauseRun) beginMove(phase move.Phase) error {
	if _, err := r.eachKey(r.witness, pauseMoveKeys, func(i int) string { return fmt.Sprint("filler", i) }, ":1\r\n", "INCR", ""); err != nil {
		return err
	}
	r.note("node %s joins", r.spare.name)
	r.moves = true
	r.spare.listed = r.spare.servers[:r.replicas+1]
	r.reloadAll()
	if !r.reaches(phase, time.Minute) {
		return fmt.Errorf("the move does not get to the phase %s: %s", phase, r.describe())
	}
	return nil
}

// reaches lets time pass until the move is in a phase, however short, and reports whether it gets there within limit.
func (r *pauseRun) reaches(phase move.Phase, limit time.Duration) bool {
	isThere := func() bool {
		return slices.ContainsFunc(r.processes, func(p *process) bool { s := p.rerouter.Move(); return s != nil && s.Phase == phase })
	}
	if r.w.RunUntil(isThere, limit); !isThere() {
		return false
	}
	r.note("the move is %s", phase)
	return true
}

// baseline samples the failover of a single node in a small, idle pool. One sample would not do: the time to notice a silent primary varies
// by more than a second with the moment of the next probe, and among many nodes, one is always unlucky.
type baseline struct {
	single pauseCase

	mu      sync.Mutex
	samples pauses
}

// newBaseline returns the baseline for the proxies of a pool.
func newBaseline(pool progressCase, fault machineState) *baseline {
	pool.nodes = 3
	return &baseline{single: pauseCase{pool: pool, victims: 1, fault: fault}}
}

// measure returns the median and the slowest single failover. To save time, it stops sampling once the slowest has reached enough.
func (b *baseline) measure(enough time.Duration) (median, slowest time.Duration, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.samples) < medianSamples || len(b.samples) < maxSamples && slices.Max(b.samples) < enough {
		measured, story, err := measurePauses(uint64(len(b.samples)+1), nil, b.single)
		if err == nil && measured[0] > fleetFailoverTime {
			err = fmt.Errorf("%w for %v", errStalled, measured[0])
		}
		if err != nil {
			return 0, 0, fmt.Errorf("a single failover: %w\n%s", err, story)
		}
		b.samples = append(b.samples, measured[0])
	}
	return b.samples[:medianSamples].median(), slices.Max(b.samples), nil
}

// explorePauses demands for n seeds that the slowest failover in c exceeds that of the baseline by at most margin. With several victims,
// it demands the same of the medians.
func explorePauses(t *testing.T, n int, c pauseCase, b *baseline, margin time.Duration) {
	t.Helper()
	explore(t, n, func(seed uint64, trace io.Writer) error {
		measured, story, err := measurePauses(seed, trace, c)
		if err != nil {
			return fmt.Errorf("%w\n%s", err, story)
		}
		median, slowest := measured.median(), slices.Max(measured)
		singleMedian, singleSlowest, err := b.measure(slowest - margin)
		if err != nil {
			return err
		}
		figures := fmt.Sprintf("median %.2f s, slowest %.2f s; single failovers: median %.2f s, slowest %.2f s",
			median.Seconds(), slowest.Seconds(), singleMedian.Seconds(), singleSlowest.Seconds())
		if slowest > singleSlowest+margin || c.victims > 1 && median > singleMedian+margin {
			return fmt.Errorf("a failover is delayed by more than %v: %s\n%s", margin, figures, story)
		}
		t.Logf("seed %d: %s", seed, figures)
		return nil
	})
}
