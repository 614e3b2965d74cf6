package pools

import (
	"context"

	"ringmain/internal/config"
	"ringmain/internal/move"
)

// EstimatePauses adds the pauses to the result of Forecasts. That takes a moment for each pool whose keys move. If the servers do not
// tell, a pause stays zero. Any goroutine may call it.
func (all *Pools) EstimatePauses(ctx context.Context, next *config.Config, forecasts map[string]Forecast) {
	c, err := all.newChange(next)
	if err != nil {
		return
	}
	for name, f := range forecasts {
		if p := c.from.pools[name]; p != nil && f.Keys > 0 && f.Err == nil && f.Refusal == nil && !c.Next.Pools[name].Moves.Forgets() {
			f.Pause = c.estimatePause(ctx, p)
			forecasts[name] = f
		}
	}
}

func (c *Change) estimatePause(ctx context.Context, p *pool) (none move.Pause) {
	ctx, cancel := c.all.world.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	job, err := c.surveyJob(ctx, p)
	if err != nil {
		return none
	}
	copier, err := move.Open(ctx, c.all.copierHost(&move.Board{}), job)
	if err != nil {
		return none
	}
	defer copier.Close()
	pause, err := copier.EstimatePause()
	if err != nil {
		return none
	}
	return pause
}
