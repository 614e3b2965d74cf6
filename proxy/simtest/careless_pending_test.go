package simtest

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"ringmain/internal/topology"
)

var errPendingDeleted = errors.New("clean deletes strays that rehome was asked for")

// cleanAfterHomeReturns asks for strays while their home is out. Then the home returns, the proxies restart, and the operator cleans.
func cleanAfterHomeReturns(r *carelessRun) error {
	a, b := r.disks[0], r.disks[1]
	before := r.backUp()
	r.moveTo("a0", "b1")
	r.load(a, before[0], 0)
	if err := r.expect("shows strays"); err != nil {
		return err
	}
	r.load(b, &dump{}, 5*time.Second)
	if err := r.expect(b.Address()); err != nil {
		return err
	}
	if err := r.tendAndWait(topology.StrayOrder{}); !errors.Is(err, errHomeIsOut) {
		return fmt.Errorf("rehome must leave waiting strays, but its result is %v", err)
	}
	r.soon(15*time.Second, r.healthy)
	r.settleDown()
	r.restartAs(false, "a0", "b1")
	if err := r.tendAndWait(topology.StrayOrder{Delete: true}); !isThrough(err) {
		return err
	}
	if len(a.keys()) != carelessKeys {
		return fmt.Errorf("%w: node a has %q", errPendingDeleted, a.keys())
	}
	return nil
}

var pendingWords = regexp.MustCompile(` to=[0-9a-f,]+`)

// forgetsPending takes the pending strays from the markers that a controller reads.
func forgetsPending(_ *carelessRun, _ *disk, request []string, text string) string {
	if asksForMarker(request) && !strings.Contains(text, " awaited=") {
		return pendingWords.ReplaceAllString(text, "")
	}
	return text
}

func TestCleanSparesStraysWhoseHomeHasReturnedSinceRehome(t *testing.T) {
	play(t, carelessCase{size: 1}, cleanAfterHomeReturns)
	_, err := firstFailure(10, func(seed uint64, trace io.Writer) error {
		c := carelessCase{size: 1, unrepaired: true, mutant: carelessMutant{alters: forgetsPending}}
		return runCarelessScript(seed, trace, c, cleanAfterHomeReturns)
	})
	if !errors.Is(err, errPendingDeleted) {
		t.Errorf("the mutant is not found: %v", err)
	}
}
