package simtest

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/testkit/tier"
)

// A later release has stored the plan, but died before it has written the notices.
func TestNoMemberTakesOverAPlanInALaterFormat(t *testing.T) {
	r := newPoolRun(1, nil, true, poolMutant{})
	defer func() {
		for _, p := range r.processes {
			p.kill()
		}
	}()
	if !r.await(r.healthy) {
		t.Fatal("the pool does not start")
	}
	r.run(time.Second)
	later := strings.Replace(r.store.texts["plan/main"], fmt.Sprintf(`"format":%d,`, state.RosterFormat), fmt.Sprintf(`"format":%d,`, state.Format+1), 1)
	if later == r.store.texts["plan/main"] {
		t.Fatalf("the plan states no format: %s", later)
	}
	for _, p := range r.processes {
		r.restart(p, 10*time.Millisecond)
	}
	r.store.texts["plan/main"] = later
	r.store.revisions["plan/main"]++
	r.run(6 * time.Second)
	if now := r.store.texts["plan/main"]; now != later {
		t.Errorf("the plan is replaced by %s", now)
	}
}

var errEarlierFormat = errors.New("a new pool has an earlier format, although no proxy needs that")

// runFoundingInDoubt starts a new fleet. From the coordinator's nth CLIENT LIST on, which the seed chooses, each one breaks its connection
// for a second.
func runFoundingInDoubt(seed uint64, trace io.Writer) error {
	const lists = 8 // more than a start sends
	asked, until := uint64(0), time.Duration(0)
	breaks := func(c *wire, request []string, reply []byte) {
		if c.kind == forControl && is(request, "CLIENT", "LIST") {
			if asked++; asked == 1+seed%lists {
				until = c.r.w.Now() + time.Second
			}
			if c.r.w.Now() < until {
				c.Abort()
				return
			}
		}
		c.Handler.Data(reply)
	}
	pool := progressCase{members: 1, nodes: 1, mutant: failoverMutant{gets: breaks}}
	return progressScene{pool, func(r *progressRun, _ bool) {
		if p, err := state.DecodePlan(r.store.texts["plan/main"]); err != nil || p.Format < state.CountingFormat {
			r.fail(errEarlierFormat, "the plan is %.40s", r.store.texts["plan/main"])
		}
		r.isOver = true
	}}.run(seed, trace)
}

func TestUnansweredQuestionDoesNotDecideTheFormatOfANewFleet(t *testing.T) {
	explore(t, max(8, tier.Seeds(8, 200)), runFoundingInDoubt)
}
