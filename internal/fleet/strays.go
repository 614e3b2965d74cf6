package fleet

import (
	"context"
	"errors"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/topology"
)

// A member of an earlier release drops order.StrayOrder and order.Strays, or their newer fields, when it writes an order of its own.
const droppedFields = "a member with an earlier release has sent a request at the same time: run the command again"

// TendStrays implements rerouting.Rerouter.
func (f *Fleet) TendStrays(ctx context.Context, what topology.StrayOrder) (*move.Strays, error) {
	o := order{Action: tendStrays, StrayOrder: &what}
	if len(what.Spare) > 0 {
		o.Action = tendSomeStrays
	}
	if what.Files != nil {
		o.Action = restoreFiles
	}
	if err := f.submit(ctx, &o); err != nil {
		return nil, err
	}
	if o.Strays == nil {
		return nil, errors.New("the request was executed, but its result was lost, because " + droppedFields)
	}
	f.catchUp(ctx)
	return o.Strays, nil
}

func (o *order) isAboutStrays() bool {
	return o.Action == tendStrays || o.Action == tendSomeStrays || o.Action == restoreFiles
}

// executeStrayOrder is the part of execute for an order about strays.
func (f *Fleet) executeStrayOrder(ctx context.Context, c *topology.Controller, o *order) (err error) {
	if o.StrayOrder == nil || o.Action == tendSomeStrays && len(o.StrayOrder.Spare) == 0 || o.Action == restoreFiles && o.StrayOrder.Files == nil {
		return state.Refusal{Reason: droppedFields}
	}
	o.Strays, err = c.TendStrays(ctx, *o.StrayOrder)
	return err
}
