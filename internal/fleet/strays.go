package fleet

import (
	"context"
	"errors"

	"ringmain/internal/move"
	"ringmain/internal/topology"
)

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
		return nil, errors.New("the coordinator's answer has no result: run the command again")
	}
	f.catchUp(ctx)
	return o.Strays, nil
}

func (o *order) isAboutStrays() bool {
	return o.Action == tendStrays || o.Action == tendSomeStrays || o.Action == restoreFiles
}
