package simtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/topology"
)

// This file has the scenes about which misplaced keys count as strays, and which of them may be deleted.

// keys returns the names of the clients' keys on a server, sorted.
func (d *disk) keys() []string { return slices.Sorted(maps.Keys(d.copies)) }

// Node a is restored from the time when it had all keys. Its strays for b are conflicts, and those for c wait for their dead home.
func TestCleanDeletesConflictsAndSparesStraysThatWaitForADeadNode(t *testing.T) {
	play(t, carelessCase{size: 1}, func(r *carelessRun) error {
		a, b, c := r.disks[0], r.disks[1], r.disks[2]
		before := r.backUp()
		r.moveTo("a0", "b1", "c2")
		if _, err := r.eachKey(r.processes[0], carelessKeys, carelessKey, "+OK\r\n", "SET", "", "second"); err != nil {
			return err
		}
		own, conflicts, waiting := a.keys(), b.keys(), c.keys()
		r.load(a, before[0], 0)
		if err := r.expect("shows strays"); err != nil {
			return err
		}
		r.load(c, &dump{}, 5*time.Second)
		if err := r.expect(c.Address()); err != nil {
			return err
		}
		if err := r.tendAndWait(topology.StrayOrder{}); !errors.Is(err, errHomeIsOut) || r.tended.Conflicts == 0 {
			return fmt.Errorf("rehome must leave conflicts and waiting strays, but its result is %+v, %v", r.tended, err)
		}

		var shown []api.Copies
		err := r.orderAndWait(&r.cleaned, "clean", func(ctx context.Context, p *process) (err error) {
			shown, err = p.pools.CleanStrays(ctx, "main", true)
			return err
		})
		want := slices.Sorted(slices.Values(slices.Concat(own, waiting)))
		switch {
		case err != nil:
			return err
		case !slices.Equal(a.keys(), want):
			return fmt.Errorf("after clean, node a has %q, want %q", a.keys(), want)
		case shown[0].Keys != len(conflicts) || shown[0].Waiting != len(waiting):
			return fmt.Errorf("clean has deleted %d keys and spared %d, but shows %+v", len(conflicts), len(waiting), shown[0])
		}
		r.soon(5*time.Second, func() bool { return !c.down })
		return nil
	})
}

// The retired server comes back as it was before its sweep. Its marker proves that its keys are leftovers. They are so many that
// their deletion lasts until the next move is about to copy.
func TestServerThatHasMissedItsSweepJoinsAgainWithoutStrays(t *testing.T) {
	play(t, carelessCase{size: 2}, func(r *carelessRun) error {
		b := r.disks[1]
		filler := func(i int) string { return fmt.Sprint("filler", i) }
		if _, err := r.eachKey(r.processes[0], 400, filler, "+OK\r\n", "SET", "", "1"); err != nil {
			return err
		}
		var unswept *dump
		r.mutant.marks = func(r *carelessRun, d *disk) {
			if d == b && d.record.Leftovers && d.record.Phase == "" && unswept == nil {
				d.after = func() { unswept = d.dump(r.w.Now()) }
			}
		}
		r.moveTo("a0")
		if unswept == nil || len(unswept.copies) == 0 {
			return errors.New("no dump is from before the sweep")
		}
		r.load(b, unswept, 0)
		r.pause(time.Millisecond)
		r.moveTo("a0", "b1")
		return r.expectRepaired()
	})
}
