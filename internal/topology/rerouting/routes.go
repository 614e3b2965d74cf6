package rerouting

import (
	"context"

	"ringmain/internal/state"
)

// RouteHistory implements Rerouter.
func (r *Sole) RouteHistory() (state.RouteHistory, bool) { return r.controller.RouteHistory() }

// RecordRoutes implements Rerouter.
func (r *Sole) RecordRoutes(ctx context.Context) { r.controller.RecordRoutes(ctx) }
