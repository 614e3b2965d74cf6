package admin

import (
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/api"
)

func TestObstaclesNameAFewServersThatAreNotUp(t *testing.T) {
	down := func(node string) api.ServerState {
		return api.ServerState{Node: node, State: "down", Reason: "does not answer"}
	}
	pools := []api.PoolState{
		{Name: "well", View: &api.View{PermitSeconds: 1}, Servers: []api.ServerState{{Node: "a", State: "up", Reason: "is back"}}},
		{Name: "one", Servers: []api.ServerState{{Node: "a", State: "rerouted"}}},
		{Name: "many", Servers: []api.ServerState{down("a"), down("b"), down("c"), down("d")}},
		{Name: "alone", View: &api.View{}},
	}
	for pool, want := range map[string]string{
		"well":  "",
		"one":   "node a is rerouted",
		"many":  "node a does not answer; node b does not answer; node c does not answer; and 1 more",
		"alone": "pool alone has no contact with the coordinator of its fleet",
		"":      "node one/a is rerouted; node many/a does not answer; node many/b does not answer; and 3 more",
	} {
		if got := obstacles(pools, pool); got != want {
			t.Errorf("pool %q: %q, want %q", pool, got, want)
		}
	}
	if got := obstacles(pools, "one", api.UnwritableDisk{Member: "m:1"}); got != "the store cannot write to its disk on m:1; node a is rerouted" {
		t.Errorf("with a full disk: %q", got)
	}
}

// copyingOperator has a server whose load or copy keeps advancing.
type copyingOperator struct{ *fakeOperator }

func (o copyingOperator) Pools() []api.PoolState {
	pools := o.fakeOperator.Pools()
	pools[0].Servers[0].Condition.Progress = time.Now().String()
	return pools
}

func TestChangeHasNoTimeLimitWhileACopyAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		operator := copyingOperator{&fakeOperator{wait: 3 * changeTimeout}}
		p, stop := startServing(t, New(Options{Operator: operator, Token: rightToken, Log: slog.New(slog.DiscardHandler)}))
		defer stop()
		if got := postOn(t, p); got != http.StatusOK {
			t.Errorf("a change while a copy advances: %d", got)
		}
	})
}
