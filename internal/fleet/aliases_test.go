package fleet

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/state"
)

// nodesIn returns the nodes in a text such as "h:1 a=h:2". One without a name is named by its address.
func nodesIn(text string) (list []state.Listed) {
	for _, word := range strings.Fields(text) {
		name, address, isNamed := strings.Cut(word, "=")
		if !isNamed {
			address = name
		}
		list = append(list, state.Listed{Name: name, Address: address, Weight: 1})
	}
	return list
}

func TestAliasLeadsToTheProcessOfOneNodeOnly(t *testing.T) {
	plan := state.FirstPlan(nodesIn("a:1 b:1 c:1"))
	plan.Servers[0].RunID, plan.Servers[1].RunID = "A", "B"
	for _, test := range []struct {
		name, file  string
		known, want aliases
		heard       hearings
	}{
		{"the same process", "a:2 b:1", nil, aliases{"a:1": "a:2"}, hearings{"a:2": {runID: "A"}, "b:1": {runID: "B"}}},
		{"another process, or none", "a:2 c:2", nil, nil, hearings{"a:2": {runID: "other"}}},
		{"both addresses are configured", "a:1 a:2", nil, nil, hearings{"a:2": {runID: "A"}}},
		{"a restart", "a:2", aliases{"a:1": "a:2"}, aliases{"a:1": "a:2"}, hearings{"a:2": {runID: "other"}}},
		{"it is no longer configured", "a:3", aliases{"a:1": "a:2"}, nil, nil},
		{"it leads to another node now", "a:2", aliases{"a:1": "a:2"}, aliases{"b:1": "a:2"}, hearings{"a:2": {runID: "B"}}},
		{"it has joined as another node", "c:1", aliases{"a:1": "c:1"}, nil, nil},
	} {
		if got := test.known.next(plan, nodesIn(test.file), test.heard); !maps.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

func TestOnlyNodesThatAreNamedByAddressesKeepTheirNames(t *testing.T) {
	names := naming{used: nodesIn("a:1 b:1=b:2 c=c:1"), aliases: aliases{"a:1": "a:2"}}
	for file, want := range map[string]string{
		"a:2 b:2 d:1": "a:1=a:2 b:1=b:2 d:1",
		"x=a:2 c:1":   "x=a:2 c:1",
		"b:2 b:1":     "b:2 b:1",
	} {
		if got := names.list(nodesIn(file)); !slices.Equal(got, nodesIn(want)) {
			t.Errorf("%s: got %v, want %s", file, got, want)
		}
	}
}
