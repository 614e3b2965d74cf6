package pools

import (
	"context"
	"testing"

	"ringmain/internal/pools/topology"
	"ringmain/proxy/wholepool"
	"ringmain/router"
)

func TestProxyAndControllerUseTheSameMarker(t *testing.T) {
	if wholepool.Marker != topology.MarkerKey {
		t.Errorf("flushes keep %q, the controller writes %q", wholepool.Marker, topology.MarkerKey)
	}
}

func TestNoViewIsServedAfterTheContextHasEnded(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	v := &rerouter{pools: &Pools{}, ctx: ctx, served: make(chan struct{})}
	v.TakeOut(0, "does not answer")
	v.Serve(router.View{}, nil)
	select {
	case <-v.served:
		t.Error("the view is served")
	default:
	}
}
