package rerouting

import (
	"context"
	"testing"

	"ringmain/internal/state"
	"ringmain/proxy/fanout"
	proxyservers "ringmain/proxy/servers"
	"ringmain/router"
)

func TestProxyAndControllerUseTheSameMarker(t *testing.T) {
	if fanout.Marker != state.MarkerKey {
		t.Errorf("flushes keep %q, the controller writes %q", fanout.Marker, state.MarkerKey)
	}
}

func TestNoViewIsServedAfterTheContextHasEnded(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	v := &Sole{host: noLoops{}, ctx: ctx, served: make(chan struct{})}
	v.TakeOut(0, "does not answer")
	v.Serve(context.Background(), router.View{}, nil)
	select {
	case <-v.served:
		t.Error("the view is served")
	default:
	}
}

// noLoops is a pool without event loops.
type noLoops struct{ Pool }

func (noLoops) OnLoops(context.Context, func(*proxyservers.Set)) {}
