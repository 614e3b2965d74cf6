package topology

import (
	"testing"

	"ringmain/internal/state"
)

// While a rolling deployment takes a cache out, another pool's coordinator can have the new routes before the cache's has stopped.
func TestCoordinatorThatServesOnLeavesTheProofForTheCachesReturn(t *testing.T) {
	r := &state.Routing{Pool: state.Route{Pool: "fast", Cache: true}, Routes: state.Routes{{Pool: "fast", Own: true}},
		Witnesses: []state.RouteHistory{{{Since: 2, Routes: state.Routes{{Pool: "main", Own: true}}}}}}
	resumed := func(plan state.Declaration, wasJudged bool) *routeKeeper {
		set := newScene(t).set
		set.Routing = func() *state.Routing { return r }
		k := &routeKeeper{c: &Controller{set: set, agreement: &fleet{}}}
		k.resume(plan, wasJudged)
		return k
	}
	serving := resumed(state.Declaration{Routes: state.RouteHistory{{Since: 1, Routes: r.Routes}}}, true)
	if serving.isDeleting {
		t.Error("a cache that has been in use all the time deletes keys")
	}
	if !resumed(state.Declaration{Routes: serving.history}, false).isDeleting {
		t.Error("the cache returns with its old values")
	}
	if !resumed(state.Declaration{Routes: serving.history, DeletesOutdated: true}, true).isDeleting {
		t.Error("a successor leaves the deletion unfinished")
	}
}
