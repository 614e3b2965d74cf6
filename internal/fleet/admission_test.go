package fleet

import (
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/pace"
	"ringmain/internal/state"
)

func TestPlanIsOwnIfItHasOneOfTheConfiguredServers(t *testing.T) {
	stored := &state.Plan{ID: "first"}
	for _, name := range []string{"a", "b", "c"} {
		stored.Servers = append(stored.Servers, state.Planned{Listed: state.Listed{Name: name, Address: name + ":1", Weight: 1}, RunID: name})
	}
	stored.Servers[2].Condition.StrangerID = "x"
	type ids = map[string]string
	for name, c := range map[string]struct {
		address        string
		running        ids
		shown          *state.Plan
		isOwn, answers bool
	}{
		"a listed server is dead":     {"a:1", ids{"b:1": "b"}, nil, true, false},
		"only a new address answers":  {"a:2", ids{"a:2": "a"}, nil, true, false},
		"restarted, at two addresses": {"a:2", ids{"a:1": "new", "a:2": "new", "b:1": "b"}, nil, true, false},
		"a retired server":            {"x:1", ids{"x:1": "x", "a:1": "a", "b:1": "b"}, &state.Plan{ID: "first"}, true, false},
		"other servers":               {"x:1", ids{"x:1": "x", "a:1": "a", "b:1": "b"}, nil, false, true},
		"other servers with a plan":   {"x:1", ids{"x:1": "x", "a:1": "a", "b:1": "b"}, &state.Plan{ID: "second"}, false, true},
		"other servers that are down": {"x:1", ids{"a:1": "a", "b:1": "b"}, nil, false, true},
		"the plan's stranger":         {"c:1", ids{"c:1": "x", "a:1": "a", "b:1": "b"}, nil, false, true},
		"most of the plan's are lost": {"x:1", ids{"x:1": "x", "a:1": "a"}, nil, false, false},
	} {
		cfg := &config.Pool{Nodes: []config.Node{{Address: c.address}}}
		isOwn, answers := ComparePlan(pace.Real{}, stored, c.shown, cfg, func(address string) string { return c.running[address] })
		if isOwn != c.isOwn || answers != c.answers {
			t.Errorf("%s: isOwn is %v, and answers %v", name, isOwn, answers)
		}
	}
}
