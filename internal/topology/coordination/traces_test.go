package coordination

import (
	"slices"
	"strings"
	"testing"

	"ringmain/internal/state"
)

// planOn returns a durable plan with an id, whose nodes are named like their addresses and run ids.
func planOn(id string, epoch uint64, addresses ...string) state.Plan {
	p := state.Plan{Fleet: "f", ID: id, Epoch: epoch, Hashing: &state.Hashing{}}
	for _, address := range addresses {
		p.Servers = append(p.Servers, state.Planned{Listed: state.Listed{Name: address, Address: address, Weight: 1}, RunID: address})
	}
	return p
}

// showing returns the Visit of a server with a plan that was written to the process runID.
func showing(address, runID string, p state.Plan) Visit {
	return Visit{Address: address, RunID: address, Databases: []Visited{{Keys: 1, Notice: notice(runID, p)}}}
}

func TestURLsLeadOnlyToTheFleetThatTheyBelongTo(t *testing.T) {
	now, unused := planOn("p", 9, "c", "d"), *state.FirstPlan([]state.Listed{{Name: "a", Address: "a", Weight: 1}})
	unused.Fleet, unused.Epoch, unused.Hashing = "f", 1, &state.Hashing{}
	pool := []Visit{showing("c", "c", now), showing("d", "d", now)}
	for name, c := range map[string]struct {
		urls             string
		others           []Visit
		servers, problem string
		strangers        []string
		serves, founding bool
	}{
		"one of its servers": {urls: "d", servers: "c d", serves: true},
		"a silent URL":       {urls: "x d", servers: "c d", serves: true},
		"an empty URL":       {urls: "x d", others: []Visit{{Address: "x"}}, servers: "c d", serves: true, strangers: []string{"x"}},
		"a URL with keys": {urls: "x d", others: []Visit{{Address: "x", Databases: []Visited{{Keys: 1}}}},
			servers: "c d", serves: true, problem: "x does not, and has keys"},
		"two pools": {urls: "d x", others: []Visit{showing("x", "x", planOn("q", 20, "x"))},
			servers: "c d", serves: true, problem: "different pools"},
		"retired twice over, without ids": {urls: "a", servers: "y", serves: true, others: []Visit{
			showing("a", "a", planOn("", 2, "a", "b")), showing("b", "b", planOn("", 4, "b", "y")), showing("y", "y", planOn("", 6, "y"))}},
		"restarted with its data": {urls: "a", others: []Visit{showing("a", "old", planOn("p", 2, "a", "c"))}, servers: "c d", serves: true},
		"a dump elsewhere":        {urls: "x", others: []Visit{showing("x", "c", now)}},
		"a fleet that begins":     {urls: "a", others: []Visit{showing("a", "a", unused)}, servers: "a", founding: true},
	} {
		t.Run(name, func(t *testing.T) {
			found := TraceFleet(strings.Fields(c.urls), state.Hashing{}, func(addresses []string) (visits []Visit) {
				all := slices.Concat(pool, c.others)
				for _, address := range addresses {
					if k := slices.IndexFunc(all, func(v Visit) bool { return v.Address == address }); k >= 0 {
						visits = append(visits, all[k])
					}
				}
				return visits
			})
			servers := strings.Join(state.IdentityOf("", found.Layout.Servers).Addresses, " ")
			isProblem := strings.Contains(found.Problem, c.problem) && (found.Problem == "") == (c.problem == "")
			if servers != c.servers || !isProblem || !slices.Equal(found.Strangers, c.strangers) ||
				found.Serves != c.serves || found.Founding != c.founding {
				t.Errorf("found %+v", found)
			}
		})
	}
}

func TestOutsidersAreTheProxiesWhoseConnectionsShowNoPlan(t *testing.T) {
	list := ""
	for _, conn := range []string{
		"name=ringmain-0a:5e:17", "name=ringmain-0a", // a pool that is not managed
		"name=ringmain-0b.2",                     // a sole proxy after a reload
		"name=ringmain-0c", "name=ringmain-0c@4", // a follower with a connection from before its plan
		"name=ringmain-0d sub=1", // and one that has only a subscription from then
		"name=ringmain-follower", "name=ringmain-follower:1,2", "name=ringmain-notices", "name=ringmain-control-3",
		"name=ringmain-control-3-copier", "name=ringmain-", "name=application", "name=",
	} {
		list += "id=1 addr=10.0.0.1:5 " + conn + "\n"
	}
	if got, want := OutsidersIn(list), []state.Outsider{{Name: "ringmain-0a", Address: "10.0.0.1:5"}, {Name: "ringmain-0b", Address: "10.0.0.1:5"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
