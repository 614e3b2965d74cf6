package kube

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"ringmain/internal/state"
)

// serveEndpoints answers with the Pods a-0, a-1, b-0 and b-1 in these places, each written as ZONE/MACHINE.
func serveEndpoints(places string) http.HandlerFunc {
	return func(out http.ResponseWriter, _ *http.Request) {
		var endpoints []string
		for i, place := range strings.Fields(places) {
			zone, machine, _ := strings.Cut(place, "/")
			endpoints = append(endpoints, fmt.Sprintf(`{"hostname": %q, "zone": %q, "nodeName": %q}`, fourPods[i].name, zone, machine))
		}
		fmt.Fprintf(out, `{"items": [{"endpoints": [%s]}]}`, strings.Join(endpoints, ","))
	}
}

var fourPods = []pod{{name: "redis-a-0", uid: "1"}, {name: "redis-a-1", uid: "2"}, {name: "redis-b-0", uid: "3"}, {name: "redis-b-1", uid: "4"}}

// withPrimaries returns a report in which these Pods have the primaries.
func withPrimaries(pods ...string) *report {
	r := &report{pool: "main", servers: map[string]server{}}
	for _, p := range pods {
		r.servers["redis-"+p+".redis:6379"] = server{role: primary}
	}
	return r
}

func TestPrimariesAreSpreadOverZonesOrElseMachines(t *testing.T) {
	for name, c := range map[string]struct {
		places, second string
		switches       bool
	}{
		"both are in one zone":         {"x/1 x/2 y/3 y/4", "a-1", true},
		"they are in two zones":        {"x/1 x/2 y/3 y/4", "b-1", false},
		"one zone, and one machine":    {"x/1 x/1 x/2 x/2", "a-1", true},
		"one zone, and two machines":   {"x/1 x/2 x/2 x/1", "a-1", false},
		"no zones, and no alternative": {"/1 /1 /1 /1", "a-1", false},
	} {
		w := newWorld(t, 2, "")
		w.withCopies(t, 2, serveEndpoints(c.places))
		from, to, err := w.nextSwitch(t.Context(), fourPods, withPrimaries("a-0", c.second))
		if err != nil || (from.name != "") != c.switches || to.name != strings.Replace(from.name, "-a-", "-b-", 1) {
			t.Errorf("%s: from %q to %q (%v)", name, from.name, to.name, err)
		}
	}
}

func TestPrimaryStaysWhereAnOperatorMovesItUntilAPodIsReplaced(t *testing.T) {
	w := newPasswordWorld(t, serveEndpoints("x/1 x/2 y/3 y/4"))
	w.Servers = 2
	w.servers["redis-a-1"], w.servers["redis-b-1"] = w.servers["redis-a-0"], w.servers["redis-b-0"]
	former := w.Connect("redis-a-0", "first")
	defer former.Close()
	if err := former.ConfigSet(t.Context(), state.StopSetting, "7").Err(); err != nil {
		t.Fatal(err)
	}
	w.onMetrics = func() { // the members heed the request
		if priority, _ := priorityOf(t.Context(), former); priority == state.YieldValue {
			w.metrics[1] = withRoles("in_sync", primary) + `ringmain_node_primary{address="redis-b-1.redis:6379",node="redis-1",pool="main"} 1` + "\n"
		}
	}
	abandoned := w.Connect("redis-b-0", "first")
	defer abandoned.Close()
	if err := abandoned.ConfigSet(t.Context(), state.StopSetting, state.YieldValue).Err(); err != nil {
		t.Fatal(err)
	}
	uneven := withPrimaries("a-0", "a-1")
	expectReason(t, "even", w.spread(t.Context(), fourPods, withPrimaries("a-0", "b-1")), "<nil>")
	if priority, err := priorityOf(t.Context(), abandoned); priority != usualPriority {
		t.Errorf("the request of a killed Scaler stays: %s (%v)", priority, err)
	}
	expectReason(t, "after a failover by hand", w.spread(t.Context(), fourPods, uneven), "<nil>")
	replaced := append([]pod{{name: "redis-a-0", uid: "5"}}, fourPods[1:]...)
	expectReason(t, "after a replacement", w.spread(t.Context(), replaced, uneven), "being spread")
	if priority, err := priorityOf(t.Context(), former); priority != "7" {
		t.Errorf("the former primary has the priority %s (%v)", priority, err)
	}
}
