package fleet

import (
	"slices"
	"testing"

	"ringmain/internal/backend"
	"ringmain/internal/pools/state"
)

func TestServersAreRefusedOnlyWhileThereIsAReason(t *testing.T) {
	inUse := &state.Plan{Servers: make([]state.Planned, 3)}
	draining := &state.Plan{Servers: inUse.Servers, Change: &state.Change{Server: 1, Next: inUse.Servers}}
	out := &state.Plan{Servers: []state.Planned{{}, {Down: "is drained"}, {}}}
	r, plan := refusals{}, inUse
	for _, step := range []struct {
		what    string
		plan    *state.Plan
		general string         // the reason to use no server at all
		down    map[int]string // the servers that this proxy does not reach, and why
		late    bool           // whether the drain takes too long
		want    []string       // why each server is not used
	}{
		{"all is well", inUse, "", nil, false, []string{"", "", ""}},
		{"one server is unreachable", inUse, "", map[int]string{2: "is dead"}, false, []string{"", "", "is dead"}},
		{"no permit", inUse, backend.ReasonNoPermit, nil, false, []string{backend.ReasonNoPermit, backend.ReasonNoPermit, backend.ReasonNoPermit}},
		{"a permit, for a plan that drains", draining, "", nil, false, []string{"", backend.ReasonNoPermit, ""}},
		{"the drain was cancelled", inUse, "", nil, false, []string{"", "", ""}},
		{"another drain", draining, "", nil, false, []string{"", "", ""}},
		{"it takes too long", draining, "", nil, true, []string{"", unfinished, ""}},
		{"it is not used again before the next plan", draining, "", nil, false, []string{"", unfinished, ""}},
		{"it is out", out, "", map[int]string{1: "is dead"}, false, []string{"", "", ""}},
		{"it is back", inUse, "", nil, false, []string{"", "", ""}},
	} {
		if step.plan != plan {
			plan = step.plan
			r.begin(plan)
		}
		r.update(step.plan, step.general, step.down, step.late)
		if !slices.Equal(r.reasons[:3], step.want) {
			t.Errorf("%s: %q, want %q", step.what, r.reasons[:3], step.want)
		}
	}
}
