package rerouting

import (
	"context"
	"errors"

	"ringmain/internal/api"
	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/topology"
)

// TendStrays implements Rerouter.
func (r *Sole) TendStrays(ctx context.Context, o topology.StrayOrder) (*move.Strays, error) {
	strays, err := r.controller.TendStrays(ctx, o)
	if refusal, refused := errors.AsType[state.Refusal](err); refused {
		return nil, api.Refused("pool %q: %s", r.pool, refusal.Reason)
	}
	return strays, r.explainWithdrawal(err)
}
