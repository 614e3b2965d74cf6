package fleet

import (
	"testing"
	"time"

	"ringmain/internal/state"
)

// planOfProcesses has the servers a, b and c in use, with the processes a1, b1 and c1.
func planOfProcesses() *state.Plan {
	p := &state.Plan{}
	for _, name := range []string{"a", "b", "c"} {
		p.Servers = append(p.Servers, state.Planned{Listed: state.Listed{Name: name, Address: name, Weight: 1}, RunID: name + "1"})
	}
	return p
}

// answersOfProcesses returns a round in which these processes answer, each with the notice of its server's first process.
func answersOfProcesses(runIDs ...string) hearings {
	heard := hearings{}
	for _, id := range runIDs {
		heard.answer(notice{address: id[:1], runID: id, text: id[:1] + "1 fleet 1 {}", asked: time.Second})
	}
	return heard
}

func TestRestartIsReportedUntilThePlanKnowsIt(t *testing.T) {
	var u unattended
	p, heard, first := planOfProcesses(), answersOfProcesses("a2", "b1"), time.Unix(100, 0)
	u.review(p, heard, false, first)
	u.review(p, heard, false, first.Add(time.Second))
	if !u.restartOf(0).Equal(first) || !u.restartOf(1).IsZero() || !u.restartOf(2).IsZero() {
		t.Errorf("after a restart of the first server: %v", *u.restarts.Load())
	}
	p.Servers[0].RunID, p.Servers[1].RunID = "a2", "b2"
	for range 2 {
		heard.ask(map[string]bool{"a": true, "b": true}, 2*time.Second)
	}
	if u.review(p, heard, false, first); len(*u.restarts.Load()) > 0 {
		t.Errorf("with a plan that is newer than the answers: %v", *u.restarts.Load())
	}
}

func TestPlanIsStuckOnlyIfItWithholdsKeysForLong(t *testing.T) {
	announce := func(p *state.Plan) { p.Change = &state.Change{Server: state.AllServers} }
	for name, c := range map[string]struct {
		edit        func(*state.Plan)
		isOld, want bool
	}{
		"a calm plan":               {func(*state.Plan) {}, true, false},
		"a new announcement":        {announce, false, false},
		"an old announcement":       {announce, true, true},
		"a dirty refuge is unused":  {func(p *state.Plan) { p.Servers[1].Dirty = true }, true, false},
		"a dirty refuge is missing": {func(p *state.Plan) { p.Servers[0].Rerouted, p.Servers[1].Dirty = true, true }, true, true},
	} {
		var u unattended
		p := planOfProcesses()
		c.edit(p)
		if u.review(p, nil, c.isOld, time.Unix(100, 0)); u.stuck.Load() != c.want {
			t.Errorf("%s: stuck is %t", name, !c.want)
		}
	}
}

func TestServersWithoutAPlanAreToldFromSilentOnes(t *testing.T) {
	for _, c := range []struct {
		answering []string
		want      bool
	}{
		{[]string{"a1", "b1", "c2"}, false}, {[]string{"a1", "b2", "c2"}, true}, {[]string{"a1", "b2"}, true}, {[]string{"a2"}, false},
	} {
		if got := answersOfProcesses(c.answering...).haveLostPlan(planOfProcesses(), false, time.Second); got != c.want {
			t.Errorf("with answers of %v, the plan is lost: %t", c.answering, got)
		}
	}
}
