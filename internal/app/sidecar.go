package app

import (
	"context"

	"ringmain/internal/config"
	"ringmain/internal/pools"
)

// buildSidecar makes a configuration from URLs follow the plan on its servers, now and in all reloads.
func (a *App) buildSidecar() (err error) {
	load := a.reloading.Load
	if load == nil || !a.cfg().SeeksPlan() {
		return nil
	}
	if a.sidecar, err = pools.NewSidecar(context.Background(), pools.Real{}, a.cfg(), a.log); err != nil {
		return err
	}
	a.current.Store(a.sidecar.Adapt(a.cfg()))
	a.reloading.Load = func() (*config.Config, error) {
		cfg, err := load()
		if err != nil {
			return nil, err
		}
		return a.sidecar.Adapt(cfg), nil
	}
	return nil
}

// followFleet reloads the configuration when a plan appears on its servers. It returns when that plan is in use, or ctx ends.
func (a *App) followFleet(ctx context.Context) {
	a.sidecar.Run(ctx, a.pools, func() error {
		_, err := a.reload(ctx, false)
		return err
	})
}
