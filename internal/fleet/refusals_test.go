package fleet

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/state"
)

func TestServersAreRefusedOnlyWhileThereIsAReason(t *testing.T) {
	inUse := &state.Plan{Servers: make([]state.Planned, 3)}
	draining := &state.Plan{Servers: inUse.Servers, Change: &state.Change{Server: 1, Next: inUse.Servers}}
	out := &state.Plan{Servers: []state.Planned{{}, {Down: "is drained"}, {}}}
	failing := &state.Plan{Servers: inUse.Servers, Change: &state.Change{Server: 2, Down: "refuses connections"}}
	r, plan := refusals{}, inUse
	for _, step := range []struct {
		what    string
		plan    *state.Plan
		general state.Code              // the reason to use no server at all
		down    map[int]state.Condition // the servers that this proxy does not reach, and why
		late    bool                    // whether the drain takes too long
		want    []state.Code            // why each server is not used
	}{
		{"all is well", inUse, "", nil, false, []state.Code{"", "", ""}},
		{"one server is unreachable", inUse, "", map[int]state.Condition{2: refusing}, false, []state.Code{"", "", refusing.Code}},
		{"it answers after its failure was announced", failing, "", nil, false, []state.Code{"", "", refusing.Code}},
		{"the announcement was cancelled", inUse, "", nil, false, []state.Code{"", "", ""}},
		{"no permit", inUse, state.NoPermit, nil, false, []state.Code{state.NoPermit, state.NoPermit, state.NoPermit}},
		{"a permit, for a plan that drains", draining, "", nil, false, []state.Code{"", state.NoPermit, ""}},
		{"the drain was cancelled", inUse, "", nil, false, []state.Code{"", "", ""}},
		{"another drain", draining, "", nil, false, []state.Code{"", "", ""}},
		{"it takes too long", draining, "", nil, true, []state.Code{"", state.ChangeUnfinished, ""}},
		{"it is not used again before the next plan", draining, "", nil, false, []state.Code{"", state.ChangeUnfinished, ""}},
		{"it is out", out, "", map[int]state.Condition{1: refusing}, false, []state.Code{"", "", ""}},
		{"it is back", inUse, "", nil, false, []state.Code{"", "", ""}},
	} {
		if step.plan != plan {
			plan = step.plan
			r.begin(plan)
		}
		r.update(step.plan, state.Condition{Code: step.general}, step.down, step.late)
		if got := []state.Code{r.reasons[0].Code, r.reasons[1].Code, r.reasons[2].Code}; !slices.Equal(got, step.want) {
			t.Errorf("%s: %q, want %q", step.what, got, step.want)
		}
	}
}

func TestAttemptsAtOneReturnCountAsOneHold(t *testing.T) {
	out, rerouted := state.Planned{Down: "is down"}, state.Planned{Down: "is down", Rerouted: true}
	plan := func(server state.Planned) *state.Plan { return &state.Plan{Servers: []state.Planned{server, out}} }
	holding := func(slot int) *state.Plan {
		p := plan(out)
		p.Change = &state.Change{Server: slot, Next: []state.Planned{{}, {}}}
		return p
	}
	for name, test := range map[string]struct {
		between     *state.Plan
		pause, want time.Duration
	}{
		"the same hold":     {holding(0), time.Second, 2 * time.Second},
		"no place":          {plan(out), time.Second, 2 * time.Second},
		"no place for long": {plan(out), maxHold, 0},
		"a refuge":          {plan(rerouted), time.Second, 0},
		"a return":          {plan(state.Planned{}), time.Second, 0},
		"another server":    {holding(1), time.Second, 0},
	} {
		var h hold
		h.length(holding(0), time.Hour)
		h.length(test.between, time.Hour+test.pause)
		if got := h.length(holding(0), time.Hour+2*test.pause); got != test.want {
			t.Errorf("%s: the hold has lasted %v, want %v", name, got, test.want)
		}
	}
}
