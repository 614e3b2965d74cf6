package pools

import (
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/state"
)

func TestObstaclesToADrainFollowThePoolsState(t *testing.T) {
	up, down := api.ServerState{State: "up"}, api.ServerState{State: "down"}
	drained := api.ServerState{State: "rerouted", Condition: state.Condition{Code: state.Drained}}
	type servers = []api.ServerState
	for name, c := range map[string]struct {
		onNodeDown string
		inFleet    bool
		servers    servers
		want       string
		undrains   bool
	}{
		"a cache":                    {"reroute", false, servers{up, up, up}, "", true},
		"a cache at its limit":       {"reroute", false, servers{up, drained, up}, "max_down_percent", true},
		"a durable pool":             {"fail", false, servers{up, drained, up}, "", true},
		"its last server":            {"fail", false, servers{up, drained}, "no other server", true},
		"a durable server is down":   {"fail", false, servers{up, up, down}, "a server is down", true},
		"strays":                     {"fail", false, servers{up, drained, {State: "up", Strays: 1}}, "strays", false},
		"a fleet with two nodes":     {"fail", true, servers{up, up}, "", true},
		"a fleet with a bare quorum": {"fail", true, servers{up, drained, up}, "majority", true},
	} {
		cfg := config.DefaultPool()
		cfg.OnNodeDown = c.onNodeDown
		p := &api.PoolState{Managed: true, Servers: c.servers}
		if c.inFleet {
			p.View, p.Fleet = &api.View{}, &api.FleetState{StoreAnswers: true}
		}
		if got := drainObstacle(p, cfg); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q", name, got)
		}
		if got := undrainObstacle(p); (got == "") != c.undrains {
			t.Errorf("%s, for an undrain: %q", name, got)
		}
	}
}
