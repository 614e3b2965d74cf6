package integration

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/move"
	"ringmain/internal/testkit/tier"
)

// The proxies are upgraded one at a time while the release is copying keys.
func TestReleasedFleetOrSoleProxyIsUpgradedUnderLoadInTheMiddleOfAMove(t *testing.T) {
	tier.Long(t)
	tier.Needs(t, tier.Turn)
	t.Parallel()
	released := buildRelease(t, release080)
	for _, kind := range []string{"sole", "fleet"} {
		t.Run(kind, func(t *testing.T) {
			inBothModes(t, func(t *testing.T, mode string) {
				roles := []option{soleProxy}
				if kind == "fleet" {
					tier.Variant(t, "the same with a fleet")
					raft := newRaftMembers(t, 3)
					roles = []option{raft.inFleet, raft.inFleet, raft.inFleet, inFleet(nil)}
				}
				upgradeDuringMove(t, released, mode, roles)
			})
		})
	}
}

func upgradeDuringMove(t *testing.T, released, mode string, roles []option) {
	list := startRedis(t, 4)
	before, after := nodesAt(list[:3]...), nodesAt(list...)
	p := startManagedWith(t, released, mode, roles, before, nil)
	p.uses(before)
	storePlain(t, p.Addr())
	load := loadThrough(t, p.proxies)
	load.Begin()

	settings := []string{"moves: {rate: 5, " + patientPause + "}"} // so the move takes minutes
	p.write(after, settings...)
	for _, d := range p.proxies {
		d.hangUp()
	}
	p.await("the release copies keys", p.copies)
	for _, d := range p.proxies {
		d.restart()
	}
	p.await("the move is complete", func() bool {
		for _, d := range p.proxies { // a new coordinator begins the move again, at the rate in its file
			if out, err := d.run("move", "main", "--rate", "0"); err != nil && strings.Contains(out+err.Error(), "without a response") {
				t.Fatal(out, err)
			}
		}
		listed, _ := p.serversOf("main")
		return slices.Equal(slices.Sorted(slices.Values(listed)), after)
	})
	p.uses(after)

	load.End()
	succeed(t, load.Read(testTimeout))
	checkLedger(t, load)
	if n := load.Forgotten.Load(); n > 0 {
		t.Errorf("%d reads found a key missing", n)
	}
	for _, d := range p.proxies {
		if n := countPlain(t, d.Addr()); n != plainKeys {
			t.Errorf("%d of %d keys are left", n, plainKeys)
		}
	}
}

// copies reports whether one of the proxies is copying keys.
func (p *managedPool) copies() bool {
	return slices.ContainsFunc(p.proxies, func(d *deployed) bool {
		s := d.http.poolState(p.t).Move
		return s != nil && s.Phase == move.Copying && s.Copied > 0
	})
}
