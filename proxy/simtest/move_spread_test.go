package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// spreads has the values of the setting spread among which the operator chooses. The keys are k0 to k7, and cold0 to cold15.
var spreads = []string{"", "[]", "[k]", "[cold]", "[k1, k2, k3, cold1]", "[k, cold]"}

// changeSpread gives the file another value of spread.
func (r *moveRun) changeSpread() {
	for before := r.spread; r.spread == before; {
		r.spread = spreads[r.w.Rand().IntN(len(spreads))]
	}
}

var errAnchorMoved = errors.New("the keys that are not spread have left a node that still has keys")

// watchAnchor compares the layout of the first process with that at the previous call. A cache, or a pool that has lost data, may begin anew.
func (r *moveRun) watchAnchor() {
	if !r.durable || !r.lossless || !r.processes[0].serves || !r.usesAServer() {
		return
	}
	was, is := r.watched, r.processes[0].rerouter.Layout()
	r.watched = is
	if was.Hashing != is.Hashing {
		r.respread++
	}
	slot := state.Find(is.Servers, was.AnchorName())
	if slot >= 0 && is.HasKeys(slot) && is.Spread != "" && is.AnchorSlot() != slot {
		r.failed = cmp.Or(r.failed, fmt.Errorf("%w: %+v has followed %+v", errAnchorMoved, is, was))
	}
}

func TestSpreadChangesWithoutOldValuesAndDurablePoolsLoseNoKey(t *testing.T) {
	var restored, respread atomic.Int64
	n := costlySeeds(60, 10_000)
	explore(t, n, func(seed uint64, trace io.Writer) error {
		c := caseOf(seed)
		c.spreads = true
		r, err := runMoves(seed, trace, c)
		restored.Add(int64(r.restored))
		respread.Add(int64(r.respread))
		return err
	})
	t.Logf("%d keys were copied, and durable pools got another spread %d times", restored.Load(), respread.Load())
	if _, _, replay := oneSeed(t); !replay && (restored.Load() < int64(5*n) || respread.Load() < int64(n/4)) {
		t.Error("the runs have too few moves to prove anything")
	}
}

// anchorScene drains the anchor of a durable pool and undrains it, so that the first node is no longer the anchor. Then all proxies
// restart, and a node joins.
type anchorScene struct{ fleet bool }

func (s anchorScene) run(seed uint64, trace io.Writer) error {
	r := newMoveRun(seed, trace, moveCase{fleet: s.fleet, durable: true})
	defer r.killProcesses()
	r.calm = false // because of the restarts
	reload := func(nodes int) func() {
		return func() {
			r.spread, r.listed = "[k1]", r.servers[:nodes:nodes]
			for _, p := range r.processes {
				p.file = r.file(r.listed)
				p.reload()
			}
		}
	}
	drain := func() {
		r.operate(func(ctx context.Context, to rerouting.Rerouter) error { return to.Drain(ctx, to.Slot("a")) })
		r.await(func() bool { return r.processes[0].rerouter.Layout().Vacated != nil })
	}
	restart := func() {
		for _, p := range r.processes {
			r.restart(p, 10*time.Millisecond)
		}
	}
	if err := r.beginLoad(); err != nil {
		return err
	}
	for _, step := range []func(){reload(3), drain, restart, reload(4)} {
		step()
		r.run(100 * time.Millisecond)
		if !r.await(func() bool { return r.settled(true) }) || r.failed != nil {
			return cmp.Or(r.failed, r.history.Check(), fmt.Errorf("%w: %s", errNoProgress, r.describe()))
		}
	}
	if anchor := r.processes[0].rerouter.Layout().AnchorName(); anchor == "a" {
		return fmt.Errorf("%w: they are back on the first node", errAnchorMoved)
	}
	return r.settleAndCheck()
}

func TestAnchorStaysAfterAnUndrainARestartAndAJoin(t *testing.T) {
	explore(t, 4, func(seed uint64, trace io.Writer) error { return anchorScene{fleet: seed%2 == 0}.run(seed, trace) })
}
