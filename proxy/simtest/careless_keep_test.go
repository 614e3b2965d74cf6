package simtest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ringmain/internal/testkit/tier"
)

var (
	errNotKept  = errors.New("a server in moves.keep_data has lost keys, or has got the proof for a sweep")
	errRejoined = errors.New("a server that has left with its data is in use again")
)

// keepScene replaces the only server of a pool, which keeps its data, by three nodes. Then the operator goes back to the earlier file.
type keepScene struct {
	fleet bool
	// fault happens at a step of the move, see stepOf. It may be nil.
	step  string
	fault func(r *carelessRun)
}

var keepFaults = map[string]func(r *carelessRun){
	"a proxy is killed":      func(r *carelessRun) { r.killProxy() },
	"the old server crashes": func(r *carelessRun) { r.crash(r.disks[0], r.downtime()) },
	"a new server crashes":   func(r *carelessRun) { r.crash(r.disks[2], r.downtime()) },
	"the setting is removed": restartWithoutKeepData,
	"everything crashes": func(r *carelessRun) {
		for _, d := range r.own() {
			r.crash(d, r.downtime())
		}
		restartWithoutKeepData(r)
	},
}

func restartWithoutKeepData(r *carelessRun) {
	r.keepData = nil
	r.restartAll()
}

func (s keepScene) run(seed uint64, trace io.Writer) error {
	return runCarelessScript(seed, trace, carelessCase{fleet: s.fleet, size: 1, unrepaired: true}, func(r *carelessRun) error {
		old := r.disks[0]
		r.mutant.marks = func(r *carelessRun, d *disk) {
			if d == old && d.record.Leftovers {
				r.fail(errNotKept, "its marker is %s", d.record.text)
			}
		}
		hasFailed := s.fault == nil
		if !hasFailed {
			r.at(s.step, func() {
				hasFailed = true
				s.fault(r)
			})
			if s.step != "NOTE" {
				r.traps[0].skips = r.w.Rand().IntN(4)
			}
		}
		r.keepData = []string{old.Address()}
		r.moveTo(pick(r, []string{"a1", "x1"}), "b2", "c3")
		// In any move, a taker needs adopt if it restarts between the markers of the switch, and has not told that it saves its copies.
		missedSwitch := func() bool {
			return s.step == "SWITCH" && strings.Contains(r.messages(), "from before the latest move")
		}
		isDone := func() bool { return hasFailed && r.isRepaired() }
		if r.soon(90*time.Second, func() bool { return isDone() || missedSwitch() }); missedSwitch() {
			r.settleDown()
			r.pause(2 * time.Second)
			r.adopt(false)
		}
		if !r.soon(30*time.Second, isDone) {
			return fmt.Errorf("%w (the fault has happened: %v): %s", errStuck, hasFailed, r.messages())
		}
		if missing, err := r.eachKey(r.processes[0], carelessKeys, carelessKey, "$5\r\nfirst\r\n", "GET", ""); err != nil || missing != nil {
			return errors.Join(err, fmt.Errorf("%w: %q", errUnreadable, missing))
		}

		r.list("a0")
		restartWithoutKeepData(r)
		r.pause(15 * time.Second)
		if slices.ContainsFunc(r.deployed(), func(p *process) bool {
			return p.healthy() && nodeList(p.rerouter.Layout().WithKeys()).has(old.Address())
		}) {
			return errRejoined
		}
		if len(old.copies) != carelessKeys {
			return fmt.Errorf("%w: it has %d", errNotKept, len(old.copies))
		}
		return nil
	})
}

func TestServerKeepsItsDataWhateverCrashesDuringItsMove(t *testing.T) {
	steps := []string{"RECORD", "RESTORE", "SWITCH", "NOTE"}
	for name, fault := range keepFaults {
		t.Run(name, func(t *testing.T) {
			explore(t, tier.Seeds(8, 400), func(seed uint64, trace io.Writer) error {
				return keepScene{fleet: seed%2 == 0, step: steps[seed/2%4], fault: fault}.run(seed, trace)
			})
		})
	}
}
