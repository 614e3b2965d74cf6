package fleet

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

func TestPollsAreRarerInLargeFleetsAndEndInALongOutage(t *testing.T) {
	const began = time.Hour
	for _, c := range []struct {
		what              string
		servers, standbys int
		after, want       time.Duration
	}{
		{"at first", 3, 27, 0, pollInterval},
		{"when a hang is decided", 3, 27, 3 * time.Second, pollInterval},
		{"many servers", 100, 0, 0, 100 * time.Millisecond},
		{"many sidecars", 3, 1000, 0, 200 * time.Millisecond},
		{"a long outage", 3, 0, 7 * time.Second, 125 * time.Millisecond},
		{"a very long outage", 3, 0, 11 * time.Second, pace.Never},
	} {
		s, p := polls{}, &state.Plan{}
		s.next(p, c.servers, c.standbys, began)
		if got := s.next(p, c.servers, c.standbys, began+c.after); got != c.want {
			t.Errorf("%s: the pause is %v, want %v", c.what, got, c.want)
		}
		if s.next(&state.Plan{}, 3, 0, began+c.after) != pollInterval || s.next(nil, 3, 0, began+c.after) != pace.Never {
			t.Errorf("%s: polls do not begin anew with the next plan, or do not end", c.what)
		}
	}
}

func TestPollsSkipServersThatOweAnAnswer(t *testing.T) {
	var s polls
	heard := hearings{"a": {}, "b": {}, "silent": {open: []time.Duration{time.Second}}}
	if got := s.begin(heard, time.Hour); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("the first poll goes to %v", got)
	}
	delete(s.pending, "b")
	if got := s.begin(heard, time.Hour+pollInterval); !slices.Equal(got, []string{"b"}) {
		t.Errorf("the second poll goes to %v", got)
	}
	if silence := heard.silenceOf("a", 2*time.Hour); silence != 0 {
		t.Errorf("a poll counts as a silence of %v", silence)
	}
}

// stoppedClock is a pace.World whose clock only the test moves.
type stoppedClock struct {
	pace.Real
	now time.Duration
}

func (c *stoppedClock) Clock() time.Duration { return c.now }

// trustingPool notes the calls of Trust.
type trustingPool struct {
	poolFile
	trusted []int
}

func (p *trustingPool) Trust(slot int) { p.trusted = append(p.trusted, slot) }

func TestVotesFromBeforeAReturnDoNotTakeTheServerOutAgain(t *testing.T) {
	refuses := state.Condition{Code: state.RefusesConnections}
	planWith := func(runID, down string) *state.Plan {
		return &state.Plan{Servers: []state.Planned{{RunID: runID, Down: down}, {RunID: "other"}}}
	}
	returning := planWith("old", "is out")
	returning.Change = &state.Change{Next: planWith("new", "").Servers}
	for what, plans := range map[string][2]*state.Plan{
		"announced":         {planWith("old", "is out"), returning},
		"complete":          {planWith("old", "is out"), planWith("old", "")},
		"missed its outage": {planWith("old", ""), planWith("new", "")},
	} {
		clock, pool := &stoppedClock{now: time.Hour}, &trustingPool{}
		f := &Fleet{world: clock, host: pool, refuge: 1, vigil: coordination.NewVigil(fleetPermit, false), planConns: &planConns{}}
		f.down, f.agreed = map[int]state.Condition{0: refuses, 1: refuses}, map[int]state.Condition{0: refuses, 1: refuses}
		f.trustReturns(plans[0], plans[1])
		if own := f.ownFindings(); len(own) != 1 || own[1] != refuses || !slices.Equal(pool.trusted, []int{0}) {
			t.Errorf("%s: the findings are %v, and %v are trusted", what, own, pool.trusted)
		}
		if !f.told[0].IsZero() || f.told[1] != refuses {
			t.Errorf("%s: old votes count: %v", what, f.told)
		}
		if f.HealthChanged(t.Context(), 0, refuses); f.told[0] != refuses {
			t.Errorf("%s: a new failure does not count", what)
		}
		f.HealthChanged(t.Context(), 0, state.Condition{})
		if clock.now += fleetPermit; f.verdicts()[0] != refuses {
			t.Errorf("%s: the coordinator overrules the others for good", what)
		}
	}
}

func TestDurablePoolDoesNotRefuseARestartedServerForItsFormerProcess(t *testing.T) {
	refuses, silent := state.Condition{Code: state.RefusesConnections}, state.Condition{Code: state.NoAnswer}
	before := &state.Plan{Servers: make([]state.Planned, 1)}
	before.Servers[0].Address, before.Servers[0].RunID, before.Servers[0].Down = "a:1", "old", "is out"
	for what, c := range map[string]struct {
		address, down string
		finding       state.Condition
		stays         bool
	}{
		"a restart":     {"a:1", "", refuses, false},
		"still out":     {"a:1", "is out", refuses, true},
		"a failover":    {"b:1", "", refuses, true},
		"an own outage": {"a:1", "", silent, true},
	} {
		next, pool := &state.Plan{Servers: make([]state.Planned, 1)}, &trustingPool{}
		next.Servers[0].Address, next.Servers[0].RunID, next.Servers[0].Down = c.address, "new", c.down
		f := &Fleet{world: &stoppedClock{now: time.Hour}, host: pool, vigil: coordination.NewVigil(fleetPermit, true)}
		f.down = map[int]state.Condition{0: c.finding}
		f.trustReturns(before, next)
		if own := f.ownFindings(); (own[0] == c.finding) != c.stays || (len(pool.trusted) == 0) != c.stays {
			t.Errorf("%s: the findings are %v, and %v are trusted", what, own, pool.trusted)
		}
	}
}
